package node

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// A node must take a snapshot after a single log entry that was slow to apply, so that it does not
// have to replay that entry after a restart.
func TestSnapshotAfterExpensiveEntry(t *testing.T) {
	effort.Long(t)
	t.Parallel()
	var slow atomic.Bool
	snapshots := make(chan struct{}, 1)
	n := startNode(t, Config{Name: "n1", Single: true, onWork: func(w *replica.Work) {
		switch {
		case w.Kind == replica.WorkApply && slow.Swap(false):
			time.Sleep(6 * time.Second)
		case w.Kind == replica.WorkSnapshot && len(snapshots) == 0:
			snapshots <- struct{}{}
		}
	}})
	t.Cleanup(n.Kill)
	await(t, n)
	cl := dial(t, n)
	defer cl.Close()
	slow.Store(true)
	mustSucceed(t, cl.SetSetting(context.Background(), "events", 1))
	select {
	case <-snapshots:
	case <-time.After(patience):
		t.Error("no snapshot")
	}
}
