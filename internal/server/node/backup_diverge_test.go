package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/server/service"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

const notesScript = `local Notes = object "notes"
function Notes:init() self.list = {} end
function Notes.replicated:add(text) print(text) table.insert(self.list, text) end
`

// The leader's state diverges, and it uploads a piece with its wrong digest before it notices. No call
// follows, so a restore would refuse the newest state. The next leader takes a backup at once, long before one is due.
func TestRestoreAfterTheUploaderHasDiverged(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var armed [3]atomic.Bool
		nodes := cluster.Start(t, 3, func(i int, cfg *node.Config) {
			cfg.UploadsLog = true
			cfg.MisreadEntries(&armed[i], "right", "wrong")
		})
		nodes.AwaitHealthy()
		c := nodes.Dial(client.Config{})
		cluster.Deploy(t, c, "notes.lua", notesScript)
		store := backuptest.NewMemory()
		ctx, cancel := context.WithCancel(t.Context())
		var schedules sync.WaitGroup
		defer schedules.Wait()
		defer cancel()
		for _, n := range nodes.Nodes {
			cfg := backup.Config{Store: store, Every: 24 * time.Hour, Keep: backup.Keep{Newest: 24}, Delay: backup.DefaultDelay, Log: slog.New(slog.DiscardHandler)}
			schedules.Go(func() { service.RunBackups(ctx, n, cfg) })
		}
		add := func(text string) {
			if _, err := c.Call(ctx, "notes", "add", text); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		add("before")

		leader := nodes.Leader()
		armed[leader].Store(true)
		add("right")
		status := nodes.AwaitHealthy()
		if status.Nodes[leader].Divergence == nil {
			t.Fatal("the leader has not diverged")
		}

		listing, err := backuptest.List(ctx, store)
		if err != nil {
			t.Fatal(err)
		}
		archive := listing.Only()
		past := history.OpenArchive(archive)
		restored, err := past.At(ctx, archive.End())
		if err != nil {
			t.Fatal(err)
		}
		if verified, err := past.Confirm(ctx, archive.End(), restored.Digest()); !verified || past.Inexact || err != nil {
			t.Errorf("a restore would refuse the newest state: %v, %v", past.Doubts, err)
		}
		if got, want := fmt.Sprintf("%x", [16]byte(restored.Digest())), status.Nodes[0].Digest; got != want {
			t.Errorf("the restored state has the digest %s, and the cluster %s", got, want)
		}
	})
}
