package history

import (
	"context"
	"io"

	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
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

// Copy returns a second machine with m's state. It needs no memory beyond that machine's.
func (p *Past) Copy(m *luafsm.Machine) (*luafsm.Machine, error) {
	v := m.Publish()
	defer v.Release()
	r, w := io.Pipe()
	dumped := make(chan struct{})
	go func() {
		defer close(dumped)
		w.CloseWithError(v.Dump(w))
	}()
	second, err := luafsm.Restore(r, luafsm.Options{Memo: p.memo})
	r.Close()
	<-dumped
	return second, err
}

// A Follower reads the log of a running node, including what the node writes after Open.
type Follower struct {
	past  *Past
	tail  *persist.Tail
	index raft.Index
}

// Follow returns a Follower that starts after the given index, which must end an entry.
func (p *Past) Follow(after uint64) *Follower {
	return &Follower{past: p, tail: p.files.Tail(raft.Index(after)), index: raft.Index(after)}
}

// Read visits the next entries, up to an index or the present end of the log. It fails at a gap.
// The newest entries may not be committed, so the caller must compare its result with the cluster's.
func (f *Follower) Read(ctx context.Context, to uint64, visit func(raft.Entry) error) error {
	f.past.expect(to - min(to, uint64(f.index)))
	return f.tail.Read(raft.Index(to), func(e raft.Entry) error {
		if e.First() != f.index+1 {
			return f.past.gap(f.index, e)
		}
		if err := visit(e); err != nil {
			return err
		}
		f.index = e.Index
		f.past.played(e)
		return ctx.Err()
	})
}
