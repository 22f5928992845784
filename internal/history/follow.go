package history

import (
	"context"

	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// Before returns the state before the entry that contains an index. Unlike the result of At, it
// can always be replayed further.
func (p *Past) Before(ctx context.Context, index uint64) (*luafsm.Machine, error) {
	e, err := p.entryWith(index)
	if err != nil {
		return nil, err
	}
	return p.At(ctx, uint64(e.First()-1))
}

// Copy returns a second machine with m's state. The two share the memory of most data that neither changes.
func (p *Past) Copy(m *luafsm.Machine) (*luafsm.Machine, error) {
	return p.CopyChecked(m, space.Check)
}

// CopyChecked is like Copy, but calls check now and then, and returns its first error.
func (p *Past) CopyChecked(m *luafsm.Machine, check func() error) (*luafsm.Machine, error) {
	return m.Clone(p.Options(), check)
}

// A Follower reads the log of a running node, including what the node writes after Open.
type Follower struct {
	past  *Past
	tail  tail
	index raft.Index
}

type tail interface {
	Read(to raft.Index, visit func(raft.Entry) error) error
}

// Follow returns a Follower that starts after the given index, which must end an entry.
func (p *Past) Follow(after uint64) *Follower {
	f := &Follower{past: p, index: raft.Index(after)}
	if a := p.files.archive; a != nil {
		f.tail = &archiveTail{a, f.index}
	} else {
		f.tail = p.files.dir.Tail(f.index)
	}
	return f
}

// Read visits the next entries, up to an index or the present end of the log. It fails at a gap.
// The newest entries may not be committed, so the caller must compare its result with the cluster's.
func (f *Follower) Read(ctx context.Context, to uint64, visit func(raft.Entry) error) error {
	f.past.Expect(to - min(to, uint64(f.index)))
	return f.tail.Read(raft.Index(to), func(e raft.Entry) error {
		if e.First() != f.index+1 {
			return f.past.Gap(f.index, e)
		}
		if err := visit(e); err != nil {
			return err
		}
		f.index = e.Index
		f.past.played(e)
		return Interruption(ctx)
	})
}
