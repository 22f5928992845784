package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A Past is the history in a data directory or a backup destination. It is not safe for concurrent use.
type Past struct {
	// Progress, if set, is called with the number of indexes replayed and an estimated
	// total.
	Progress func(done, total uint64)
	// ProgressEvery is the number of indexes between two calls of Progress, or 0 for a few thousand.
	ProgressEvery uint64
	// Doubts holds a warning for each point where a replay did not match a snapshot, or
	// could not be compared with it.
	Doubts []diag.Diagnostic
	// Inexact is set once a replay has not matched a snapshot.
	Inexact bool
	// Migrating is set by Blame if the object's stepwise migration had not finished where the
	// search began. Its changes are then left out.
	Migrating bool
	// Packs gives new machines luafsm.Options.Packed.
	Packs bool

	files     *files
	last      raft.Index // last index in the log
	committed raft.Index // highest index known to be committed
	ended     raft.Index // where the log ends, if that is before the newest snapshot; otherwise 0
	whole     bool       // the log starts at index 1
	memo      *luafsm.Memo
	at        raft.SnapshotMeta // the index at which the latest replay began, and the term and configuration at its end
	progress

	diverged []persist.Divergence // where the node's own snapshots may be wrong
}

// MissingError is returned when the requested part of the history is missing.
type MissingError struct{ Text string }

func (e *MissingError) Error() string { return e.Text }

func missing(format string, args ...any) error { return &MissingError{fmt.Sprintf(format, args...)} }

// ErrEnough stops an iteration over the log early.
var ErrEnough = errors.New("enough")

// Open opens the history in a data directory. A nil f means the OS file system.
func Open(path string, f persist.FS) (*Past, error) {
	dir, err := persist.OpenPast(path, f)
	if err != nil {
		return nil, err
	}
	files := &files{source: dir, Snapshots: dir.Snapshots, dir: dir}
	p := newPast(files)
	if err := dir.CheckHeaders(); err != nil {
		p.Doubt(diag.UnverifiedHistory, "%v", err)
	}
	if p.diverged, err = dir.Divergences(); err != nil {
		p.Doubt(diag.UnverifiedHistory, "could not check whether the node's state had diverged: %v", err)
	}
	foreign, _ := dir.Foreign()
	for _, f := range foreign {
		p.Doubt(diag.UnverifiedHistory, "%s is ignored, because it belongs to another cluster", f.File)
		files.Snapshots = slices.DeleteFunc(files.Snapshots, func(s raft.SnapshotMeta) bool { return s.Index == f.Meta.Index && s.Term == f.Meta.Term })
	}
	if n := len(files.Snapshots); n > 0 {
		p.last = files.Snapshots[n-1].Index
		p.committed = p.last
	}
	if starts := files.Starts(); len(starts) > 0 && starts[0] == 0 {
		err = files.Entries(0, func(e raft.Entry, _ bool) error {
			p.whole = e.First() == 1 // otherwise it starts after an installed or restored snapshot
			return ErrEnough
		})
		if err = ignore(err, ErrEnough); err != nil {
			return nil, err
		}
	}
	err = files.Entries(p.last, func(e raft.Entry, committed bool) error {
		p.last = e.Index
		if committed {
			p.committed = e.Index
		}
		return nil
	})
	p.checkLogReachesSnapshot()
	return p, err
}

func newPast(files *files) *Past {
	return &Past{files: files, memo: new(luafsm.Memo)}
}

// SetMemo makes the replays share compiled scripts with other machines, for the tests of other packages.
func (p *Past) SetMemo(memo *luafsm.Memo) { p.memo = memo }

// checkLogReachesSnapshot adds a warning to Doubts if the newest snapshot is ahead of the log.
func (p *Past) checkLogReachesSnapshot() {
	n := len(p.files.Snapshots)
	if n == 0 || p.last > p.files.Snapshots[n-1].Index {
		return
	}
	if end, err := p.files.dir.LogEnd(); err == nil && end < p.last { // CheckEnd reports the error
		p.ended = end
		p.Doubt(diag.UnverifiedHistory, "the log ends at index %d, before the snapshot at %d; unless the node crashed, the log was erased or put back to an earlier copy, "+
			"so a later state may not be the node's", end, p.last)
	}
}

// Cluster returns the id of the cluster.
func (p *Past) Cluster() string {
	if a := p.files.archive; a != nil {
		return a.Cluster()
	}
	return p.files.dir.Identity.Cluster
}

// Last returns the last index in the log and the highest index known to be committed. The
// commit index may lag, because a node saves it only along with later entries.
func (p *Past) Last() (last, committed uint64) { return uint64(p.last), uint64(p.committed) }

// CheckEnd returns an error if the end of the log is lost. The index from Last is then not the
// node's latest. Otherwise it returns the unfinished write that follows that index, or nil.
func (p *Past) CheckEnd() (*persist.Torn, error) {
	if p.files.archive != nil { // its end is the highest index in any name
		return nil, nil
	}
	err := p.files.dir.CheckEnd()
	return p.files.dir.Torn, err
}

// Entries visits the log after an index. A visit that returns ErrEnough ends it without an error.
func (p *Past) Entries(after raft.Index, visit func(raft.Entry) error) error {
	return ignore(p.files.Entries(after, func(e raft.Entry, _ bool) error { return visit(e) }), ErrEnough)
}

// HasAfter reports whether the readable log has an entry after index.
func (p *Past) HasAfter(index uint64) bool {
	return errors.Is(p.files.Entries(raft.Index(index), func(raft.Entry, bool) error { return ErrEnough }), ErrEnough)
}

// Options returns the options for one more machine.
func (p *Past) Options() luafsm.Options {
	o := space.Options()
	o.Memo = p.memo
	o.Packed = p.Packs
	return o
}

// Interruption returns the reason why a replay must end early, if any.
func Interruption(ctx context.Context) error { return cmp.Or(ctx.Err(), space.Check()) }

// Start returns a state machine restored from the newest snapshot at or before the given
// index. With no such snapshot, it returns an empty machine if the log starts at index 1.
func (p *Past) Start(at raft.Index) (*luafsm.Machine, error) {
	var first error
	for _, s := range slices.Backward(p.files.Snapshots) {
		if s.Index > at {
			continue
		}
		m, header, err := p.restoreWithHeader(s)
		if err == nil {
			p.at = header
			return m, nil
		}
		if errors.Is(err, space.ErrMemory) || errors.Is(err, context.Canceled) {
			return nil, err
		}
		first = errors.Join(first, err) // deleted or corrupt: try an older one
	}
	if !p.whole {
		return nil, errors.Join(first, missing("history does not go back to index %d%s", at, p.reach()))
	}
	p.at = raft.SnapshotMeta{}
	return luafsm.New(p.Options()), nil
}

// reach returns a suffix for error messages that says where history begins.
func (p *Past) reach() string {
	if len(p.files.Snapshots) == 0 {
		return ""
	}
	first := p.files.Snapshots[0]
	if starts := p.files.Starts(); len(starts) > 0 { // nothing can be replayed from a snapshot that is older than the log
		if i, _ := slices.BinarySearchFunc(p.files.Snapshots, starts[0], byIndex); i < len(p.files.Snapshots) {
			first = p.files.Snapshots[i]
		}
	}
	if p.files.archive != nil {
		return fmt.Sprintf(": it starts at index %d; 'syncsh node --backup-keep' and --history set how much is retained", first.Index)
	}
	return fmt.Sprintf(": it starts at index %d; try another node, or keep more history with 'syncsh node --history'", first.Index)
}

// restore loads a snapshot. If that fails other than by an interruption, it also adds a warning to Doubts.
func (p *Past) restore(s raft.SnapshotMeta) (*luafsm.Machine, error) {
	m, _, err := p.restoreWithHeader(s)
	return m, err
}

// restoreWithHeader also returns the snapshot's header, since an archive lists only its index.
func (p *Past) restoreWithHeader(s raft.SnapshotMeta) (m *luafsm.Machine, header raft.SnapshotMeta, err error) {
	r, err := p.files.OpenSnapshot(s)
	if err == nil {
		defer r.Close()
		header = r.Meta()
		m, err = luafsm.Restore(space.Reader(r), p.Options())
	}
	if err == nil && p.files.archive != nil {
		err = p.checkBackup(r, m)
	}
	if err != nil {
		if !errors.Is(err, context.Canceled) {
			p.Doubt(diag.UnverifiedHistory, "could not verify the replay against the snapshot at index %d: %v", s.Index, err)
		}
		return nil, header, err
	}
	return m, header, nil
}

// Doubt adds a diagnostic to Doubts, unless it is there already.
func (p *Past) Doubt(code diag.Code, format string, args ...any) {
	if d := diag.New(code, format, args...); !slices.Contains(p.Doubts, d) {
		p.Doubts = append(p.Doubts, d)
	}
}

// nothing discards a result.
func nothing(int, []byte) {}

// Play applies log entries to m up to the target index. The optional callback runs after
// every entry. If the target index falls inside a batch, m can't be replayed any further.
func (p *Past) Play(ctx context.Context, m *luafsm.Machine, to raft.Index, each func(e raft.Entry) error) error {
	if m.Index() >= to {
		return nil
	}
	results := luafsm.Results{Each: nothing}
	err := p.files.Entries(m.Index(), func(e raft.Entry, _ bool) error {
		if err := Interruption(ctx); err != nil {
			return err
		}
		if e.First() != m.Index()+1 {
			return p.Gap(m.Index(), e)
		}
		if e.Index > to {
			e = Cut(e, to)
		}
		m.Apply(e, &results)
		if m.Err() != nil {
			return m.Err()
		}
		p.at.Term = e.Term
		if e.Kind == raft.EntryConfig {
			p.at.Config, _ = raft.DecodeConfiguration(e.Data) // the node has already decoded it
		}
		p.played(e)
		if each != nil {
			if err := each(e); err != nil {
				return err
			}
		}
		if e.Index == to {
			return ErrEnough
		}
		return nil
	})
	if errors.Is(err, ErrEnough) || err != nil {
		return ignore(err, ErrEnough)
	}
	return missing("the log does not have the entries from %d to %d", m.Index()+1, to)
}

// Gap returns the error for a gap in the log between the given index and entry e.
func (p *Past) Gap(last raft.Index, e raft.Entry) error {
	goesOn := ""
	if i, _ := slices.BinarySearchFunc(p.files.Snapshots, e.First()-1, byIndex); i < len(p.files.Snapshots) {
		goesOn = fmt.Sprintf("; history resumes at index %d", p.files.Snapshots[i].Index)
	}
	if p.files.archive != nil {
		return missing("indexes %d to %d are missing from the destination, or corrupt%s", p.lastEntryUpTo(last)+1, e.First()-1, goesOn)
	}
	return missing("indexes %d to %d are missing: history was disabled, a snapshot replaced them, or a file is corrupt%s", p.lastEntryUpTo(last)+1, e.First()-1, goesOn)
}

// lastEntryUpTo returns the last index in the log that is at most the given one, or 0. A replay
// may have started from a snapshot within a gap, and then its index is not where the gap begins.
func (p *Past) lastEntryUpTo(index raft.Index) (last raft.Index) {
	var from raft.Index // the start of the last segment that begins before index
	for _, start := range p.files.Starts() {
		if start < index {
			from = start
		}
	}
	last = from
	err := p.files.Entries(from, func(e raft.Entry, _ bool) error {
		if e.Index > index {
			return ErrEnough
		}
		last = e.Index
		return nil
	})
	if ignore(err, ErrEnough) != nil { // the rest of that segment is unknown
		return index
	}
	return last
}

func ignore(err, what error) error {
	if errors.Is(err, what) {
		return nil
	}
	return err
}

// Cut returns a copy of e that ends at the given index.
func Cut(e raft.Entry, to raft.Index) raft.Entry {
	batch, err := command.ReadBatch(e.Data, e.Span)
	e.Index, e.Span = to, e.Span-uint32(e.Index-to)
	if err != nil { // a skip or a malformed batch, which has no effect
		e.Data = nil
		return e
	}
	commands := make([][]byte, batch.Count)
	for i, cmd := range batch.Commands() {
		commands[i] = cmd
	}
	e.Data = command.AppendBatch(nil, batch.BatchHead, commands[:e.Span]...)
	return e
}

// At returns the state machine as it was after applying index.
func (p *Past) At(ctx context.Context, index uint64) (*luafsm.Machine, error) {
	return p.ReplayTo(ctx, raft.Index(index), func(*luafsm.Machine) error { return nil })
}

// ReplayTo is like At, and calls visit with the state at which the replay begins, and after each entry.
func (p *Past) ReplayTo(ctx context.Context, to raft.Index, visit func(*luafsm.Machine) error) (*luafsm.Machine, error) {
	if to > p.last {
		return nil, missing("index %d does not exist yet: the log ends at %d", to, p.last)
	}
	m, err := p.Start(to)
	if err != nil {
		return nil, err
	}
	from := m.Index()
	p.Expect(uint64(to - from))
	if err := visit(m); err != nil {
		return nil, err
	}
	if err := p.Play(ctx, m, to, func(raft.Entry) error { return visit(m) }); err != nil {
		return nil, err
	}
	return m, nil
}

// Backup writes the state after index to a backup file.
func (p *Past) Backup(ctx context.Context, index uint64, path string) (*luafsm.Machine, raft.SnapshotMeta, error) {
	m, err := p.At(ctx, index)
	if err != nil {
		return nil, raft.SnapshotMeta{}, err
	}
	v := m.Publish()
	defer v.Release()
	meta, err := persist.WriteSnapshotFile(path, raft.SnapshotMeta{Index: m.Index(), Term: p.at.Term, Config: p.at.Config}, v.Dump)
	return m, meta, err
}

// First returns the earliest index from which the log can be replayed to its end, and whether
// the log has other entries before a gap that precedes it.
func (p *Past) First() (index uint64, afterGap bool, err error) {
	begin, last := raft.Index(0), raft.Index(0)
	downloads := p.files.archive != nil && len(p.files.Snapshots) > 0
	if downloads {
		p.Expect(uint64(p.last - p.files.Snapshots[0].Index))
	}
	err = p.files.Entries(0, func(e raft.Entry, _ bool) error {
		if downloads {
			p.played(e)
		}
		if e.First() != last+1 {
			begin, afterGap = e.First()-1, last > 0
		}
		last = e.Index
		return nil
	})
	switch i, _ := slices.BinarySearchFunc(p.files.Snapshots, begin, byIndex); {
	case last == 0: // there is only a snapshot
		begin = p.last
	case begin > 0 && i < len(p.files.Snapshots):
		begin = p.files.Snapshots[i].Index
	}
	return uint64(begin), afterGap, err
}

func byIndex(s raft.SnapshotMeta, index raft.Index) int { return cmp.Compare(s.Index, index) }

// ClockOf returns the leader's timestamp in e, or 0 if there is none.
func ClockOf(e raft.Entry) int64 {
	if e.Kind != raft.EntryBatch {
		return 0
	}
	batch, _ := command.ReadBatch(e.Data, e.Span)
	return batch.Clock
}

// IndexAt returns the last log index as of ms, a log clock time in Unix milliseconds.
// Timestamps never decrease, which allows a binary search over the segments.
func (p *Past) IndexAt(ms int64) (uint64, error) {
	starts := p.files.Starts()
	var failed error
	// Find the last segment whose first timestamp is not after ms.
	n, _ := slices.BinarySearchFunc(starts, ms, func(from raft.Index, ms int64) int {
		clock := int64(0)
		err := p.files.Entries(from, func(e raft.Entry, _ bool) error {
			if clock = ClockOf(e); clock > 0 {
				return ErrEnough
			}
			return nil
		})
		if err = ignore(err, ErrEnough); err != nil {
			failed = err
		}
		if clock == 0 || clock > ms { // 0 means that no later entry has a timestamp
			return 1
		}
		return -1
	})
	if failed != nil {
		return 0, failed
	}
	var last raft.Index
	if len(starts) > 0 {
		last = starts[max(n-1, 0)]
	}
	var tooEarly error
	if n == 0 && !p.whole {
		tooEarly = missing("history does not go back to that time%s", p.reach())
	}
	var gap error // between the last timestamp read and the next
	err := p.files.Entries(last, func(e raft.Entry, _ bool) error {
		if e.First() != last+1 {
			gap = p.Gap(last, e)
		}
		switch clock := ClockOf(e); {
		case clock > ms:
			last = e.First() - 1
			return ErrEnough
		case clock > 0:
			gap = nil
		}
		last = e.Index
		return nil
	})
	if ignore(err, ErrEnough) != nil {
		return 0, err
	}
	if err == nil && (gap != nil || (last < p.last && p.ended == 0)) { // a gap follows the log's last timestamp
		last = p.last
		gap = missing("that time is in a gap of this node's history, which has only the later state at index %d; try another node", last)
		if p.files.archive != nil {
			gap = missing("that time is in a gap of the destination's log, which ends at index %d", last)
		}
	}
	if lost := cmp.Or(tooEarly, gap); lost != nil && !p.reachedBy(last, ms) {
		return 0, lost
	}
	return uint64(last), nil
}

// reachedBy reports whether the history has the state at an index, and that state is no later than ms.
// Where entries are missing, only the snapshot that follows them can tell whether they precede that time.
func (p *Past) reachedBy(index raft.Index, ms int64) bool {
	m, err := p.At(context.Background(), uint64(index))
	return err == nil && m.Clock() <= ms
}
