package main

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// mayBreak reports whether m can safely be lost permanently: a majority of voters would
// remain, and no other member may have lost data (see world.atRisk).
func (w *world) mayBreak(m *member) bool {
	l := w.leader()
	damaged := m.broken || m.flipped
	if w.atRisk != nil || l == nil || len(w.members) < 2 || damaged {
		return false
	}
	now, committed := l.Configuration(), w.history.config()
	if now.Joint() || now.String() != committed.String() {
		return false
	}
	c, in := now.Member(m.id)
	return !in || c.Role != raft.Voter || len(now.Voters()) >= 3
}

// damage corrupts a random member's storage by flipping a bit or losing the whole disk.
func (w *world) damage() {
	m := w.anyMember()
	if !w.mayBreak(m) {
		return
	}
	switch w.rng.IntN(5) {
	case 0:
		w.stats.LostDisks++
		m.breaks("its disk is lost")
	case 1:
		m.flipSnapshot()
	default:
		m.kill()
		m.flipBit()
	}
}

// flipSnapshot flips a bit in the newest snapshot, which the member may be sending to a
// peer. The peer must detect the corruption, and so must the member at its next start.
func (m *member) flipSnapshot() {
	w := m.w
	names, err := m.disk.List(virtual.DataDir)
	if err != nil {
		return
	}
	names = slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, ".snap") })
	if len(names) == 0 {
		return
	}
	path := virtual.DataDir + "/" + names[len(names)-1]
	m.flip(path)
	m.flipped, w.atRisk = true, m
	w.After(w.between(time.Second/2, 3*time.Second), m.kill)
}

// flip flips a random bit of a file and returns its offset, or -1 if the file is empty or
// missing.
func (m *member) flip(path string) int64 {
	b, err := m.disk.ReadFile(path)
	if err != nil || len(b) == 0 {
		return -1
	}
	return m.flipWithin(path, 0, int64(len(b)))
}

func (m *member) flipWithin(path string, from, to int64) int64 {
	bit := from*8 + m.w.rng.Int64N((to-from)*8)
	if err := m.disk.FlipBit(path, bit); err != nil {
		m.w.fail(simulatorItself, "%v", err)
	}
	m.w.stats.Flips++
	m.w.log("%v: bit %d of %s flips", m, bit, path)
	return bit
}

// flipBit flips a bit on the disk of a stopped member. It checks that loading the disk
// either detects the corruption or recovers the same data. It favours the last record,
// because mistaking corruption there for a torn write would silently discard an
// acknowledged entry.
func (m *member) flipBit() {
	w := m.w
	names, err := m.disk.List(virtual.DataDir)
	if m.up || err != nil || len(names) == 0 {
		return
	}
	was, err := m.look()
	if err != nil {
		return // the directory is already unusable, after an interrupted first start
	}
	file, from, to := m.lastRecord()
	last := file != "" && w.chance(0.3)
	path, bit := virtual.DataDir+"/"+file, int64(-1)
	if last {
		bit = m.flipWithin(path, from, to)
	} else {
		path = virtual.DataDir + "/" + names[w.rng.IntN(len(names))]
		bit = m.flip(path)
	}
	if bit < 0 {
		return
	}
	last = last || (path == virtual.DataDir+"/"+file && bit/8 >= from && bit/8 < to)
	now, err := m.look()
	switch {
	case errors.Is(err, persist.ErrDamage), errors.Is(err, persist.ErrFormat), errors.Is(err, persist.ErrIdentity):
		m.flipped, w.atRisk = true, m
		if last {
			w.stats.LastHits++
		}
	case err != nil:
		w.fail(diskTruth, "%v: a flipped bit is met with: %v", m, err)
	case sameLog(was, now):
		w.stats.Harmless++
	case now.Torn != nil && prefixOf(now, was):
		w.fail(diskTruth, "%v: bit %d of %s is flipped, and what was stored is cut like an unfinished write: %v", m, bit, path, now.Torn)
	default:
		w.fail(diskTruth, "%v: bit %d of %s is flipped, and the log is another one: it had %d entries, has %d, term %d was %d", m, bit, path,
			len(was.Entries), len(now.Entries), now.HardState.Term, was.HardState.Term)
	}
}

// lastRecord returns the location of the log's last complete record. It returns an empty
// file name if that record is the first in its segment.
func (m *member) lastRecord() (file string, from, to int64) {
	c, err := persist.Inspect(virtual.DataDir, persist.InspectOptions{FS: m.disk.Clone()})
	if err != nil {
		return "", 0, 0
	}
	const firstRecord = 64 // offset of a segment's first record; see docs/internals/FORMATS.md
	err = c.Records(func(r *persist.Record) error {
		file = r.Segment
		from = r.Offset
		to = r.Offset + r.Bytes
		return nil
	})
	if err != nil || from <= firstRecord {
		return "", 0, 0
	}
	return file, from, to
}

// look loads a copy of the member's data directory.
func (m *member) look() (*persist.Recovered, error) {
	dir, err := persist.Open(virtual.DataDir, persist.Options{FS: m.disk.Clone(), Sync: true, SegmentBytes: m.w.profile.Segment})
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return dir.Load()
}

func logEnd(r *persist.Recovered) raft.Index {
	if n := len(r.Entries); n > 0 {
		return r.Entries[n-1].Index
	}
	if r.Snapshot != nil {
		return r.Snapshot.Index
	}
	return 0
}

// sameLog reports whether a and b hold the same log. They may start from different
// snapshots, because Load skips a corrupt snapshot.
func sameLog(a, b *persist.Recovered) bool {
	return a.HardState.Term == b.HardState.Term && a.HardState.Vote == b.HardState.Vote && logEnd(a) == logEnd(b) && prefixOf(b, a)
}

// prefixOf reports whether every entry of a is in b or covered by b's snapshot.
func prefixOf(a, b *persist.Recovered) bool {
	for _, e := range a.Entries {
		if b.Snapshot != nil && e.Index <= b.Snapshot.Index {
			continue
		}
		if !slices.ContainsFunc(b.Entries, func(x raft.Entry) bool {
			return x.Index == e.Index && x.Term == e.Term && x.Span == e.Span && string(x.Data) == string(e.Data)
		}) {
			return false
		}
	}
	return true
}

// fillDisk temporarily leaves a random disk almost full.
func (w *world) fillDisk() {
	m := w.anyMember()
	space := w.rng.Int64N(6000)
	w.stats.Full++
	w.log("%v's disk has space for %d bytes", m, space)
	m.disk.SetSpace(space)
	w.After(w.between(100*time.Millisecond, 3*time.Second), func() {
		w.log("%v's disk has space again", m)
		m.disk.SetSpace(-1)
	})
}

// maybeCutTransfer may interrupt a snapshot transfer by cutting the link or crashing the
// receiver.
func (m *member) maybeCutTransfer(id raft.ID, c *raft.SnapshotChunk) {
	w := m.w
	to := w.machines[id]
	if c.Offset == 0 || c.Length == 0 || !w.chance(w.profile.CutSnapshots/float64(w.calm)) {
		return
	}
	w.stats.CutTransfers++
	w.log("%v's transfer of the snapshot at %d to %v is cut at %d of %d bytes", m, c.Meta.Index, to, c.Offset, c.Meta.Bytes)
	switch w.rng.IntN(4) {
	case 0:
		to.powerFailure("while it received a snapshot")
	case 1:
		to.kill()
	default:
		w.net.cutLink(m, to, w.rng.IntN(2) == 0)
		w.After(w.between(20*time.Millisecond, 2*time.Second), w.net.heal)
	}
}
