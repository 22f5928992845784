package past

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Past is what a data directory knows of its past. One goroutine uses it.
type Past struct {
	// Progress, if set, hears how many of the log's indexes were played, of about how
	// many.
	Progress func(done, total uint64)
	// Doubts say from where on what was played is not exact.
	Doubts []string

	files *persist.Past
	last  raft.Index // of the log
	sure  raft.Index // up to here it is known to be committed
	whole bool       // the log is there from its first entry on
	memo  *luafsm.Memo
	at    raft.SnapshotMeta // term and configuration of the machine that was played last
	total uint64            // to play
	done  uint64
}

// MissingError is returned for what the directory does not have any more, or never
// had.
type MissingError struct{ Text string }

func (e *MissingError) Error() string { return e.Text }

func missing(format string, args ...any) error { return &MissingError{fmt.Sprintf(format, args...)} }

// errEnough ends a walk through the log.
var errEnough = errors.New("enough")

// Open looks into a data directory. f may be nil: the system's.
func Open(path string, f persist.FS) (*Past, error) {
	files, err := persist.OpenPast(path, f)
	if err != nil {
		return nil, err
	}
	p := &Past{files: files, memo: new(luafsm.Memo)}
	if n := len(files.Snapshots); n > 0 {
		p.last = files.Snapshots[n-1].Index
		p.sure = p.last
	}
	if starts := files.Starts(); len(starts) > 0 && starts[0] == 0 {
		err = files.Entries(0, func(e raft.Entry, _ bool) error {
			p.whole = e.First() == 1 // else it begins behind a snapshot that was installed or restored
			return errEnough
		})
		if err = ignore(err, errEnough); err != nil {
			return nil, err
		}
	}
	err = files.Entries(p.last, func(e raft.Entry, committed bool) error {
		if p.last = e.Index; committed {
			p.sure = e.Index
		}
		return nil
	})
	return p, err
}

// Last is the end of the log, and up to where it is known to be committed: a node
// stores that with the entries that follow.
func (p *Past) Last() (last, committed uint64) { return uint64(p.last), uint64(p.sure) }

// start is the machine at the newest snapshot that is not behind an index, or the
// empty one that every log begins with.
func (p *Past) start(at raft.Index) (*luafsm.Machine, error) {
	var first error
	for _, s := range slices.Backward(p.files.Snapshots) {
		if s.Index > at {
			continue
		}
		m, err := p.restore(s)
		if err == nil {
			p.at = s
			return m, nil
		}
		first = errors.Join(first, err) // removed meanwhile, or damaged: an older one will do
	}
	if !p.whole {
		return nil, errors.Join(first, missing("the directory does not reach back to index %d%s", at, p.reach()))
	}
	p.at = raft.SnapshotMeta{}
	return luafsm.New(luafsm.Options{Memo: p.memo}), nil
}

// reach says where the past begins.
func (p *Past) reach() string {
	if len(p.files.Snapshots) == 0 {
		return ""
	}
	return fmt.Sprintf(": it begins at %d; 'syncsh node --history' keeps more, and another node may have it", p.files.Snapshots[0].Index)
}

func (p *Past) restore(s raft.SnapshotMeta) (*luafsm.Machine, error) {
	r, err := p.files.OpenSnapshot(s)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return luafsm.Restore(r, luafsm.Options{Memo: p.memo})
}

// nothing takes results that nobody wants.
func nothing(int, []byte) {}

// play applies what follows, up to an index, which may lie within an entry: then the
// machine is not to be played on. each, if set, is called after each entry.
func (p *Past) play(ctx context.Context, m *luafsm.Machine, to raft.Index, each func(e raft.Entry) error) error {
	if m.Index() >= to {
		return nil
	}
	results := luafsm.Results{Each: nothing}
	err := p.files.Entries(m.Index(), func(e raft.Entry, _ bool) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if e.First() != m.Index()+1 {
			return p.gap(m.Index(), e)
		}
		if e.Index > to {
			e = cut(e, to)
		}
		m.Apply(e, &results)
		if m.Err() != nil {
			return m.Err()
		}
		p.at.Term = e.Term
		if e.Kind == raft.EntryConfig {
			p.at.Config, _ = raft.DecodeConfiguration(e.Data) // the node took it
		}
		p.played(uint64(e.Span))
		if each != nil {
			if err := each(e); err != nil {
				return err
			}
		}
		if e.Index == to {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) || err != nil {
		return ignore(err, errEnough)
	}
	return missing("the log ends at %d, in front of %d", m.Index(), to)
}

// gap is the error for what is missing between an index and an entry.
func (p *Past) gap(last raft.Index, e raft.Entry) error {
	goesOn := ""
	if i, _ := slices.BinarySearchFunc(p.files.Snapshots, e.First()-1, byIndex); i < len(p.files.Snapshots) {
		goesOn = fmt.Sprintf("; from %d on it can be asked again", p.files.Snapshots[i].Index)
	}
	return missing("indexes %d to %d are missing: no history was kept then, a snapshot came in their place, or a file is damaged%s", last+1, e.First()-1, goesOn)
}

func ignore(err, what error) error {
	if errors.Is(err, what) {
		return nil
	}
	return err
}

func (p *Past) played(n uint64) {
	const step = 1 << 12
	before := p.done
	if p.done += n; p.Progress != nil && before/step != p.done/step {
		p.Progress(min(p.done, p.total), p.total)
	}
}

// expect says how much is to be played.
func (p *Past) expect(n uint64) { p.done, p.total = 0, n }

// cut is the part of an entry up to an index.
func cut(e raft.Entry, to raft.Index) raft.Entry {
	batch, err := command.ReadBatch(e.Data, e.Span)
	if err != nil {
		return e // it has no effect anyway
	}
	e.Index, e.Span = to, e.Span-uint32(e.Index-to)
	commands := make([][]byte, batch.Count)
	for i, cmd := range batch.Commands() {
		commands[i] = cmd
	}
	e.Data = command.AppendBatch(nil, batch.BatchHead, commands[:e.Span]...)
	return e
}

// At is the machine as it was behind an index.
func (p *Past) At(ctx context.Context, index uint64) (*luafsm.Machine, error) {
	to := raft.Index(index)
	if to > p.last {
		return nil, missing("index %d is not there yet: the log ends at %d", index, p.last)
	}
	m, err := p.start(to)
	if err != nil {
		return nil, err
	}
	from := m.Index()
	p.expect(uint64(to - from))
	if err := p.play(ctx, m, to, nil); err != nil {
		return nil, err
	}
	return m, nil
}

// Backup writes the state behind an index to a file, as a backup of that moment.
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

// First is the first index from which all can be played up to the end of the log.
func (p *Past) First() (uint64, error) {
	begin, last := raft.Index(0), raft.Index(0)
	err := p.files.Entries(0, func(e raft.Entry, _ bool) error {
		if e.First() != last+1 {
			begin = e.First() - 1
		}
		last = e.Index
		return nil
	})
	switch i, _ := slices.BinarySearchFunc(p.files.Snapshots, begin, byIndex); {
	case last == 0: // there is but a snapshot
		begin = p.last
	case begin > 0 && i < len(p.files.Snapshots):
		begin = p.files.Snapshots[i].Index
	}
	return uint64(begin), err
}

func byIndex(s raft.SnapshotMeta, index raft.Index) int { return cmp.Compare(s.Index, index) }

// Check plays on from the snapshot in front of an index to the next one and compares
// the digests: Doubts has what it found.
func (p *Past) Check(ctx context.Context, index uint64) error {
	i := slices.IndexFunc(p.files.Snapshots, func(s raft.SnapshotMeta) bool { return uint64(s.Index) >= index })
	if i < 0 {
		return nil // nothing to compare with
	}
	next := p.files.Snapshots[i]
	want, err := p.restore(next)
	if err != nil {
		return nil // it was removed meanwhile
	}
	if next.Index == 0 {
		return nil
	}
	m, err := p.start(next.Index - 1)
	if err != nil {
		return nil // as below
	}
	from := m.Index()
	p.expect(uint64(next.Index - from))
	if err := p.play(ctx, m, next.Index, nil); err != nil {
		return ctx.Err() // behind the index something is missing: that makes nothing inexact
	}
	p.compare(from, m, want.Digest())
	return nil
}

// compare adds a doubt if a machine is not what the snapshot at its index says.
func (p *Past) compare(from raft.Index, m *luafsm.Machine, want luafsm.Digest) {
	if got := m.Digest(); got != want {
		p.Doubts = append(p.Doubts, fmt.Sprintf("not exact behind index %d: at %d the node had the digest %s, what was played has %s; the log was run by another build, or the node's state was wrong",
			from, m.Index(), want, got))
	}
}

// checked is called behind each entry that a machine plays on, and compares it with the
// snapshots that it comes to, up to a first doubt.
func (p *Past) checked(m *luafsm.Machine) func(raft.Entry) error {
	from := m.Index()
	return func(raft.Entry) error {
		i, found := slices.BinarySearchFunc(p.files.Snapshots, m.Index(), byIndex)
		if !found || len(p.Doubts) > 0 {
			return nil
		}
		if want, err := p.restore(p.files.Snapshots[i]); err == nil { // else it was removed meanwhile
			p.compare(from, m, want.Digest())
			from = m.Index()
		}
		return nil
	}
}

// clockOf is the leader's clock of an entry, 0 if it has none.
func clockOf(e raft.Entry) int64 {
	if e.Kind != raft.EntryBatch {
		return 0
	}
	batch, _ := command.ReadBatch(e.Data, e.Span)
	return batch.Clock
}

// IndexAt is the last index that was there at a time, in ms since 1970 by the log clock. Its
// stamps never fall, so the segments can be searched.
func (p *Past) IndexAt(ms int64) (uint64, error) {
	starts := p.files.Starts()
	var failed error
	// The last segment whose first call is not later.
	n, _ := slices.BinarySearchFunc(starts, ms, func(from raft.Index, ms int64) int {
		clock := int64(0)
		err := p.files.Entries(from, func(e raft.Entry, _ bool) error {
			if clock = clockOf(e); clock > 0 {
				return errEnough
			}
			return nil
		})
		if err = ignore(err, errEnough); err != nil {
			failed = err
		}
		if clock == 0 || clock > ms { // none follows
			return 1
		}
		return -1
	})
	if failed != nil {
		return 0, failed
	}
	if n == 0 && !p.whole {
		return 0, missing("the log of that time is not there%s", p.reach())
	}
	last := starts[max(n-1, 0)]
	var lost error // between the last clock that was read and the next
	err := p.files.Entries(last, func(e raft.Entry, _ bool) error {
		if e.First() != last+1 {
			lost = p.gap(last, e)
		}
		switch clock := clockOf(e); {
		case clock > ms:
			return cmp.Or(lost, errEnough)
		case clock > 0:
			lost = nil
		}
		last = e.Index
		return nil
	})
	return uint64(last), ignore(err, errEnough)
}
