package past

import (
	"context"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// Changed is a command that gave a place another value.
type Changed struct {
	Index   uint64
	Clock   int64 // log clock, ms
	Command []byte
	// Path is where below the place, a msgpack array of keys, and Value what was there
	// then, nil for nothing. Many says that the command changed several places below it,
	// or made a value that is too large to be told: then there is neither.
	Path, Value []byte
	Many        bool

	entry raft.Entry // that has the command
}

// Blame finds the last n commands up to an index that changed what is at a path below an
// object's state, the newest first. It plays the newest interval between two snapshots
// first and watches the place: a value that went and came back was changed twice. With a
// MissingError it returns what it found behind the place where the past begins.
func (p *Past) Blame(ctx context.Context, object string, path []lua.LValue, upTo uint64, n int) ([]Changed, error) {
	p.expect(upTo)
	found, err := p.changes(ctx, object, path, raft.Index(upTo), n)
	found = found[:min(n, len(found))]
	for i := range found {
		found[i].Command = commandOf(found[i].entry, raft.Index(found[i].Index))
	}
	return found, err
}

// changes is Blame without the commands, and perhaps more than n.
func (p *Past) changes(ctx context.Context, object string, path []lua.LValue, to raft.Index, n int) (found []Changed, err error) {
	var next *luafsm.Digest // at the beginning of the interval behind
	for to > 0 && len(found) < n {
		m, err := p.start(to - 1)
		if err != nil {
			return found, err
		}
		from, began := m.Index(), m.Digest()
		var here []Changed
		m.WatchPlace(object, path)
		err = p.play(ctx, m, to, func(e raft.Entry) error {
			if here = append(here, changesIn(e, m)...); len(here) > 2*n { // the last ones count
				here = slices.Delete(here, 0, len(here)-n)
			}
			return nil
		})
		if err != nil {
			return found, err
		}
		if next != nil {
			p.compare(from, m, *next)
		}
		slices.Reverse(here)
		found = append(found, here...)
		next, to = &began, from
	}
	return found, nil
}

// changesIn are the commands of an entry that changed what is watched.
func changesIn(e raft.Entry, m *luafsm.Machine) (out []Changed) {
	for _, c := range m.Changes() {
		if n := len(out); n > 0 && out[n-1].Index == uint64(c.Index) {
			out[n-1].Path, out[n-1].Value, out[n-1].Many = nil, nil, true
			continue
		}
		out = append(out, Changed{Index: uint64(c.Index), Clock: m.Clock(), entry: e, Path: c.Path, Value: c.Value, Many: c.TooLarge})
	}
	return out
}

// commandOf is the command at an index of an entry.
func commandOf(e raft.Entry, index raft.Index) []byte {
	batch, _ := command.ReadBatch(e.Data, e.Span) // the machine has read it
	for i, cmd := range batch.Commands() {
		if e.First()+raft.Index(i) == index {
			return cmd
		}
	}
	return nil
}
