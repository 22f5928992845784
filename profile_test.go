package syncsh_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh"
	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/bench"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// BenchmarkProfile is the workload that "make pgo" profiles for profile-guided optimization. It
// runs three durable nodes and sends them pipelined calls, reads, HTTP requests, and calls of the
// Lua methods that "make compare" measures. Last come reads and transfers in a large table, and the built-in objects.
func BenchmarkProfile(b *testing.B) {
	methods, err := os.ReadFile("internal/test/compare/workloads/methods.lua")
	if err != nil {
		b.Fatal(err)
	}
	bank, err := os.ReadFile("internal/test/compare/workloads/bank.lua")
	if err != nil {
		b.Fatal(err)
	}
	addrs := wiretest.Addrs(b, 3)
	var lastNode *syncsh.Node
	for i, addr := range addrs {
		lastNode = startNode(b, syncsh.Config{Name: fmt.Sprint("n", i), Dir: b.TempDir(), Addr: addr, Join: addrs, Expect: 3,
			Library: []string{"counter", "leaderboard", "lock", "queue"}, Scripts: luaFiles("methods.lua", string(methods), "bank.lua", string(bank))})
	}
	// clientOf blocks until the node has deployed its scripts, so the cluster is ready afterwards.
	c := clientOf(b, lastNode)
	loads := []bench.Options{
		{Object: "counter", Method: "inc", Clients: 64, Pipeline: 16, Duration: 15 * time.Second},
		{Object: "counter", Method: "get", Clients: 16, Pipeline: 16, Duration: 2 * time.Second},
		{Object: "counter", Method: "inc", Clients: 16, Pipeline: 1, Duration: 5 * time.Second, HTTP: true},
	}
	for _, method := range []string{"update", "churn", "scan", "group", "sort", "parse", "serialize", "compute"} {
		loads = append(loads, bench.Options{Object: "methods", Method: method, Args: []any{1}, Clients: 1, Pipeline: 2, Duration: time.Second})
	}
	for b.Loop() {
		for _, load := range loads {
			load.Config = client.Config{Addrs: addrs, Timeout: wiretest.Patience}
			if _, err := bench.Run(b.Context(), load); err != nil {
				b.Fatalf("%s:%s: %v", load.Object, load.Method, err)
			}
		}
		readAndTransfer(b, c)
		useBuiltIns(b, c)
	}
}

// readAndTransfer opens enough accounts for the node to prefetch them. It then sends pipelined
// requests for random accounts, of which three in four are reads.
func readAndTransfer(b *testing.B, c *client.Client) {
	const accounts, openedPerCall, inFlight, duration = 200_000, 2000, 1024, 10 * time.Second
	ctx := b.Context()
	for i := 0; i < accounts; i += openedPerCall {
		if _, err := c.Call(ctx, "bank", "open", i, i+openedPerCall, 1_000_000); err != nil {
			b.Fatal(err)
		}
	}
	account := func() string { return "account:" + strconv.Itoa(rand.N(accounts)) }
	end := time.Now().Add(duration)
	var callers sync.WaitGroup
	for range inFlight {
		callers.Go(func() {
			for time.Now().Before(end) {
				var err error
				if rand.N(4) == 0 {
					_, err = c.Call(ctx, "bank", "transfer", account(), account(), 1)
				} else {
					_, err = c.Query(ctx, "bank", "balance", account())
				}
				if err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
}

// useBuiltIns sends pipelined calls that set and cancel timers, and queries that build their results.
func useBuiltIns(b *testing.B, c *client.Client) {
	const inFlight, duration = 512, 8 * time.Second
	call := func(object, method string, args ...any) []any {
		results, err := c.Call(b.Context(), object, method, args...)
		if err != nil {
			b.Errorf("%s:%s: %v", object, method, err)
			runtime.Goexit()
		}
		return results
	}
	end := time.Now().Add(duration)
	var callers sync.WaitGroup
	for caller := range inFlight {
		name := "caller:" + strconv.Itoa(caller)
		callers.Go(func() {
			for time.Now().Before(end) {
				call("lock", "try_acquire", name, "worker", 3000)
				call("lock", "release", name, "worker")
				call("queue", "put", name)
				job := call("queue", "reserve", 3000)[0].(map[string]any)
				call("queue", "ack", job["receipt"])
				call("leaderboard", "add", name, rand.N(100))
				if _, err := c.Query(b.Context(), "leaderboard", "top", 10); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
}
