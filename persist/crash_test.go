package persist

import (
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/raft"
)

// model records the expected state of the log after each call to Dir.Append. Recovery after a crash
// must return one of those states.
type model struct {
	states        []modelState
	oldestAllowed int // recovery must return one of states[oldestAllowed:]
	snapshotIndex raft.Index
}

type modelState struct {
	term      raft.Term // the current term, as saved in raft.HardState
	vote      raft.ID
	baseIndex raft.Index
	baseTerm  raft.Term // the term of the entry at baseIndex, just before entries[0]
	entries   []raft.Entry
}

func (s modelState) end() raft.Index {
	if n := len(s.entries); n > 0 {
		return s.entries[n-1].Index
	}
	return s.baseIndex
}

func (s modelState) lastTerm() raft.Term {
	if n := len(s.entries); n > 0 {
		return s.entries[n-1].Term
	}
	return max(s.baseTerm, 1)
}

// entriesAfter returns the log entries that follow the given snapshot. It returns no entries if the
// log does not contain the snapshot's last entry, because §7 of the Raft paper says to discard such
// a log.
func (s modelState) entriesAfter(m *raft.SnapshotMeta) []raft.Entry {
	if m == nil {
		return s.entries
	}
	if s.baseIndex == m.Index {
		return s.entries
	}
	for i, e := range s.entries {
		if e.Index == m.Index && e.Term == m.Term {
			return s.entries[i+1:]
		}
	}
	return nil
}

func (m *model) current() modelState { return m.states[len(m.states)-1] }

// crashRun is one run of a randomized crash test. It repeatedly performs random operations on a
// data directory, simulates a crash, and checks what is recovered.
type crashRun struct {
	t     *testing.T
	r     *rand.Rand
	fs    *MemFS
	opt   Options
	model model
	// highestTerm is the highest term that any entry or snapshot has used so far.
	highestTerm raft.Term
	// minNextTerm is the lowest term allowed for the next entry. It is raised when a truncation or
	// a crash removes entries, because Raft never writes two different entries with the same index
	// and term.
	minNextTerm raft.Term
	coverage    map[string]int
	where       string // names the run in a failure
}

// TestCrash runs random operations with power failures and full disks. Recovery must find
// everything that was acknowledged, and nothing that was never written (scenarios 49, 53, 54, 55
// and 76 in raft/testdata/README.md).
func TestCrash(t *testing.T) {
	coverage := map[string]int{}
	for seed := range effort.EachSeed[int64](t, 60, 400, 2000) {
		run(t, seed, coverage)
	}
	t.Log(coverage)
	if effort.SeedsChosen() {
		return
	}
	// Check the test's coverage: each of these situations must have occurred for at least one seed.
	for _, k := range []string{"torn", "in load", "killed", "reset by load", "kept unsynced", "lost unsynced", "compacted", "dropped segments",
		"no space", "no space for a snapshot"} {
		if coverage[k] == 0 {
			t.Errorf("never seen: %s", k)
		}
	}
}

func run(t *testing.T, seed int64, seen map[string]int) {
	c := &crashRun{t: t, highestTerm: 1, r: rand.New(rand.NewSource(seed)), fs: NewMemFS(), coverage: seen,
		where: fmt.Sprint("seed ", seed)}
	c.opt = Options{FS: c.fs, SegmentBytes: 4096, Sync: seed%4 != 0}
	if seed%3 == 0 {
		c.opt.History = History{Bytes: 100_000}
	}
	c.model = model{states: []modelState{{}}}
	for cycle := 0; cycle < 8 && !t.Failed(); cycle++ {
		limit := 1 + c.r.Intn(1+c.r.Intn(300))
		c.fs.SetFault(func(n int, _ Op, _ string) (int, error) {
			if n >= limit {
				return c.r.Intn(200), syscall.EIO
			}
			return 0, nil
		})
		c.runOperations()
		c.fs.SetSpace(-1)
		if c.r.Intn(4) == 0 {
			c.fs.Kill()
			c.coverage["killed"]++
		} else {
			c.fs.Crash(c.r.Int63())
			if !c.opt.Sync {
				c.model.oldestAllowed = 0
			}
		}
		if c.r.Intn(3) > 0 {
			c.recover()
		}
	}
}

func (c *crashRun) fail(format string, args ...any) {
	c.t.Helper()
	c.t.Errorf("%s: %s", c.where, fmt.Sprintf(format, args...))
}

// recover reopens the data directory after a crash, without injecting faults, and checks the
// recovered state against the model.
func (c *crashRun) recover() *Dir {
	d, rec, err := openLoad(c.opt)
	if err != nil {
		c.fail("load: %v", err)
		return nil
	}
	c.check(rec)
	must(c.t, d.Close())
	return d
}

// check verifies that the recovered state is one of those that the model allows. It then updates
// the model to continue from that state.
func (c *crashRun) check(recovered *Recovered) {
	var snapshotIndex raft.Index
	if recovered.Snapshot != nil {
		snapshotIndex = recovered.Snapshot.Index
	}
	if snapshotIndex < c.model.snapshotIndex {
		c.fail("snapshot at %d is gone, have %d", c.model.snapshotIndex, snapshotIndex)
		return
	}
	c.model.snapshotIndex = snapshotIndex
	c.minNextTerm = c.newTerm()
	if recovered.Torn != nil {
		c.coverage["torn"]++
	}
	for _, n := range recovered.Notes {
		switch {
		case len(n) > 7 && n[:7] == "the log":
			c.coverage["reset by load"]++
		case len(n) > 10 && n[:10] == "removed 00" && c.opt.Sync == false:
			c.coverage["dropped segments"]++
		}
	}
	for i := len(c.model.states) - 1; i >= c.model.oldestAllowed; i-- {
		s := c.model.states[i]
		if s.term != recovered.HardState.Term || s.vote != recovered.HardState.Vote || !sameEntries(s.entriesAfter(recovered.Snapshot), recovered.Entries) {
			continue
		}
		if i > c.model.oldestAllowed {
			c.coverage["kept unsynced"]++
		}
		if i < len(c.model.states)-1 {
			c.coverage["lost unsynced"]++
		}
		n := modelState{term: s.term, vote: s.vote, baseIndex: snapshotIndex, entries: recovered.Entries}
		if recovered.Snapshot != nil {
			n.baseTerm = recovered.Snapshot.Term
		}
		c.model.states = append(c.model.states[:i+1:i+1], n)
		// Forget the older states only if Options.Sync is set. Otherwise the recovered state may
		// not be on disk yet, so an older one can reappear after the next crash.
		if c.opt.Sync {
			c.model.states = []modelState{n}
		}
		c.model.oldestAllowed = len(c.model.states) - 1
		return
	}
	c.fail("recovered term %d vote %d snapshot %d torn %v: %s\nlast state: %+v: %s\nacked: %s", recovered.HardState.Term, recovered.HardState.Vote, snapshotIndex, recovered.Torn,
		formatEntries(recovered.Entries), c.model.current().term, formatEntries(c.model.current().entries), formatEntries(c.model.states[c.model.oldestAllowed].entries))
}

// runOperations opens the directory and runs up to 150 random operations on it. It stops early when
// the injected I/O error occurs.
func (c *crashRun) runOperations() {
	d, rec, err := openLoad(c.opt)
	if err != nil {
		if !errors.Is(err, syscall.EIO) {
			c.fail("load: %v", err)
		}
		c.coverage["in load"]++
		return
	}
	c.check(rec)
	for range 150 {
		if err := c.step(d); err != nil {
			if !errors.Is(err, syscall.EIO) {
				c.fail("step: %v", err)
			}
			break
		}
	}
	d.Close()
}

func (c *crashRun) step(d *Dir) error {
	switch k := c.r.Intn(22); {
	case k < 11:
		return c.append(d, c.randomSave())
	case k < 16:
		if err := d.Sync(); err != nil {
			return c.ignoreDiskFull(err)
		}
		c.model.oldestAllowed = len(c.model.states) - 1
	case k < 18:
		if err := d.Flush(); err != nil {
			return c.ignoreDiskFull(err)
		}
		if !c.opt.Sync {
			c.model.oldestAllowed = len(c.model.states) - 1
		}
	case k < 19:
		return c.ignoreDiskFull(c.snapshot(d))
	case k < 20:
		return c.ignoreDiskFull(c.installSnapshot(d))
	case k < 21:
		c.fs.SetSpace(int64(c.r.Intn(6000)))
	default:
		c.fs.SetSpace(-1)
		return d.Reserve()
	}
	return nil
}

// ignoreDiskFull returns nil if err only reports a full disk, so that the run can continue. It
// returns any other error unchanged.
func (c *crashRun) ignoreDiskFull(err error) error {
	if errors.Is(err, ErrNoSpace) {
		c.coverage["no space"]++
		return nil
	}
	if errors.Is(err, syscall.ENOSPC) && !errors.Is(err, ErrDead) {
		c.coverage["no space for a snapshot"]++
		return nil
	}
	return err
}

func (c *crashRun) append(d *Dir, s raft.Save) error {
	n := c.model.current()
	if s.HardState != nil {
		n.term, n.vote = s.HardState.Term, s.HardState.Vote
	}
	if s.Reset != nil {
		n.baseIndex, n.baseTerm, n.entries = s.Reset.Index, s.Reset.Term, nil
	}
	if s.Truncate {
		keep := 0
		for keep < len(n.entries) && n.entries[keep].Index <= s.TruncateTo {
			keep++
		}
		n.entries = n.entries[:keep]
	}
	n.entries = append(slices.Clone(n.entries), s.Entries...)
	if err := d.Append(s); err != nil {
		return err
	}
	c.model.states = append(c.model.states, n)
	return nil
}

// randomSave returns a random raft.Save that is valid for the current state of the log. The Save
// may change the hard state, truncate the log and append entries.
func (c *crashRun) randomSave() raft.Save {
	n := c.model.current()
	var s raft.Save
	if c.r.Intn(3) == 0 {
		s.HardState = &raft.HardState{Term: n.term + raft.Term(c.r.Intn(2)), Vote: raft.ID(c.r.Intn(4)), Commit: n.end()}
	}
	end, term := n.end(), max(n.lastTerm(), c.minNextTerm)
	if len(n.entries) > 0 && c.r.Intn(6) == 0 {
		// Never truncate into the snapshot, whose entries are committed.
		i := c.r.Intn(len(n.entries))
		if to := n.entries[i].Index; to >= c.model.snapshotIndex {
			s.Truncate, s.TruncateTo = true, to
			c.minNextTerm = c.newTerm()
			end, term = to, c.minNextTerm
		}
	}
	for range c.r.Intn(4) {
		span := 1 + c.r.Intn(3)
		end += raft.Index(span)
		e := entry(end, term, c.r.Intn(1+c.r.Intn(1500)))
		e.Span = uint32(span)
		s.Entries = append(s.Entries, e)
	}
	return s
}

// newTerm returns a term that no entry or snapshot has used yet. Data that replaces part of the log
// needs a new term, because Raft assumes that two logs with the same index and term are identical
// up to that point.
func (c *crashRun) newTerm() raft.Term {
	c.highestTerm++
	return c.highestTerm
}

// snapshot picks a random log entry after the latest snapshot, takes a snapshot at that entry, and
// compacts the log. It does nothing if there is no such entry.
func (c *crashRun) snapshot(d *Dir) error {
	n := c.model.current()
	i := len(n.entries) - 1
	for i >= 0 && n.entries[i].Index > c.model.snapshotIndex && c.r.Intn(3) > 0 {
		i--
	}
	if i < 0 || n.entries[i].Index <= c.model.snapshotIndex {
		return nil
	}
	return c.store(d, n.entries[i].Index, n.entries[i].Term, func(raft.SnapshotMeta) error {
		c.coverage["compacted"]++
		return d.Compact(c.model.snapshotIndex)
	})
}

// installSnapshot simulates installing a snapshot from a leader. The snapshot's index is past the
// end of the log, so the log is discarded and restarts at that index.
func (c *crashRun) installSnapshot(d *Dir) error {
	n := c.model.current()
	index := n.end() + 1 + raft.Index(c.r.Intn(5))
	return c.store(d, index, c.newTerm(), func(m raft.SnapshotMeta) error {
		return c.append(d, raft.Save{Reset: &m})
	})
}

func (c *crashRun) store(d *Dir, index raft.Index, term raft.Term, then func(raft.SnapshotMeta) error) error {
	w, err := d.CreateSnapshot(index, term, testConfig)
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := w.Write(make([]byte, c.r.Intn(3000))); err != nil {
		return err
	}
	m, err := w.Finish()
	if err != nil {
		return err
	}
	c.model.snapshotIndex = index
	return then(m)
}
