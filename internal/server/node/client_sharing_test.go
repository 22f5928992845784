package node

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

const guestbook = `local G = object "guestbook"
function G:init() self.by = {} end
function G.replicated:sign(text) self.by[select(2, caller())] = text end
function G.query:mine() return self.by[select(2, caller())] end
`

// One client mirrors a large object, and then opens a live query for each of 1,000 users. Opening
// those queries must not make the mirror reload. When the node that serves the queries fails, they
// must move to another node using only a few new connections, and still reflect the client's
// writes. Closing the queries must free their watches on the node.
func TestManyLiveQueriesFailOver(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		const users = 1000
		nodes, addrs := startThree(t, func(_ int, cfg *Config) { cfg.Data, cfg.Durability = "", "memory" })
		var dials atomic.Int64
		cl, err := client.Dial(t.Context(), client.Config{Addrs: addrs, Timeout: patience, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			dials.Add(1)
			return memnet.Dialer(t)(ctx, addr)
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		deployBank(t, cl)
		deployNamed(t, cl, "guestbook.lua", guestbook)
		mustCall(t, cl, "bank", "fill", 1, 1000, 1000)
		large := mirrorOf(t, cl, client.MirrorOptions{Object: "bank", MaxStaleness: -1})
		reloaded := large.Changed()

		lives := make([]*client.Live, users)
		forEachUser := func(do func(i int, view *client.Client) error) {
			var group sync.WaitGroup
			for i := range users {
				group.Go(func() {
					if err := do(i, cl.As(fmt.Sprint("user", i))); err != nil {
						t.Errorf("user %d: %v", i, err)
					}
				})
			}
			group.Wait()
			if t.Failed() {
				t.FailNow()
			}
		}
		signAndRead := func(i int, view *client.Client) error {
			text := fmt.Sprint(i, " after ", dials.Load())
			if _, err := view.Call(t.Context(), "guestbook", "sign", text); err != nil {
				return err
			}
			if got, err := lives[i].Get(t.Context()); got != text {
				return fmt.Errorf("read %v, %v; want %s", got, err, text)
			}
			return nil
		}
		forEachUser(func(i int, view *client.Client) (err error) {
			lives[i], err = view.Live(t.Context(), client.LiveOptions{Object: "guestbook", Method: "mine", MaxStaleness: -1})
			return err
		})
		forEachUser(signAndRead)
		select {
		case <-reloaded:
			t.Error("the mirror was reloaded")
		default:
		}

		busiest := nodes[0]
		for _, n := range nodes {
			if n.watches.Len() > busiest.watches.Len() {
				busiest = n
			}
		}
		busiest.Kill()
		forEachUser(signAndRead)
		if n := dials.Load(); n > users/2 {
			t.Errorf("%d connections were dialed for %d live queries", n, users)
		}

		forEachUser(func(i int, _ *client.Client) error { lives[i].Close(); return nil })
		awaitCondition(t, "only the mirror to remain", func() bool {
			open := 0
			for _, n := range nodes {
				if n != busiest {
					open += n.watches.Len()
				}
			}
			return open == 1
		})
	})
}
