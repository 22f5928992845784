package replica

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// callsUntilSnapshot applies calls, each of which takes the given time, until the replica starts a
// snapshot. It returns the number of calls.
func (d *snapshotLeader) callsUntilSnapshot(perCall time.Duration) int {
	d.t.Helper()
	for n := 1; n < 1000; n++ {
		d.r.Done(Done{Applied: d.r.Applied(), ApplyNs: int64(perCall)})
		d.call()
		if slices.ContainsFunc(d.works, func(w Work) bool { return w.Kind == WorkSnapshot }) {
			return n
		}
	}
	d.t.Fatal("no snapshot")
	return 0
}

func TestSnapshotsFollowTheirCost(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name           string
		byCost         bool
		snapshot, call time.Duration
		want           int
	}{
		{"small state", true, ms, ms, 20},
		{"large state: ten times the snapshot", true, 50 * ms, 10 * ms, 50},
		{"larger: the restart is bounded", true, 1000 * ms, 100 * ms, 60},
		{"huge: twice the snapshot", true, 10_000 * ms, 500 * ms, 40},
		{"expensive calls", true, ms, 1000 * ms, 6},
		{"explicit entries, large state", false, 1000 * ms, ms, 20},
		{"explicit entries, expensive calls", false, ms, 1000 * ms, 20},
	} {
		d := newSnapshotLeader(t, Config{SnapshotEntries: 20})
		d.r.cfg.SnapshotByCost = c.byCost
		d.r.SnapshotTook(int64(c.snapshot))
		for range 2 {
			if got := d.callsUntilSnapshot(c.call); got != c.want {
				t.Errorf("%s: a snapshot after %d calls, want %d", c.name, got, c.want)
			}
			d.finishSnapshot(nil)
		}
	}
}

// This test simulates constant load on a state so large (about 10 million records) that a snapshot
// takes 15 s to write. The worst time for a restart is just before a snapshot is complete. Even
// then, replaying the log must take at most three times as long as writing a snapshot.
func TestReplayOfAHugeStateIsBounded(t *testing.T) {
	const snapshotTime, callTime = 15 * time.Second, 500 * time.Millisecond
	d := newSnapshotLeader(t, Config{SnapshotEntries: 100_000})
	d.r.cfg.SnapshotByCost = true
	var replayTime time.Duration
	// Each round applies calls until a snapshot has been started and written. In the first round,
	// as after a restart, the replica does not yet know how long a snapshot takes.
	for round := range 4 {
		replayTime += time.Duration(d.callsUntilSnapshot(callTime)) * callTime
		meta := d.works[len(d.works)-1].Meta
		for range snapshotTime / callTime {
			d.r.Done(Done{Applied: d.r.Applied(), ApplyNs: int64(callTime)})
			d.call()
		}
		d.wantSnapshots("while one is being written", 1)
		if replayTime += snapshotTime; replayTime > 3*snapshotTime {
			t.Errorf("round %d: %v to replay, more than three times the %v of a snapshot", round, replayTime, snapshotTime)
		}
		d.r.SnapshotTook(int64(snapshotTime))
		d.r.SnapshotWritten(meta, nil)
		d.works, replayTime = nil, snapshotTime
	}
}

func TestFailedSnapshotSavesNoReplay(t *testing.T) {
	d := newSnapshotLeader(t, Config{SnapshotEntries: 20})
	d.r.cfg.SnapshotByCost = true
	d.callsUntilSnapshot(time.Second)
	d.finishSnapshot(errors.New("no space"))
	d.r.snapshotBackoff = 0
	if got := d.callsUntilSnapshot(0); got != 1 {
		t.Errorf("the retry came after %d more calls", got)
	}
}
