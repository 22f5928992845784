package shell

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/shell/shelltest"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

func TestMain(m *testing.M) {
	wiretest.Waiting()
	m.Run()
}

// A switchboard connects a session to a node that the test can take away or replace.
type switchboard struct {
	t       *testing.T
	session *Session
	out     *shelltest.Buffer

	mu    sync.Mutex
	node  *node.Node // nil during an outage
	conns []net.Conn
}

// startLibraryNode starts a node with the given built-in objects, and returns it with a client.
func startLibraryNode(t *testing.T, objects ...string) (*node.Node, *client.Client) {
	t.Helper()
	n, err := node.Start(node.Config{Name: "n1", Single: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
	<-n.Ready()
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return n.Dial(ctx) }
	c, err := client.Dial(t.Context(), client.Config{Addrs: []string{"n1"}, Dial: dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() }) // Close never returns an error
	given, err := deploy.ReadScripts(objects)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := deploy.Run(t.Context(), c, given); err != nil {
		t.Fatal(err)
	}
	return n, c
}

func newSwitchboard(t *testing.T, n *node.Node) *switchboard {
	b := &switchboard{t: t, node: n, out: shelltest.NewBuffer()}
	c, err := client.Dial(t.Context(), client.Config{Addrs: []string{"n1"}, Dial: b.dial, Timeout: 2 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	b.session = New(Config{Cluster: c, Out: b.out, Err: b.out, KeepGoing: true})
	t.Cleanup(func() { b.session.Close() })
	return b
}

func (b *switchboard) dial(ctx context.Context, _ string) (net.Conn, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.node == nil {
		return nil, errors.New("connection refused")
	}
	conn, err := b.node.Dial(ctx)
	if err == nil {
		b.conns = append(b.conns, conn)
	}
	return conn, err
}

// switchTo closes the session's connections. New ones reach n, or nothing if it is nil.
func (b *switchboard) switchTo(n *node.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, conn := range b.conns {
		conn.Close()
	}
	b.node, b.conns = n, nil
}

func (b *switchboard) run(source string) {
	b.t.Helper()
	if err := b.session.Input(b.t.Context(), "input", 1, source); err != nil {
		b.t.Fatalf("%s: %v", source, err)
	}
}

// awaitWatches waits until the session has that many watches on which a task waits.
func (b *switchboard) awaitWatches(want int) {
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

func (b *switchboard) awaitOutput(want string) {
	b.t.Helper()
	got := ""
	for by := time.Now().Add(wiretest.Patience); !strings.Contains(got, want); time.Sleep(10 * time.Millisecond) {
		if got += b.out.Take(); time.Now().After(by) {
			b.t.Fatalf("printed %q, want %q", got, want)
		}
	}
}

// An outage lasts until the watch of a waiting worker has failed. Afterwards the worker must
// watch again, and take the next job.
func TestWorkersOutlastAnOutage(t *testing.T) {
	t.Parallel()
	for name, source := range map[string]string{
		"run": `worker = queue:run(print)`,
		"take": `timer = after(0, function()
			local ok, job
			repeat ok, job = pcall(queue.take, queue) until ok
			print(job.value)
		end)`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, direct := startLibraryNode(t, "queue")
			b := newSwitchboard(t, n)
			b.run(source)
			b.awaitWatches(1)
			b.switchTo(nil)
			b.run("sleep(3)") // longer than the client's timeout
			b.switchTo(n)
			b.awaitWatches(1)
			if _, err := direct.Call(t.Context(), "queue", "put", "invoice"); err != nil {
				t.Fatal(err)
			}
			b.awaitOutput("invoice")
		})
	}
}

// Another cluster takes the place of the session's, as after a restore. The session's client will
// never use it, so background work must end with an error that says so.
func TestBackgroundWorkEndsWithItsCluster(t *testing.T) {
	t.Parallel()
	for object, source := range map[string]string{
		"queue":     `worker = queue:run(print)`,
		"scheduler": `worker = scheduler:run("nightly", print)`,
		"election":  `election:stand("office", "other", 3600) handle = election:campaign("office", "me")`,
		"registry":  `handle = registry:announce("web", "one", {}, 2)`,
	} {
		t.Run(object, func(t *testing.T) {
			t.Parallel()
			old, _ := startLibraryNode(t, object)
			restored, _ := startLibraryNode(t, object)
			b := newSwitchboard(t, old)
			b.run(source)
			b.switchTo(restored)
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
	t.Parallel()
	n, direct := startLibraryNode(t, "queue")
	b := newSwitchboard(t, n)
	b.run(`queue:put("invoice")
		worker = queue:run(function(_, job)
			queue:extend(job.receipt, 3600)
			worker:stop()
			repeat until job.lost -- keeps the renewals from running
		end, 1)`)
	b.run(`repeat sleep(0.01) until worker.done + worker.failed > 0`)
	if left, err := direct.Get(t.Context(), "queue", "count"); left != int64(1) {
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
	t.Parallel()
	const timeout = 3 * time.Second
	c, out := &unreachableCluster{}, shelltest.NewBuffer()
	s := New(Config{Cluster: c, Out: out, Err: out, Timeout: timeout})
	defer s.Close()
	err := s.Input(t.Context(), "input", 1, "counter:inc()")
	if !hasCode(err, command.CodeNoLeader) || c.total > timeout+staleTimeoutMin {
		t.Errorf("got %v after timeouts of %v in all, want no_leader within %v", err, c.total, timeout+staleTimeoutMin)
	}
}
