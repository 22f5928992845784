package replica

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/wire"
)

// The leader's snapshot is corrupt on its disk, and a follower needs it. No call arrives that would
// cause another snapshot, so the leader must replace that one.
func TestCorruptSnapshotIsRewritten(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	leader, follower := c.member(1), c.member(3)
	follower.down = true
	for range 2 * ElectionTicks {
		c.inc(1)
	}
	c.request(1, wire.Request{Op: wire.OpSnapshot})
	c.tickN(1)
	names, _ := leader.fs.List("data")
	for _, name := range names {
		if strings.HasSuffix(name, ".snap") {
			leader.fs.FlipBit("data/"+name, 8*int64(leader.r.Snapshot().Bytes/2))
		}
	}

	follower.down = false
	c.tickUntil("the follower to catch up", func() bool { return follower.r.Applied() == leader.r.Applied() })
	if notes := strings.Join(follower.notes, "\n"); !strings.Contains(notes, "not installed") {
		t.Errorf("the follower never met the corrupt snapshot: %q", notes)
	}
}
