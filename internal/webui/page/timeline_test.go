package page

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// An outageRig is a console, with its real timeouts, for durable nodes in virtual time. Their snapshots have
// one order, and their logs two more, a job and a timer.
type outageRig struct {
	*cluster.Cluster
	t       *testing.T
	admin   *client.Client
	console *Console
	client  *client.Client // the console's
	world   int
}

func startOutageRig(t *testing.T, size int) *outageRig {
	r := &outageRig{t: t, Cluster: cluster.Start(t, size, func(_ int, cfg *node.Config) { cfg.Data = t.TempDir() })}
	r.AwaitHealthy()
	r.admin = r.Dial(client.Config{})
	deployScript(t, r.admin, "shop.lua", shopSource)
	cluster.DeployBuiltins(t, r.admin, "queue")
	must(r.admin.Call(t.Context(), "shop", "fill", 1))
	for _, addr := range r.Addrs {
		must(r.Dial(client.Config{Addrs: []string{addr}}).Snapshot(t.Context()))
	}
	must(r.admin.Call(t.Context(), "shop", "fill", 2))
	must(r.admin.Call(t.Context(), "queue", "put", "invoice"))
	must(r.admin.Call(t.Context(), "shop", "later", 86400, "ship", 1))
	deployScript(t, r.admin, "later.lua", `object "later"`)
	r.startConsole()
	return r
}

func (r *outageRig) startConsole() {
	r.client = r.Dial(client.Config{})
	r.console = NewConsole(r.client)
	r.t.Cleanup(r.console.Close)
	r.reload()
}

func (r *outageRig) reload() { r.world = r.ask(consoleRequest{Op: "new"}, nil).World }

func (r *outageRig) ask(request consoleRequest, view any) consoleAnswer {
	r.t.Helper()
	request.World = r.world
	a := consoleAnswer{View: view}
	if err := json.Unmarshal(r.console.Ask(r.t.Context(), must(json.Marshal(request))), &a); err != nil || a.Error != "" {
		r.t.Fatal(err, a.Error)
	}
	return a
}

// await polls until the response, in JSON, has all the given texts. It may not have "lag" unless they do.
func (r *outageRig) await(request consoleRequest, texts ...string) {
	r.t.Helper()
	var got string
	lacks := func(text string) bool { return !strings.Contains(got, text) }
	for range 300 {
		got = string(must(json.Marshal(r.ask(request, nil))))
		mayLag := strings.Contains(strings.Join(texts, ""), `"lag"`) || request.Op == "move"
		if !slices.ContainsFunc(texts, lacks) && (mayLag || lacks(`"lag"`)) {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	r.t.Fatalf("%s: got %s, want %q", request.Op, got, texts)
}

func (r *outageRig) killAll() {
	for _, n := range r.Nodes {
		n.Kill()
	}
}

var (
	ordersRequest = consoleRequest{Op: "records", Records: recordsQuery{location: location{"shop", []string{"orders"}}}}
	searchRequest = consoleRequest{Op: "search", Search: searchQuery{location: location{"shop", []string{"orders"}}, Filter: "KEY == 3", Run: 1}}
	jobsRequest   = consoleRequest{Op: "jobs", Name: "queue", State: stateReady}
	timersRequest = consoleRequest{Op: "timers", Name: "shop"}
	statusRequest = consoleRequest{Op: "move"}
	fillRequest   = consoleRequest{Op: "call", Call: call{Object: "shop", Method: "fill", Args: []argument{{Text: "1", Syntax: syntaxLua}}}}
)

// Nodes restart one after another, with entries after their snapshots. The page's index never falls.
func TestIndexNeverFalls(t *testing.T) {
	for _, size := range []int{1, 3} {
		memnet.Run(t, fmt.Sprint("nodes=", size), func(t *testing.T) {
			r := startOutageRig(t, size)
			time.Sleep(time.Second) // until every node has applied the log
			var before recordsPage
			if a := r.ask(ordersRequest, &before); a.Problem != "" {
				t.Fatal(a.Problem)
			}
			highest := before.Index
			r.killAll()
			for i := range size {
				r.Restart(i)
				for range 100 {
					var page recordsPage
					if r.ask(ordersRequest, &page).Problem == "" && page.Index < highest {
						t.Fatalf("got index %d after %d", page.Index, highest)
					}
					highest = max(highest, page.Index)
					time.Sleep(30 * time.Millisecond)
				}
			}
			r.await(ordersRequest, `"size":3`)
		})
	}
}

// After a power failure, one node of three is back, and can't tell that the end of its log is committed.
func TestViewsWaitForTheLog(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := startOutageRig(t, 3)
		r.await(ordersRequest, `"size":3`)
		r.await(consoleRequest{Op: "objects"}, `"later"`)
		r.killAll()
		r.Restart(0)
		for _, request := range []consoleRequest{ordersRequest, searchRequest, jobsRequest} {
			r.await(request, "The node is catching up", `"outage":true`, `"lag":"n1 has no leader`)
		}
		r.await(timersRequest, "only while they are live", `"lag":"n1 has no leader`)
		r.reload()
		r.await(consoleRequest{Op: "objects"}, `"later"`)

		r.Restart(1)
		r.await(ordersRequest, `"size":3`)
		r.await(searchRequest, `"matched":1`)
		r.await(jobsRequest, "invoice")
		r.await(timersRequest, "shop:ship(1)")
	})
}

// A console that has seen nothing later shows a node's old state, but not as live, and then repeats its search.
func TestSearchIsRepeated(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := startOutageRig(t, 3)
		must(r.admin.ExecLua(t.Context(), `shop.orders[3] = nil`))
		must(r.admin.ExecLua(t.Context(), `shop.orders[3] = {cents = 1}`)) // no node has stored that this is committed
		time.Sleep(10 * time.Millisecond)                                  // until n1 has the entries, which a quorum can commit without it
		r.killAll()
		r.Restart(0)
		r.startConsole()
		r.await(searchRequest, `"matched":0`, `"running":false`, `"lag":"n1 has no leader`)
		r.Restart(1)
		r.await(searchRequest, `"matched":1`, `"running":false`)

		// A search that was live stays as it is.
		must(r.admin.ExecLua(t.Context(), `shop.orders[3] = nil`))
		r.await(searchRequest, `"matched":1`)
	})
}

// The console's node is cut off from its peers. The console leaves it, and never returns to its old state.
func TestChangeOfNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := startOutageRig(t, 3)
		for _, wasLeader := range []bool{false, true} {
			r.AwaitHealthy()
			cut := r.Leader()
			if !wasLeader {
				cut = (cut + 1) % 3
			}
			if err := r.client.Use(t.Context(), r.Addrs[cut]); err != nil {
				t.Fatal(err)
			}
			local := memnet.Of(t).Host("")
			host := r.Host(cut)
			memnet.Of(t).Drop(func(p memnet.Packet) bool { return host.Touches(p) && !local.Touches(p) })
			other := r.Dial(client.Config{Addrs: []string{r.Addrs[(cut+1)%3]}, Timeout: time.Minute})
			_, written, err := other.Deploy(t.Context(), []client.Script{{Name: "later.lua", Source: `object "later" -- ` + r.Addrs[cut] + time.Now().String()}})
			if err != nil {
				t.Fatal(err)
			}

			var highest uint64
			for round := range 100 {
				if round == 50 {
					r.await(ordersRequest, `"size":3`)
					if err := r.client.Use(t.Context(), r.Addrs[cut]); err != nil {
						t.Fatal(err)
					}
				}
				var page recordsPage
				a := r.ask(ordersRequest, &page)
				if a.Problem == "" && (page.Index < highest || (a.Lag == "" && page.Index < written)) {
					t.Fatalf("got index %d with the lag %q, after showing %d and a write at %d", page.Index, a.Lag, highest, written)
				}
				highest = max(highest, page.Index)
				time.Sleep(50 * time.Millisecond)
			}
			memnet.Of(t).Drop(nil)
		}
	})
}

// Without a quorum, the console still shows a node's state, but not as live.
func TestViewsWithoutAQuorum(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := startOutageRig(t, 3)
		r.await(ordersRequest, `"size":3`)
		time.Sleep(time.Second) // until every node has applied the log
		r.Nodes[0].Kill()
		r.Nodes[1].Kill()
		r.await(ordersRequest, `"size":3`, `"lag":"n3 has no leader`)
		r.await(jobsRequest, "invoice", `"lag":"n3 has no leader`)
	})
}

// A new cluster at the same address has lower indexes. Only a new console shows it.
func TestReplacedCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := startOutageRig(t, 1)
		r.await(ordersRequest, `"size":3`)
		r.Configs[0].Data = t.TempDir()
		r.Restart(0)
		cluster.AwaitReady(t, r.Nodes[0])
		deployScript(t, r.Dial(client.Config{}), "shop.lua", shopSource)
		r.await(statusRequest, "restored or replaced")
		r.await(ordersRequest, "restored or replaced")
		r.startConsole()
		r.await(ordersRequest, `"size":0`)
	})
}

// A cluster whose data directory is put back keeps its id. The page says so, and a reload shows the earlier state.
func TestClusterIsPutBack(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := startOutageRig(t, 1)
		earlier := filepath.Join(t.TempDir(), "copy")
		r.killAll()
		if err := os.CopyFS(earlier, os.DirFS(r.Configs[0].Data)); err != nil {
			t.Fatal(err)
		}
		r.Restart(0)
		for range 10 {
			must(r.admin.Call(t.Context(), "shop", "fill", 1))
		}
		deployScript(t, r.admin, "undone.lua", `object "undone"`)
		r.await(ordersRequest, `"size":13`)
		r.await(consoleRequest{Op: "objects"}, `"matches":4`)

		r.Configs[0].Data = earlier
		r.Restart(0)
		r.await(ordersRequest, "has gone back from index")
		r.await(jobsRequest, "has gone back from index")
		r.reload()
		r.await(ordersRequest, `"size":3}`)
		r.await(consoleRequest{Op: "objects"}, `"matches":3`)
	})
}

// While only the node is down, syncsh web responds at once, and no text speaks of a call.
func TestOutageBlamesTheNode(t *testing.T) {
	for name, stop := range map[string]func(*outageRig){
		"killed": (*outageRig).killAll,
		"silent": func(r *outageRig) { memnet.Of(r.t).Drop(r.Host(0).Touches) },
	} {
		memnet.Run(t, name, func(t *testing.T) {
			r := startOutageRig(t, 1)
			stop(r)
			requests := []consoleRequest{ordersRequest, searchRequest, jobsRequest, timersRequest, {Op: "objects"}, {Op: "methods", Name: "shop"}}
			for round := range 60 {
				began := time.Now()
				health := r.ask(statusRequest, nil).Status.Health
				if took := time.Since(began); took > 0 {
					t.Fatalf("the status took %v, want no wait", took)
				}
				problem := r.ask(requests[round%len(requests)], nil).Problem
				if round > 20 && (!strings.HasPrefix(health, "No node is responding") || problem == "") {
					t.Fatalf("got the health %q and the problem %q, want that no node is responding", health, problem)
				}
				for _, word := range []string{"call", "happened", "outcome", "sent", "syncsh web"} {
					if strings.Contains(health+problem, word) {
						t.Fatalf("got the health %q and the problem %q, want no %q", health, problem, word)
					}
				}
				time.Sleep(300 * time.Millisecond)
			}
			memnet.Of(t).Drop(nil)
			r.Restart(0)
			r.await(statusRequest, "Healthy")
			r.await(ordersRequest, `"size":3`)
		})
	}
}

// A call may return before the console's node has applied it. The views that are in flight meanwhile are still live.
func TestOwnWritesAreNoLag(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := startOutageRig(t, 3)
		follower := (r.Leader() + 1) % 3
		if err := r.client.Use(t.Context(), r.Addrs[follower]); err != nil {
			t.Fatal(err)
		}
		memnet.Of(t).Delay(func(memnet.Packet) time.Duration { return time.Duration(1+rand.N(10)) * time.Millisecond })
		var calls sync.WaitGroup
		calls.Go(func() {
			for range 100 {
				if problem := r.ask(fillRequest, nil).Problem; problem != "" {
					t.Error(problem)
				}
			}
		})
		for range 50 {
			if a := r.ask(ordersRequest, nil); a.Problem != "" || a.Lag != "" {
				t.Errorf("got the problem %q and the lag %q in a healthy cluster", a.Problem, a.Lag)
				break
			}
		}
		calls.Wait()
	})
}

// A console that has read nothing still shows no state from before its own call.
func TestOwnWriteIsNeverUndone(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := startOutageRig(t, 3)
		r.await(fillRequest, `"index"`)
		r.killAll()
		r.Restart(0)
		r.await(ordersRequest, "The node is catching up", `"lag"`)
	})
}
