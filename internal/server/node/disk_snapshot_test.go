package node

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
)

// A requested snapshot includes every acknowledged call, even on a follower that has not yet
// learned of the commit. A node that has lost its quorum still takes one.
func TestSnapshotIncludesAcknowledgedCalls(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		nodes, _ := startThree(t, func(int, *Config) {})
		var clients []*client.Client
		for _, n := range nodes {
			await(t, n)
			cl := dial(t, n)
			defer cl.Close()
			clients = append(clients, cl)
		}
		deploy(t, clients[0])
		var acknowledged uint64
		for round := range 90 {
			caller, taker := clients[round%3], clients[round/3%3]
			res, err := caller.Exec(t.Context(), wire.OpPropose, client.Linearizable, command.AppendCall(nil, 0, 0, "counter", "inc", codec.AppendArrayLen(nil, 0)))
			mustSucceed(t, err)
			acknowledged = res.Index
			if index, err := taker.Snapshot(t.Context()); err != nil || index < acknowledged {
				t.Fatalf("snapshot at index %d after a call at %d: %v", index, acknowledged, err)
			}
		}

		nodes[0].Kill()
		nodes[1].Kill()
		if index, err := clients[2].Snapshot(t.Context()); err != nil || index < acknowledged {
			t.Fatalf("snapshot without a quorum at index %d: %v", index, err)
		}
	})
}

// largeSnapshotFS takes the given times to create and to open the file of a snapshot.
type largeSnapshotFS struct {
	persist.FS
	create, open time.Duration
}

func (f largeSnapshotFS) Create(path string) (persist.File, error) {
	if strings.HasPrefix(filepath.Base(path), "snapshot-") {
		time.Sleep(f.create)
	}
	return f.FS.Create(path)
}

func (f largeSnapshotFS) Open(path string) (persist.File, error) {
	if strings.HasSuffix(path, ".snap") {
		time.Sleep(f.open)
	}
	return f.FS.Open(path)
}

// Without a timeout, a client waits for a slow snapshot, but not for a leader or a frozen node.
func TestSlowSnapshot(t *testing.T) {
	const writing = 25 * time.Second
	for name, c := range map[string]struct {
		timeout, deadline time.Duration
		alone, frozen     bool
		pause             time.Duration
		want              client.Code
		within            time.Duration
	}{
		"no timeout":    {deadline: time.Hour, within: writing},
		"a timeout":     {timeout: client.DefaultTimeout, deadline: time.Hour, want: client.CodeTimeout, within: client.DefaultTimeout},
		"a deadline":    {deadline: 15 * time.Second, want: client.CodeTimeout, within: 15 * time.Second},
		"no leader":     {deadline: time.Hour, alone: true, within: client.DefaultTimeout/2 + writing},
		"a paused node": {deadline: time.Hour, pause: 7 * time.Second, within: writing},
		"a frozen node": {deadline: time.Hour, frozen: true, want: client.CodeTimeout, within: client.DefaultTimeout},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			nodes, addrs := startThree(t, func(_ int, cfg *Config) { cfg.FS = largeSnapshotFS{FS: persist.OSFS(), create: writing} })
			cl, err := client.Dial(t.Context(), client.Config{Addrs: addrs[:1], Timeout: c.timeout, Dial: memnet.Dialer(t)})
			mustSucceed(t, err)
			defer cl.Close()
			if c.alone {
				nodes[1].Kill()
				nodes[2].Kill()
			}
			host := nodes[0].cfg.Network.(*memnet.Host)
			if c.pause > 0 {
				time.AfterFunc(1200*time.Millisecond, host.Freeze)
				time.AfterFunc(1200*time.Millisecond+c.pause, host.Thaw)
			}
			if c.frozen {
				host.Freeze()
				defer host.Thaw()
			}
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			began := time.Now()
			_, err = cl.Snapshot(ctx)
			if took := time.Since(began); client.CodeOf(err) != c.want || took > c.within+2*time.Second {
				t.Errorf("got %v after %v, want the code %v within %v", err, took, c.want, c.within)
			}
		})
	}
}

// A node says why its start takes long. A quick start is not worth a line.
func TestSlowStartIsLogged(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var log logLines
		cfg := Config{Name: "n1", Single: true, Data: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&log, nil))}
		n := startNode(t, cfg)
		await(t, n)
		for _, large := range []bool{false, true} {
			cl := dial(t, n)
			deployNamed(t, cl, "store.lua", store)
			if large {
				fillRandomly(t, cl, slowLoadBytes)
				cfg.FS = largeSnapshotFS{FS: persist.OSFS(), open: slowReadAfter + time.Second}
			}
			_, err := cl.Snapshot(t.Context())
			mustSucceed(t, err)
			if s, err := cl.Status(t.Context()); err != nil || (s.Nodes[0].SnapshotBytes >= slowLoadBytes) != large {
				t.Errorf("with a large snapshot: %v; got the status %+v, %v", large, s, err)
			}
			cl.Close()
			stop(t, n)
			n = startNode(t, cfg)
			await(t, n)
			for _, line := range []string{"reading the data directory", "loading the snapshot"} {
				if got := strings.Contains(log.String(), line); got != large {
					t.Errorf("%q was logged: %v, want %v", line, got, large)
				}
			}
		}
	})
}

// A snapshot retains what a call deletes, but in the quota that the deletion frees. So the next entry
// must not wait for the snapshot, even if the applier gets both at once.
func TestDeletionAwaitsNoSnapshot(t *testing.T) {
	const writing = 8 * time.Second
	memnet.Test(t, func(t *testing.T) {
		var stall atomic.Bool
		cfg := Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: 64 << 20, FS: largeSnapshotFS{FS: persist.OSFS(), create: writing}}
		cfg.onWork = func(w *replica.Work) {
			if w.Kind == replica.WorkSnapshot && stall.Load() {
				time.Sleep(time.Second)
			}
		}
		n := startNode(t, cfg)
		awaitQuota(t, n)
		cl := dial(t, n)
		deployNamed(t, cl, "store.lua", store+`function Store.replicated:grow(k) self.data[k] = ("x"):rep(200000) end
function Store.replicated:clear() self.data = {} end`)
		for key := range 60 {
			_, err := cl.Call(t.Context(), "store", "grow", key)
			mustSucceed(t, err)
		}
		stall.Store(true)
		go cl.Snapshot(t.Context())
		time.Sleep(100 * time.Millisecond)
		go cl.Call(t.Context(), "store", "clear")
		time.Sleep(100 * time.Millisecond)
		began := time.Now()
		_, err := cl.Call(t.Context(), "store", "grow", 1)
		if took := time.Since(began); err != nil || took > writing/2 {
			t.Errorf("the call after the deletion ends with %v after %v", err, took)
		}
	})
}
