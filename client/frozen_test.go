package client_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
)

// A frozenNode is a second address of a node that can act like a stopped follower. While it is
// frozen, requests wait in its sockets. Once it thaws it submits them, even if their client has left.
type frozenNode struct {
	addr      string
	gate      sync.RWMutex  // locked while frozen
	responded chan struct{} // signals a response from the real node
}

func startFrozenNode(t *testing.T, c *client.Client) *frozenNode {
	status, err := c.NodeStatus(t.Context())
	check(err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	t.Cleanup(func() { listener.Close() })
	f := &frozenNode{addr: listener.Addr().String(), responded: make(chan struct{}, 1)}
	go func() {
		for front, err := listener.Accept(); err == nil; front, err = listener.Accept() {
			go f.serve(front, status.Addr)
		}
	}()
	return f
}

// serve ends when the real node stops.
func (f *frozenNode) serve(front net.Conn, node string) {
	defer front.Close()
	back, err := net.Dial("tcp", node)
	if err != nil {
		return
	}
	defer back.Close()
	go io.Copy(writerFunc(func(b []byte) (int, error) {
		f.gate.RLock()
		defer f.gate.RUnlock()
		return back.Write(b)
	}), front)
	io.Copy(writerFunc(func(b []byte) (int, error) {
		select {
		case f.responded <- struct{}{}:
		default:
		}
		front.Write(b)
		return len(b), nil
	}), back)
}

type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(b []byte) (int, error) { return w(b) }

// dial returns a client that uses f, and knows the address of the real node too.
func (f *frozenNode) dial(t *testing.T, timeout time.Duration) *client.Client {
	c, err := client.Dial(t.Context(), client.Config{Addrs: []string{f.addr}, Timeout: timeout})
	check(err)
	t.Cleanup(func() { c.Close() })
	_, err = c.NodeStatus(t.Context()) // its response follows the one that lists the members
	check(err)
	return c
}

func (f *frozenNode) freeze() { f.gate.Lock() }

// thaw returns once the real node has executed the requests that were waiting.
func (f *frozenNode) thaw(t *testing.T, direct *client.Client) {
	select {
	case <-f.responded:
	default:
	}
	f.gate.Unlock()
	<-f.responded
	for range 5 { // the later requests may be in later entries
		call(t, direct, "kv", "set", "barrier", true)
	}
}

// interruptions are the ways in which a caller stops waiting at a frozen node.
var interruptions = map[string]func(context.Context) (context.Context, context.CancelFunc){
	"timeout": func(ctx context.Context) (context.Context, context.CancelFunc) {
		return context.WithTimeout(ctx, 300*time.Millisecond)
	},
	"cancellation": func(ctx context.Context) (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancel(ctx)
		time.AfterFunc(300*time.Millisecond, cancel)
		return ctx, cancel
	},
}

// startUnrelatedCall leaves a call in flight that outlasts an interruption.
func startUnrelatedCall(c *client.Client) {
	unrelated, err := client.EncodeCall("kv", "set", "unrelated", 1)
	check(err)
	c.Do(client.OpPropose, client.Linearizable, 4*time.Second, unrelated, func(client.Result, error) {})
}

// A call is interrupted at a frozen node, and a later one succeeds at another node. The first
// must not overwrite it when the node thaws, even though an older call was still in flight.
func TestInterruptedCallNeverRunsAfterALaterOne(t *testing.T) {
	t.Parallel()
	for name, interrupt := range interruptions {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			direct, stop := connect("kv")
			defer stop()
			f := startFrozenNode(t, direct)
			c := f.dial(t, time.Minute)
			call(t, c, "kv", "set", "k", "first")
			f.freeze()
			startUnrelatedCall(c)
			ctx, cancel := interrupt(t.Context())
			defer cancel()
			if _, err := c.Call(ctx, "kv", "set", "k", "old"); err == nil {
				t.Fatal("the frozen node responded")
			}
			call(t, c, "kv", "set", "k", "new")
			f.thaw(t, direct)
			if got, err := direct.Get(t.Context(), "kv", "data", "k"); got != "new" {
				t.Errorf("got %v, %v; want new", got, err)
			}
		})
	}
}

// Hold is interrupted while its request waits at a frozen node. That request must not take the
// lock when the node thaws.
func TestInterruptedHoldNeverTakesTheLockLater(t *testing.T) {
	t.Parallel()
	for name, interrupt := range interruptions {
		for _, lane := range []string{"", "locks"} {
			t.Run(name+"/lane="+lane, func(t *testing.T) {
				t.Parallel()
				direct, stop := connect("kv", "lock")
				defer stop()
				f := startFrozenNode(t, direct)
				c := f.dial(t, time.Minute).Lane(lane)
				call(t, c, "kv", "set", "k", "opens the session")
				f.freeze()
				startUnrelatedCall(c)
				ctx, cancel := interrupt(t.Context())
				defer cancel()
				c.Hold(ctx, "lock", "a", client.HoldOptions{TTL: time.Hour}, func(context.Context, int64) error {
					t.Error("work was started")
					return nil
				})
				f.thaw(t, direct)
				if holder, err := direct.Get(t.Context(), "lock", "held", "a"); holder != nil || err != nil {
					t.Errorf("the lock is held by %v (%v)", holder, err)
				}
			})
		}
	}
}

// The node freezes just before it is asked for the snapshot, which may take minutes. The backup
// must not wait that long, but restart on the other node.
func TestBackupLeavesAFrozenNode(t *testing.T) {
	t.Parallel()
	direct, stop := connect("kv")
	defer stop()
	f := startFrozenNode(t, direct)
	c := f.dial(t, 5*time.Second)
	file, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	check(err)
	defer file.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var freeze sync.Once
	info, err := c.Backup(ctx, file, func(_, _ uint64) { freeze.Do(f.freeze) })
	if err != nil || info.Bytes == 0 {
		t.Errorf("got %+v, %v; want a backup", info, err)
	}
	f.thaw(t, direct)
}

// A worker is notified that its reservation is lost, and returns nil without having finished. The
// cluster still has the reservation, since only the responses were delayed. The job must be
// delivered again.
func TestAbandonedJobIsNotAcknowledged(t *testing.T) {
	t.Parallel()
	direct, stop := connect("queue")
	defer stop()
	call(t, direct, "queue", "put", "invoice")
	lost := make(chan struct{})
	consumer := newInterceptedClient(t, direct, "extend", func() error { <-lost; return nil })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := consumer.Consume(ctx, "queue", client.ConsumeOptions{TTL: time.Second}, func(held context.Context, job client.Job) error {
		for held.Err() == nil { // stands in for renewals whose responses are lost
			call(t, direct, "queue", "extend", job.Receipt, 3600)
			time.Sleep(50 * time.Millisecond)
		}
		close(lost)
		call(t, direct, "queue", "extend", job.Receipt, 3600)
		cancel()
		return nil
	})
	if left, _ := direct.Get(t.Context(), "queue", "count"); left != int64(1) || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v with %v jobs left, want 1", err, left)
	}
}
