package scripts_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/scripts"
)

// These tests cover which worker gets a job. TestWorkersTakeTurns in internal/test/suite/clients has all languages.

// startTeam starts Go and Lua workers at growing distances from the node, and returns their names in
// that order. A job takes as many seconds as its value says, and its worker reports its name.
func startTeam(t *testing.T, nodes *cluster.Cluster) (names []string, begun reports) {
	names = []string{"go1", "lua1", "go2", "lua2", "go3"}
	begun = make(reports, 100)
	network := memnet.Of(t)
	distances := map[*memnet.Host]time.Duration{}
	var hosts []*memnet.Host
	for i := range names {
		hosts = append(hosts, network.NewHost())
		distances[hosts[i]] = time.Duration(1+10*i) * time.Millisecond
	}
	network.Delay(func(p memnet.Packet) time.Duration { return distances[p.From] + distances[p.To] })
	for i, name := range names {
		c := nodes.Dial(client.Config{Dial: hosts[i].Connect})
		if strings.HasPrefix(name, "lua") {
			source := fmt.Sprintf(`queue:run(function(seconds) print(%q) sleep(seconds) end)`, name)
			go runLua(t.Context(), c, source, begun, io.Discard)
		} else {
			go c.Consume(t.Context(), "queue", client.ConsumeOptions{Concurrency: 8}, func(_ context.Context, job client.Job) error {
				begun <- name
				time.Sleep(time.Duration(job.Value.(int64)) * time.Second)
				return nil
			})
		}
		time.Sleep(time.Second)
	}
	return names, begun
}

// runLua runs a script until it has no more work in the background.
func runLua(ctx context.Context, c *client.Client, source string, stdout, stderr io.Writer) error {
	s := shell.New(shell.Config{Cluster: c, Timeout: client.DefaultTimeout, Out: stdout, Err: stderr})
	defer s.Close()
	if err := s.Run(ctx, "program.lua", source, nil); err != nil {
		return err
	}
	return s.Drain(ctx, true)
}

// drain returns what has been reported.
func (r reports) drain() (lines []string) {
	for len(r) > 0 {
		lines = append(lines, <-r)
	}
	return lines
}

func TestLongestWaitingWorkerIsNext(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes, c := startQueue(t)
		names, begun := startTeam(t, nodes)
		for range 3 * len(names) {
			execLua(t, c, `queue:put(0)`)
			time.Sleep(time.Second)
		}
		if got, want := begun.drain(), slices.Repeat(names, 3); !slices.Equal(got, want) {
			t.Errorf("the jobs went to %v, want %v", got, want)
		}
	})
}

// Jobs arrive at a steady rate. If the nearest worker checked its place soon after it began to wait,
// then at some rates it would take each job before the worker that was woken for it.
func TestWorkersTakeTurnsAtSteadyRates(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		nodes, c := startQueue(t)
		names, begun := startTeam(t, nodes)
		for gap := 300 * time.Millisecond; gap < time.Second; gap += 20 * time.Millisecond {
			for range names {
				execLua(t, c, `queue:put(0)`)
				time.Sleep(gap)
			}
			if got := begun.drain(); !slices.Equal(got, names) {
				t.Fatalf("jobs that were %v apart went to %v, want %v", gap, got, names)
			}
		}
	})
}

// Jobs arrive in pairs, so the near worker is turned away from the second. If it soon asked again, it would
// take a job of the next pair from the distant workers.
func TestWorkerThatWasTurnedAwayKeepsItsTurn(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		_, c := startQueue(t)
		begun := make(reports, 100)
		go runLua(t.Context(), c, `queue:run(function(value) print(value) end)`, begun, io.Discard)
		time.Sleep(time.Second)
		listDead(t, c, 3) // the test acts for the distant workers
		execLua(t, c, `queue:put("a") queue:put("b")`)
		time.Sleep(100 * time.Millisecond)
		execLua(t, c, `assert(queue:reserve_or_wait("!1"))`)
		time.Sleep(100 * time.Millisecond)
		execLua(t, c, `queue:put("c") queue:put("d")`)
		time.Sleep(200 * time.Millisecond)
		if got := begun.drain(); !slices.Equal(got, []string{"a"}) {
			t.Errorf("the near worker got the jobs %v, want only a", got)
		}
	})
}

// The nearest worker could ask for all jobs of a burst before the others have heard of it.
func TestSmallBurstIsShared(t *testing.T) {
	for size := 2; size <= 5; size++ {
		memnet.Run(t, fmt.Sprint(size), func(t *testing.T) {
			nodes, c := startQueue(t)
			names, begun := startTeam(t, nodes)
			execLua(t, c, fmt.Sprintf(`for _ = 1, %d do queue:put(1) end`, size))
			time.Sleep(2 * time.Second)
			if got := begun.drain(); !slices.Equal(got, names[:size]) {
				t.Errorf("the jobs went to %v, want %v", got, names[:size])
			}
			expectField(t, c, "idle_count", len(names))
			expectField(t, c, "alarm", nil)
		})
	}
}

// Taking turns must leave no slot empty while jobs are ready.
func TestLargeBurstFillsAllWorkers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes, c := startQueue(t)
		_, begun := startTeam(t, nodes)
		const slots = 3*8 + 2
		execLua(t, c, fmt.Sprintf(`for _ = 1, %d do queue:put(1) end`, slots))
		time.Sleep(900 * time.Millisecond)
		if got := begun.drain(); len(got) != slots {
			t.Errorf("%d jobs have begun, want %d: %v", len(got), slots, got)
		}
		time.Sleep(2 * time.Second)
	})
}

// The workers that were woken for the rest of a burst are dead, so the first one gets their jobs after all.
func TestBurstOutlastsDeadWorkers(t *testing.T) {
	effort.Long(t)
	forEachWorker(t, func(t *testing.T, nodes *cluster.Cluster, c *client.Client, w worker) {
		w.start(t, nodes.Dial(client.Config{}))
		listDead(t, c, 3)
		execLua(t, c, `for i = 1, 4 do queue:put(i) end`)
		time.Sleep(300 * time.Millisecond)
		expectField(t, c, "count", 0)
		expectField(t, c, "idle_count", 1)
		expectField(t, c, "expected", nil)
	})
}

// A worker that could not be woken later is never told to wait for others.
func TestUnlistableWorkerTakesAnyJob(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := startQueue(t)
		listDead(t, c, 2)
		execLua(t, c, `queue:put(1) queue:put(2) assert(queue:reserve_or_wait("!1"))
assert(not queue:reserve_or_wait("short"))
assert(queue:reserve_or_wait(string.rep("k", 55)))`)
	})
}

func TestJobReturnsToWaitingWorkersAtAFullQuota(t *testing.T) {
	effort.Long(t)
	for _, workers := range []int{1, 3} {
		memnet.Run(t, fmt.Sprint(workers), func(t *testing.T) {
			_, c := startQueue(t)
			execLua(t, c, `queue:put(1) queue:reserve_once("holder", 3600)`)
			listDead(t, c, workers)
			if err := c.SetSetting(t.Context(), "state_bytes", 1); err != nil {
				t.Fatal(err)
			}
			execLua(t, c, `assert(queue:release(queue.keys.holder) and not (queue.idle and queue.idle["!1"]))`)
		})
	}
}

// The commits of release 0.10, whose queue lists its workers in no order, and of 0.16, the last that could be rolled back to it.
const beforeTurns, lastWithRollbacks = "032a9d09", "0676f8ce"

// releasedQueue returns the queue of the release with the given commit.
func releasedQueue(t *testing.T, commit string) client.Script {
	snapshot, err := persist.OpenSnapshotFile("../internal/test/release/testdata/"+commit+"/backup.snap", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	m, err := luafsm.Restore(snapshot, luafsm.Options{})
	if err != nil {
		t.Fatal(err)
	}
	deployed := m.Setup().Scripts()
	return deployed[slices.IndexFunc(deployed, func(s client.Script) bool { return s.Name == "queue.lua" })]
}

// The queues of 0.10 and 0.16 take turns, and the current one follows, while workers wait and one has a job.
func TestRedeployWhileWorkersWait(t *testing.T) {
	effort.Long(t)
	earlier, later := releasedQueue(t, beforeTurns), releasedQueue(t, lastWithRollbacks)
	current, _ := scripts.Get("queue.lua")
	memnet.Test(t, func(t *testing.T) {
		nodes := cluster.Start(t, 1, nil)
		c := nodes.Dial(client.Config{})
		cluster.Deploy(t, c, earlier.Name, earlier.Source)
		execLua(t, c, `queue:configure({tries = 1}) queue:put("poison") queue:fail(queue:reserve().receipt)
queue:put("held") queue:reserve_once("holder", 3600)`)
		names, begun := startTeam(t, nodes)
		for i, script := range []client.Script{later, earlier, later, earlier, current} {
			cluster.Deploy(t, c, script.Name, script.Source)
			for range 2 * len(names) {
				execLua(t, c, `queue:put(0)`)
				time.Sleep(200 * time.Millisecond) // less than the alarm takes
				expectField(t, c, "ready_count", 0)
				time.Sleep(time.Second)
			}
			last := begun.drain()[len(names):]
			if served := slices.Compact(slices.Sorted(slices.Values(last))); script == current && len(served) != len(names) {
				t.Errorf("after deploy %d the last jobs went to %v, want one to each worker", i+1, last)
			}
			expectField(t, c, "idle_count", len(names))
		}
		execLua(t, c, `assert(queue:reserve_once("holder").value == "held" and queue:dead_letters()[1].value == "poison")`)
	})
}

// randomQueueCalls returns a chunk in which a few workers come and go, and jobs arrive.
func randomQueueCalls(random *rand.Rand) string {
	methods := []string{"reserve_or_wait", "reserve_or_wait", "reserve_or_wait", "stop_waiting", "put"}
	var calls strings.Builder
	for range 12 {
		fmt.Fprintf(&calls, "queue:%s('w%d')\n", methods[random.IntN(len(methods))], random.IntN(6))
		calls.WriteString("for receipt in pairs(copy(queue.taken)) do queue:ack(receipt) end\n")
	}
	return calls.String()
}

// Whatever the earlier scripts have done to the list, each job then wakes one listed worker, and those
// that keep coming back don't pass over the others.
func TestListSurvivesRandomRedeploys(t *testing.T) {
	effort.Long(t)
	earlier, later := releasedQueue(t, beforeTurns), releasedQueue(t, lastWithRollbacks)
	current, _ := scripts.Get("queue.lua")
	memnet.Test(t, func(t *testing.T) {
		c := cluster.Start(t, 1, nil).Dial(client.Config{})
		for seed := range uint64(8) {
			cluster.Deploy(t, c, later.Name, later.Source)
			random := rand.New(rand.NewPCG(seed, 0))
			for _, script := range []client.Script{earlier, current} {
				execLua(t, c, randomQueueCalls(random))
				cluster.Deploy(t, c, script.Name, script.Source)
			}
			got := execLua(t, c, `while queue:get() do end
local unserved = copy(queue.idle or {})
for _ = 1, 2 * (queue.idle_count or 0) do
  local woken = copy(queue.idle)
  queue:put(1)
  for key in pairs(queue.idle or {}) do woken[key] = nil end
  local key = next(woken)
  assert(not next(woken, key), "a job has woken two workers")
  queue:ack(queue:reserve_or_wait(key).receipt)
  queue:reserve_or_wait(key)
  unserved[key] = nil
end
return (next(unserved)) or "none"`)
			if got != "[none]" {
				t.Errorf("seed %d: the worker %s was passed over", seed, got)
			}
			if err := c.Drop(t.Context(), "queue"); err != nil {
				t.Fatal(err)
			}
		}
	})
}
