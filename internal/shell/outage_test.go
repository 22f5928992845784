package shell

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

func TestMain(m *testing.M) {
	wiretest.Waiting()
	m.Run()
}

// A nodeSession is a session with a node of its own.
type nodeSession struct {
	t       *testing.T
	session *Session
	out     *shelltest.Buffer
	cluster *cluster.Cluster
	direct  *client.Client
}

// startNodeSession starts a node with the given built-in objects.
func startNodeSession(t *testing.T, objects ...string) *nodeSession {
	b := &nodeSession{t: t, cluster: cluster.Start(t, 1, nil), out: shelltest.NewBuffer()}
	b.direct = b.cluster.Dial(client.Config{})
	cluster.DeployBuiltins(t, b.direct, objects...)
	b.session = New(Config{Cluster: b.cluster.Dial(client.Config{Timeout: 2 * time.Second}), Out: b.out, Err: b.out, KeepGoing: true})
	t.Cleanup(func() { b.session.Close() })
	return b
}

func (b *nodeSession) run(source string) {
	b.t.Helper()
	if err := b.session.Input(b.t.Context(), "input", 1, source); err != nil {
		b.t.Fatalf("%s: %v", source, err)
	}
}

// awaitWatches waits until the session has that many watches on which a task waits.
func (b *nodeSession) awaitWatches(want int) {
	b.t.Helper()
	awaitCondition(b.t, func() bool {
		count := make(chan int)
		b.session.sched.post(func() {
			n := 0
			for w := range b.session.work.watches {
				if len(w.news.waiting) > 0 && w.index > 0 {
					n++
				}
			}
			count <- n
		})
		return <-count == want
	})
}

func (b *nodeSession) awaitOutput(want string) {
	b.t.Helper()
	got := ""
	for by := time.Now().Add(wiretest.Patience); !strings.Contains(got, want); time.Sleep(10 * time.Millisecond) {
		got += b.out.Take()
		if time.Now().After(by) {
			b.t.Fatalf("printed %q, want %q", got, want)
		}
	}
}

// An outage lasts until the watch of a waiting worker has failed. Afterwards the worker must
// watch again, and take the next job.
func TestWorkersOutlastAnOutage(t *testing.T) {
	effort.Long(t)
	for name, source := range map[string]string{
		"run": `worker = queue:run(print)`,
		"take": `timer = after(0, function()
			local ok, job
			repeat ok, job = pcall(queue.take, queue) until ok
			print(job.value)
		end)`,
	} {
		memnet.Run(t, name, func(t *testing.T) {
			b := startNodeSession(t, "queue")
			b.run(source)
			b.awaitWatches(1)
			network := memnet.Of(t)
			network.Drop(b.cluster.Host(0).Touches)
			network.Reset(b.cluster.Host(0).Touches)
			b.run("sleep(30)") // longer than the client's timeout
			network.Drop(nil)
			b.awaitWatches(1)
			if _, err := b.direct.Call(t.Context(), "queue", "put", "invoice"); err != nil {
				t.Fatal(err)
			}
			b.awaitOutput("invoice")
		})
	}
}

// Another cluster takes the place of the session's, as after a restore. The session's client will
// never use it, so background work must end with an error that says so.
func TestBackgroundWorkEndsWithItsCluster(t *testing.T) {
	effort.Long(t)
	for object, source := range map[string]string{
		"queue":     `worker = queue:run(print)`,
		"scheduler": `worker = scheduler:run("nightly", print)`,
		"election":  `election:stand("office", "other", 3600) handle = election:campaign("office", "me")`,
		"registry":  `handle = registry:announce("web", "one", {}, 2)`,
	} {
		memnet.Run(t, object, func(t *testing.T) {
			b := startNodeSession(t, object)
			b.run(source)
			b.cluster.Restart(0) // without a data directory
			b.awaitOutput("it belongs to cluster")
			ctx, cancel := context.WithTimeout(t.Context(), wiretest.Patience)
			defer cancel()
			if err := b.session.Drain(ctx, true); err != nil {
				t.Errorf("the work has not ended: %v", err)
			}
		})
	}
}

// A worker sees that its reservation is lost, and returns without having finished. The cluster
// still has the reservation, and must not be told that the job is done.
func TestAbandonedJobIsNotAcknowledged(t *testing.T) {
	effort.Long(t)
	t.Parallel()
	b := startNodeSession(t, "queue")
	b.run(`queue:put("invoice")
		worker = queue:run(function(_, job)
			queue:extend(job.receipt, 3600)
			worker:stop()
			repeat until job.lost -- keeps the renewals from running
		end, 1)`)
	b.run(`repeat sleep(0.01) until worker.done + worker.failed > 0`)
	if left, err := b.direct.Get(t.Context(), "queue", "count"); left != int64(1) {
		t.Errorf("got %v jobs (%v), want 1", left, err)
	}
}

// unreachableCluster fails each request at its timeout, and adds up the timeouts.
type unreachableCluster struct {
	Cluster
	total time.Duration
}

func (c *unreachableCluster) Do(_ wire.Op, _ wire.Mode, timeout time.Duration, _ []byte, done func(command.Result, error)) {
	c.total += timeout
	time.AfterFunc(timeout, func() { done(command.Result{}, &command.Error{Code: command.CodeNoLeader}) })
}

// A call in an outage looks its object up, and falls back to a stale read for that. The fallback
// must not get a whole timeout of its own.
func TestLookupInAnOutageTakesOneTimeout(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const timeout = 3 * time.Second
		c, out := &unreachableCluster{}, shelltest.NewBuffer()
		s := New(Config{Cluster: c, Out: out, Err: out, Timeout: timeout})
		defer s.Close()
		err := s.Input(t.Context(), "input", 1, "counter:inc()")
		if !hasCode(err, command.CodeNoLeader) || c.total > timeout+staleTimeoutMin {
			t.Errorf("got %v after timeouts of %v in all, want no_leader within %v", err, c.total, timeout+staleTimeoutMin)
		}
	})
}
