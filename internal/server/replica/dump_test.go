package replica

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// dumper is a leader for tests of when snapshots ("dumps") are taken. It starts out having just
// taken a snapshot, with no newer entries in its log.
type dumper struct {
	*testReplica
	calls uint64
}

func newDumper(t *testing.T, when Config) *dumper {
	d := &dumper{testReplica: newTestReplica(t, 3)}
	d.becomeLeader()
	d.r.cfg.SnapshotEntries = 1
	d.markApplied()
	d.wantDumps("at the first entries", 1)
	d.finishSnapshot(nil)
	d.r.cfg.SnapshotEntries, d.r.cfg.SnapshotBytes, d.r.cfg.SnapshotIntervalMs = when.SnapshotEntries, when.SnapshotBytes, when.SnapshotIntervalMs
	return d
}

// call commits and applies one call.
func (d *dumper) call() {
	d.calls++
	d.testReplica.call(d.calls)
	d.processOutput()
	d.ackAll(2)
	d.markApplied()
}

func (d *dumper) markApplied() {
	d.r.Done(Done{Applied: Applied{Index: d.r.Status().Commit}})
	d.processOutput()
}

// finishSnapshot completes the snapshot in progress.
func (d *dumper) finishSnapshot(err error) {
	d.r.Dumped(d.works[len(d.works)-1].Meta, err)
	d.works = nil
	d.processOutput()
}

// wantDumps checks how many snapshots the replica has started since the last call to
// finishSnapshot. The first parameter describes the situation in the failure message.
func (d *dumper) wantDumps(when string, want int) {
	d.t.Helper()
	n := 0
	for _, w := range d.works {
		if w.Kind == WorkDump {
			n++
		}
	}
	if n != want {
		d.t.Fatalf("%s: %d dumps, want %d", when, n, want)
	}
}

func TestDumpAfterEntries(t *testing.T) {
	d := newDumper(t, Config{SnapshotEntries: 3})
	d.call()
	d.call()
	d.wantDumps("after two calls", 0)
	d.call()
	d.wantDumps("after three calls", 1)
	for range 4 {
		d.call()
	}
	d.wantDumps("while one is under way", 1)
	d.finishSnapshot(nil)
	d.call()
	d.wantDumps("after five calls beyond the dump", 1)
}

func TestDumpAfterBytes(t *testing.T) {
	d := newDumper(t, Config{})
	d.r.cfg.SnapshotBytes = d.r.raft.LogBytes() + 1
	d.tickN(1)
	d.wantDumps("one byte short", 0)
	d.call()
	d.wantDumps("after a call", 1)
}

// With a snapshot interval, a changed state is snapshotted periodically, and an unchanged one is not.
func TestDumpAfterTime(t *testing.T) {
	const ticks = 20
	d := newDumper(t, Config{SnapshotIntervalMs: ticks * TickMs})
	d.call()
	d.tickN(ticks - 1)
	d.wantDumps("before the time", 0)
	d.tickN(1)
	d.wantDumps("at the time", 1)
	d.finishSnapshot(nil)
	d.tickN(5 * ticks)
	d.wantDumps("with nothing new", 0)
}

// A failed snapshot, for example on a full disk, is not retried immediately.
func TestDumpFails(t *testing.T) {
	d := newDumper(t, Config{SnapshotEntries: 1})
	d.call()
	d.wantDumps("after a call", 1)
	d.finishSnapshot(errors.New("no space"))
	d.call()
	d.tickN(dumpWaitMinMs/TickMs - 1)
	d.wantDumps("before the pause is over", 0)
	d.tickN(1)
	d.wantDumps("after the pause", 1)
}

// A lagging follower is installing a snapshot while the leader takes several newer ones. The
// follower must then catch up from the leader's log, without needing a second snapshot.
func TestCatchUpWhileDumping(t *testing.T) {
	c := newTrio(t, 3, 0)
	c.every, c.keeps = 5, 1<<20
	for _, m := range c.members {
		m.start(raft.Configuration{})
	}
	c.members[0].campaign()
	calls := func(n int) {
		before := c.member(1).r.Snapshot().Index
		for range n {
			c.inc(1)
		}
		if c.member(1).r.Snapshot().Index < before+10 {
			t.Fatalf("after snapshot %d the next one is %d", before, c.member(1).r.Snapshot().Index)
		}
	}
	m := c.member(3)
	m.down = true
	// Wait until the leader stops retaining log entries for the member that is down.
	c.tickN(31)
	calls(20)
	m.down, m.hold = false, true
	c.tickUntil("a snapshot", func() bool { return len(m.works) > 0 && m.works[0].Kind == WorkInstall })
	calls(40) // these calls take longer than an election timeout
	m.hold = false
	c.settle()
	// Block installations again, so that the test fails if the follower needs a second snapshot.
	m.hold = true
	c.tickN(2)
	c.wantEqual()
}
