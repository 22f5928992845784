package syncsh_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/syncsh/syncsh"
	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/bench"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// BenchmarkProfile is the workload that "make pgo" profiles for profile-guided optimization. It
// runs three durable nodes and sends them pipelined calls, reads, HTTP requests, and calls of the
// Lua methods that "make compare" measures.
func BenchmarkProfile(b *testing.B) {
	methods, err := os.ReadFile("internal/test/compare/workloads/methods.lua")
	if err != nil {
		b.Fatal(err)
	}
	addrs := wiretest.Addrs(b, 3)
	var lastNode *syncsh.Node
	for i, addr := range addrs {
		lastNode = startNode(b, syncsh.Config{Name: fmt.Sprint("n", i), Dir: b.TempDir(), Addr: addr, Join: addrs, Expect: 3,
			Library: []string{"counter"}, Scripts: luaFiles("methods.lua", string(methods))})
	}
	// clientOf blocks until the node has deployed its scripts, so the cluster is ready afterwards.
	clientOf(b, lastNode)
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
	}
}
