package node

import (
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/server/replica"
)

// At startup, a node pauses the garbage collector only while it loads a snapshot. The collector
// must be running again before the node replays its log.
func TestCollectorIsPausedOnlyForTheRestore(t *testing.T) {
	t.Parallel()
	var pauses, resumes atomic.Int32
	cfg := Config{Name: "n1", Data: t.TempDir(), Single: true,
		PauseCollector: func() func() {
			pauses.Add(1)
			return func() { resumes.Add(1) }
		},
		onWork: func(*replica.Work) {
			if pauses.Load() != resumes.Load() {
				t.Error("the applier runs while the collector is paused")
			}
		},
	}
	for restarts := range int32(2) {
		n := startNode(t, cfg)
		t.Cleanup(n.Kill)
		await(t, n)
		if p, r := pauses.Load(), resumes.Load(); p != restarts || r != restarts {
			t.Errorf("%d pauses and %d resumes after %d restarts", p, r, restarts)
		}
		cl := dial(t, n)
		_, err := cl.Snapshot(t.Context())
		mustSucceed(t, err)
		cl.Close()
		n.Kill()
	}
}
