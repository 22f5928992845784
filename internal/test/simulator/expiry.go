package main

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// expiryPeriods is the time within which an idle member replaces all its files. A segment ends
// within two periods, and is retired once both snapshots cover it. That leaves room for a follower
// that must request its entries, and for a log clock that runs slow.
const expiryPeriods = 6

// drawExpiry gives a third of the worlds a history with an age. The members keep no history, so
// they delete at once what they retire.
func (p *profile) drawExpiry(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0x657870697279))
	if r.IntN(3) != 0 {
		return
	}
	// A follower whose clock is ahead requests four entries per period. The members can only be seen
	// to agree if each commits before the next.
	p.PeriodMs = pick[int64](r, 3000, 4000, 5000)
	p.OddOnly = r.IntN(3) == 0
	p.PeriodMs = max(p.PeriodMs, 16*p.RoundTrip.Milliseconds())
	// Dozens of reordered chunks take so long that only a cluster without any entries keeps its
	// snapshot until they have arrived.
	p.Raft.SnapshotChunkBytes = max(p.Raft.SnapshotChunkBytes, 700)
}

func (m *member) periodMs() int64 {
	if p := &m.w.profile; !p.OddOnly || m.id%2 == 1 {
		return p.PeriodMs
	}
	return 0
}

// oldFilesExpire lets the cluster idle, and checks that no member with an age still has a file from
// before that time.
func (w *world) oldFilesExpire() {
	if w.profile.PeriodMs == 0 || w.profile.Memory {
		return
	}
	w.converge()
	last := w.history.top()
	w.runUntil(w.Now + expiryPeriods*time.Duration(w.profile.PeriodMs)*time.Millisecond)
	for _, m := range w.members {
		if m.periodMs() > 0 {
			m.checkNoFileUpTo(last)
			w.stats.ExpiredDisks++
		}
	}
}

// checkNoFileUpTo checks that the member's disk has no entry or snapshot up to an index, and no
// partial snapshot.
func (m *member) checkNoFileUpTo(last raft.Index) {
	w := m.w
	p, err := persist.OpenPast(virtual.DataDir, m.disk.MemFS)
	if err != nil {
		w.fail(oldFilesGo, "%v: %v", m, err)
	}
	if start := p.Starts()[0]; start < last {
		w.fail(oldFilesGo, "the log of %v still starts after index %d, and not after %d", m, start, last)
	}
	if len(p.Snapshots) == 0 || p.Snapshots[0].Index <= last {
		w.fail(oldFilesGo, "%v has the snapshots %+v, which should all be later than index %d", m, p.Snapshots, last)
	}
	names, err := m.disk.MemFS.List(virtual.DataDir)
	if err != nil {
		w.fail(oldFilesGo, "%v: %v", m, err)
	}
	for _, name := range names {
		if strings.HasPrefix(name, "snapshot-") && !strings.HasSuffix(name, ".snap") {
			w.fail(oldFilesGo, "%v still has the partial snapshot %s", m, name)
		}
	}
}
