package scripts_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/scripts"
)

// These tests cover the timing and the limits of lib/idle.lua. TestWorkers in internal/test/suite/clients has
// all languages and logins.

// forEachWorker runs a test with each kind of worker that can run in virtual time.
func forEachWorker(t *testing.T, test func(t *testing.T, nodes *cluster.Cluster, c *client.Client, w worker)) {
	for name, w := range map[string]worker{
		"Consume": goWorker,
		"run":     luaWorker("queue:run(function() end)"),
		"take":    luaWorker("while true do queue:take():ack() end"),
	} {
		memnet.Run(t, name, func(t *testing.T) {
			nodes, c := startQueue(t)
			test(t, nodes, c, w)
		})
	}
}

// execLua runs a chunk as one call, and returns its results as text.
func execLua(t *testing.T, c *client.Client, source string) string {
	t.Helper()
	values, err := c.ExecLua(t.Context(), source)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(values)
}

// listDead lists workers that will never come. They are woken in the order of their numbers.
func listDead(t *testing.T, c *client.Client, n int) {
	execLua(t, c, fmt.Sprintf(`for i = 1, %d do queue:reserve_or_wait("!" .. i) end`, n))
}

func expectField(t *testing.T, c *client.Client, field string, want any) {
	t.Helper()
	if got, err := c.Get(t.Context(), "queue", field); fmt.Sprint(got) != fmt.Sprint(want) || err != nil {
		t.Errorf("queue.%s is %v (%v), want %v", field, got, err, want)
	}
}

func appliedIndex(t *testing.T, c *client.Client) uint64 {
	t.Helper()
	status, err := c.NodeStatus(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return status.Applied
}

func TestJobWakesOneWorker(t *testing.T) {
	effort.Long(t)
	forEachWorker(t, func(t *testing.T, nodes *cluster.Cluster, c *client.Client, w worker) {
		const workers, jobs = 10, 5
		for range workers {
			w.start(t, nodes.Dial(client.Config{}))
		}
		before := appliedIndex(t, c)
		for range jobs {
			putJob(t, c)
			time.Sleep(100 * time.Millisecond)
			expectField(t, c, "count", 0)
			time.Sleep(6 * time.Second) // an idle worker's check writes nothing
		}
		if entries := appliedIndex(t, c) - before; entries > 5*jobs {
			t.Errorf("%d jobs took %d log entries, want at most 5 each", jobs, entries)
		}
		expectField(t, c, "idle_count", workers)
	})
}

func TestDeadWorkersDelayAJobBriefly(t *testing.T) {
	effort.Long(t)
	forEachWorker(t, func(t *testing.T, nodes *cluster.Cluster, c *client.Client, w worker) {
		listDead(t, c, 999)
		w.start(t, nodes.Dial(client.Config{}))
		putJob(t, c)
		time.Sleep(600 * time.Millisecond)
		expectField(t, c, "count", 0)
		expectField(t, c, "idle_count", 1)
		expectField(t, c, "alarm", nil)
	})
}

// A worker that can't join the list watches the queue instead, and joins once it can.
func TestUnlistedWorkerIsWoken(t *testing.T) {
	effort.Long(t)
	for _, cause := range []string{"full list", "full quota"} {
		t.Run(cause, func(t *testing.T) {
			forEachWorker(t, func(t *testing.T, nodes *cluster.Cluster, c *client.Client, w worker) {
				setQuota := func(bytes float64) {
					if err := c.SetSetting(t.Context(), "state_bytes", bytes); err != nil {
						t.Fatal(err)
					}
				}
				if cause == "full quota" {
					setQuota(1)
				} else {
					listDead(t, c, 1000)
				}
				w.start(t, nodes.Dial(client.Config{OnWarning: func(text string) { t.Errorf("got the warning %q", text) }}))
				setQuota(0)
				for range 2 {
					putJob(t, c)
					time.Sleep(600 * time.Millisecond)
					expectField(t, c, "count", 0)
				}
				expectField(t, c, "idle_count", 1)
			})
		})
	}
}

// Jobs that keep arriving and leaving must not hide that a backlog has woken only dead workers.
func TestAlarmOutlastsATrickle(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := startQueue(t)
		listDead(t, c, 100)
		execLua(t, c, `for i = 1, 10 do queue:put(i) end`)
		for range 6 {
			time.Sleep(100 * time.Millisecond)
			execLua(t, c, `queue:put(0) queue:get()`)
		}
		expectField(t, c, "idle_count", nil)
	})
}

// A queue that keeps up wakes one worker for each job, even if it is never empty.
func TestBusyQueueRingsNoAlarm(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := startQueue(t)
		listDead(t, c, 100)
		execLua(t, c, `queue:put(1) queue:put(2)`)
		for range 40 {
			time.Sleep(50 * time.Millisecond)
			execLua(t, c, `queue:put(0) queue:ack(queue:reserve_or_wait("worker").receipt)`)
		}
		expectField(t, c, "idle_count", 100-42)
	})
}

// A method may emit 1,000 events. The idle workers of a queue must not use those up.
func TestBurstWakesWorkersInTurn(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := startQueue(t)
		listDead(t, c, 1000)
		cluster.Deploy(t, c, "shop.lua", `local Shop = object "shop"
function Shop.replicated:order(n) for i = 1, n do queue:put(i) emit("ordered", i) end end`)
		if _, err := c.Call(t.Context(), "shop", "order", 900); err != nil {
			t.Fatal(err)
		}
		expectField(t, c, "idle_count", 1000-1)
		execLua(t, c, `queue:reserve_or_wait("!1")`)
		expectField(t, c, "idle_count", 1000-17)
	})
}

// Filling a queue takes one of the caller's 1,000 events, whether or not workers are idle.
func TestFanOutFitsWhileWorkersAreIdle(t *testing.T) {
	effort.Long(t)
	for _, size := range []struct{ queues, jobs int }{{1000, 1}, {80, 12}} {
		memnet.Run(t, fmt.Sprint(size), func(t *testing.T) {
			_, c := startQueue(t)
			var names []string
			for i := range size.queues {
				names = append(names, fmt.Sprint("jobs_", i))
				if err := c.Create(t.Context(), names[i], "queue"); err != nil {
					t.Fatal(err)
				}
			}
			each := fmt.Sprintf("for _, q in ipairs({%s}) do ", strings.Join(names, ", "))
			cluster.Deploy(t, c, "nightly.lua", `local Nightly = object "nightly"
function Nightly.replicated:start(n) `+each+`for i = 1, n do q:put(i) end end end`)
			execLua(t, c, each+fmt.Sprintf(`for i = 0, %d do q:reserve_or_wait("w" .. i) end end`, size.jobs))
			if _, err := c.Call(t.Context(), "nightly", "start", size.jobs); err != nil {
				t.Error(err)
			}
		})
	}
}

// Each job that arrives in an empty queue has its event `ready`, whatever the woken worker does.
// Workers that are not listed depend on it.
func TestReadyFollowsAWakeup(t *testing.T) {
	effort.Long(t)
	for _, test := range []struct{ name, calls, atOnce, later string }{
		{"it comes", `queue:reserve_or_wait("!1")`, "ready", ""},
		{"it comes for a burst", `queue:put(2) queue:reserve_or_wait("!1") queue:reserve_or_wait("!2")`, "ready ready-for:!2", ""},
		{"it comes too late", `queue:get() queue:reserve_or_wait("!1")`, "ready", ""},
		{"it leaves", `queue:stop_waiting("!1")`, "ready ready-for:!2", "ready-for:!3"},
		{"it is dead", ``, "", "ready ready-for:!2 ready-for:!3"},
		{"others take the jobs", `queue:get() queue:put(2) queue:reserve_once("k")`, "ready-for:!2", "ready ready"},
	} {
		memnet.Run(t, test.name, func(t *testing.T) {
			_, c := startQueue(t)
			listDead(t, c, 3)
			topics := make(chan string, 100)
			go func() {
				for update := range c.Watch(t.Context(), client.WatchOptions{Topic: client.TopicAll}) {
					topics <- update.Event.Topic
				}
			}()
			expectEvents := func(within time.Duration, want string) {
				t.Helper()
				time.Sleep(within)
				var got []string
				for len(topics) > 0 {
					got = append(got, <-topics)
				}
				if strings.Join(got, " ") != want {
					t.Errorf("got the events %q, want %q", got, want)
				}
			}
			expectEvents(time.Second, "")
			putJob(t, c)
			expectEvents(50*time.Millisecond, "ready-for:!1")
			execLua(t, c, test.calls+" return")
			expectEvents(50*time.Millisecond, test.atOnce)
			expectEvents(time.Second, test.later)
			expectField(t, c, "alarm", nil)
		})
	}
}

// The queue keeps the second of two jobs for a dead worker, and its alarm is late, as when other timers are
// behind. The live worker, which was turned away, gets that job when it next checks its place.
func TestJobOfADeadWorkerNeedsNoAlarm(t *testing.T) {
	effort.Long(t)
	forEachWorker(t, func(t *testing.T, nodes *cluster.Cluster, c *client.Client, w worker) {
		queue, _ := scripts.Get("queue.lua")
		late := strings.Replace(queue.Source, "self.alarm = after(seconds,", "self.alarm = after(3600,", 1)
		cluster.Deploy(t, c, queue.Name, late)
		w.start(t, nodes.Dial(client.Config{}))
		listDead(t, c, 1)
		execLua(t, c, `queue:put(1) queue:put(2)`)
		time.Sleep(200 * time.Millisecond)
		expectField(t, c, "count", 1)
		time.Sleep(5 * time.Second)
		expectField(t, c, "count", 0)
	})
}
