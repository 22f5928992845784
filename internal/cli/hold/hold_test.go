package hold

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

const shop = `
local Shop = object "shop"
function Shop:init()
  self.sold = 0
  after(0.05, "tick")
end
function Shop.replicated:sell(padding) self.sold = self.sold + 1 end
function Shop.replicated:tick() after(0.05, "tick") end
function Shop.query:count() return self.sold end
`

// A scene is a cluster of three nodes with a key, whose timers fire all the time.
type scene struct {
	*cluster.Cluster
	t      *testing.T
	leader int

	mu      sync.Mutex
	log     strings.Builder
	slowest time.Duration // of the customers' calls
}

func newScene(t *testing.T) *scene {
	s := &scene{t: t}
	keyFile := filepath.Join(t.TempDir(), "cluster.key")
	if err := os.WriteFile(keyFile, []byte(secure.NewKey().Line()), 0o600); err != nil {
		t.Fatal(err)
	}
	memnet.Of(t).Delay(func(memnet.Packet) time.Duration { return time.Millisecond })
	s.Cluster = cluster.Start(t, 3, func(_ int, cfg *node.Config) {
		cfg.KeyFile = keyFile
		cfg.Logger = slog.New(slog.NewTextHandler(s, nil))
	})
	s.AwaitHealthy()
	s.leader = s.Leader()
	cluster.Deploy(t, s.Dial(client.Config{}), "shop.lua", shop)
	return s
}

func (s *scene) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

func (s *scene) follower() int { return (s.leader + 1) % 3 }

func (s *scene) dialNode(i int, timeout time.Duration) *client.Client {
	return s.Dial(client.Config{Addrs: s.Addrs[i : i+1], Timeout: timeout})
}

// keepCalling starts a customer at each of the given nodes. None of their calls may fail. The result
// stops them, and returns the time of the slowest call.
func (s *scene) keepCalling(timeout time.Duration, nodes ...int) (stop func() time.Duration) {
	stopped := make(chan struct{})
	var customers sync.WaitGroup
	for _, i := range nodes {
		c := s.dialNode(i, timeout)
		customers.Go(func() {
			for {
				select {
				case <-stopped:
					return
				case <-time.After(10 * time.Millisecond):
					s.sell(c, "")
				}
			}
		})
	}
	time.Sleep(100 * time.Millisecond)
	return func() time.Duration {
		close(stopped)
		customers.Wait()
		return s.slowest
	}
}

// sell makes one call with Do, which doesn't hide a rejection by retrying.
func (s *scene) sell(c *client.Client, padding string) {
	call, err := client.EncodeCall("shop", "sell", padding)
	if err != nil {
		s.t.Error(err)
		return
	}
	began := time.Now()
	done := make(chan error)
	c.Do(client.OpPropose, 0, 0, call, func(_ client.Result, err error) { done <- err })
	if err := <-done; err != nil {
		s.t.Errorf("a customer's call failed after %v: %v", time.Since(began), err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slowest = max(s.slowest, time.Since(began))
}

func (s *scene) begin(c *client.Client) (*Holder, Position) {
	s.t.Helper()
	h := New(c)
	at, err := h.Begin(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return h, at
}

// chunkAfter returns a chunk that fails unless it is the next command after a position.
func chunkAfter(at Position) string {
	return fmt.Sprintf("assert(index() == %d, 'too late'); shop.repairs = (shop.repairs or 0) + 1", at.Index+1)
}

// The chunk gets the next index, through the leader and through a follower, although customers call and
// timers are due. Reads go on meanwhile, and the calls continue as soon as the chunk is in the log.
func TestChunkIsTheNextCommand(t *testing.T) {
	for offset, name := range []string{"leader", "follower"} {
		memnet.Run(t, name, func(t *testing.T) {
			s := newScene(t)
			c := s.dialNode((s.leader+offset)%3, 0)
			stop := s.keepCalling(0, 0, 1, 2)
			h, at := s.begin(c)
			time.Sleep(time.Second)

			began := time.Now()
			if _, err := c.Query(t.Context(), "shop", "count"); err != nil || time.Since(began) > 20*time.Millisecond {
				t.Errorf("a read during the hold took %v: %v", time.Since(began), err)
			}
			status := s.AwaitHealthy()
			if n := status.Nodes[0]; n.Applied != at.Index || !strings.HasPrefix(fmt.Sprintf("%x", at.Digest), n.Digest) {
				t.Errorf("the hold reported %x at %d; %s has %s at %d", at.Digest, at.Index, n.Name, n.Digest, n.Applied)
			}
			if _, err := h.Exec(t.Context(), chunkAfter(at), nil); err != nil {
				t.Error(err)
			}
			if slowest := stop(); slowest < 900*time.Millisecond || slowest > 1200*time.Millisecond {
				t.Errorf("the slowest call took %v, expected about a second", slowest)
			}
		})
	}
}

// A hold ends after two seconds at the latest, and at once with its release or its connection. A chunk
// that comes after that changes nothing.
func TestHoldEnds(t *testing.T) {
	effort.Long(t)
	const soon = 200 * time.Millisecond
	for _, c := range []struct {
		name     string
		follower bool
		end      func(*scene, *Holder)
		within   time.Duration
	}{
		{"by itself", false, func(*scene, *Holder) {}, 2100 * time.Millisecond},
		{"with its release", true, func(s *scene, h *Holder) { h.Release(s.t.Context()) }, soon},
		{"with the client of the leader", false, func(_ *scene, h *Holder) { h.client.Close() }, soon},
		{"with the client of a follower", true, func(_ *scene, h *Holder) { h.client.Close() }, soon},
		{"with that follower", true, func(s *scene, _ *Holder) { s.Nodes[s.follower()].Kill() }, soon},
	} {
		memnet.Run(t, c.name, func(t *testing.T) {
			s := newScene(t)
			at := s.leader
			if c.follower {
				at = s.follower()
			}
			stop := s.keepCalling(0, s.leader)
			h, position := s.begin(s.dialNode(at, 0))
			time.Sleep(50 * time.Millisecond)
			c.end(s, h)
			time.Sleep(3 * time.Second)
			if slowest := stop(); slowest < 40*time.Millisecond || slowest > c.within {
				t.Errorf("the slowest call took %v, expected 40ms to %v", slowest, c.within)
			}
			if _, err := h.Exec(t.Context(), chunkAfter(position), nil); err == nil {
				t.Error("a late chunk was applied")
			}
		})
	}
}

// The leader is killed during a hold. The waiting calls run under the next one, and the chunk fails.
func TestHoldEndsWithTheLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newScene(t)
		customer := s.Dial(client.Config{})
		h, at := s.begin(s.Dial(client.Config{}))
		called := make(chan error)
		go func() {
			_, err := customer.Call(t.Context(), "shop", "sell")
			called <- err
		}()
		time.Sleep(100 * time.Millisecond)
		s.Nodes[s.leader].Kill()
		if _, err := h.Exec(t.Context(), chunkAfter(at), nil); client.CodeOf(err) != client.CodeScript {
			t.Errorf("the chunk returned %v, expected its assertion to fail", err)
		}
		if err := <-called; err != nil {
			t.Error(err)
		}
		if sold, err := customer.Get(t.Context(), "shop", "sold"); err != nil || sold != int64(1) {
			t.Errorf("sold is %v, expected 1: %v", sold, err)
		}
	})
}

// Calls with a short timeout don't fail: the hold ends in time for them.
func TestHoldGivesWayToADeadline(t *testing.T) {
	effort.Long(t)
	for _, timeout := range []time.Duration{300 * time.Millisecond, time.Second, 3 * time.Second} {
		memnet.Run(t, timeout.String(), func(t *testing.T) {
			s := newScene(t)
			stop := s.keepCalling(timeout, 0, 1, 2)
			s.begin(s.dialNode(s.leader, 0))
			time.Sleep(3 * time.Second)
			if slowest := stop(); slowest < timeout/10 {
				t.Errorf("the slowest call took %v, so none was held", slowest)
			}
		})
	}
}

// Holders that follow each other without a pause never delay one call twice.
func TestHoldsTakeTurnsWithCalls(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newScene(t)
		stop := s.keepCalling(0, 0, 1, 2)
		var holders sync.WaitGroup
		for i := range 2 {
			h := New(s.dialNode(i, time.Minute))
			holders.Go(func() {
				for range 3 {
					at, err := h.Begin(t.Context())
					time.Sleep(1500 * time.Millisecond)
					if err == nil {
						_, err = h.Exec(t.Context(), chunkAfter(at), nil)
					}
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
		holders.Wait()
		if slowest := stop(); slowest > 1600*time.Millisecond {
			t.Errorf("the slowest call took %v, which is more than one hold", slowest)
		}
	})
}

// A large chunk passes a follower whose window is full of held calls.
func TestChunkPassesAFullWindow(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newScene(t)
		var customers []*client.Client
		for range 3 {
			customers = append(customers, s.dialNode(s.follower(), 0))
			s.sell(customers[len(customers)-1], "")
		}
		h, at := s.begin(s.dialNode(s.follower(), 0))
		var calls sync.WaitGroup
		for _, c := range customers {
			calls.Go(func() { s.sell(c, strings.Repeat("x", 600<<10)) })
		}
		time.Sleep(200 * time.Millisecond)
		if _, err := h.Exec(t.Context(), chunkAfter(at)+" --"+strings.Repeat("x", 10<<10), nil); err != nil {
			t.Error(err)
		}
		calls.Wait()
	})
}

// A lock with a ttl of ten seconds survives holds of the full length, whenever they begin.
func TestLockOutlastsHolds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newScene(t)
		c := s.dialNode(s.follower(), 0)
		cluster.DeployBuiltins(t, c, "lock")
		holder := s.dialNode(s.leader, 0)
		err := c.Hold(t.Context(), "lock", "report", client.HoldOptions{TTL: 10 * time.Second}, func(ctx context.Context, _ int64) error {
			for range 10 {
				s.begin(holder)
				time.Sleep(2 * time.Second)
			}
			return context.Cause(ctx)
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// A hold requires the deploy permission, and the node logs who has asked for it.
func TestHoldIsAudited(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newScene(t)
		admin := s.Dial(client.Config{})
		for right, want := range map[string]client.Code{"call": client.CodeDenied, "deploy": client.CodeOK} {
			secret, err := admin.AddUser(t.Context(), "may_"+right, right)
			if err != nil {
				t.Fatal(err)
			}
			h := New(s.Dial(client.Config{User: "may_" + right, Secret: secret}))
			if _, err := h.Begin(t.Context()); client.CodeOf(err) != want {
				t.Errorf("with the permission %s: got %v, expected %v", right, err, want)
			}
			h.Release(t.Context())
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if n := strings.Count(s.log.String(), "what=hold user=may_deploy"); n != 1 {
			t.Errorf("the hold has %d lines in the log, expected 1:\n%s", n, s.log.String())
		}
	})
}
