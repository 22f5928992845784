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
	// Migrated reports that the command ended a stepwise migration, whose changes all count as its own.
	Migrated bool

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
	var next *luafsm.Digest // at the beginning of the following interval
	for to > 0 && len(found) < n {
		m, err := p.startWhole(to-1, object)
		if err != nil {
			return found, err
		}
		from, began := m.Index(), m.Digest()
		var here []Changed
		m.WatchPlace(object, path)
		migrating := m.Migrating(object)
		err = p.play(ctx, m, to, func(e raft.Entry) error {
			changes := changesIn(e, m)
			if migrating && len(changes) > 0 {
				changes[0].Migrated = true
			}
			migrating = m.Migrating(object)
			if here = append(here, changes...); len(here) > 2*n { // the last ones count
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

// startWhole is start, but passes over snapshots taken during a stepwise migration of the
// object, which lack the values from before it. It stops where the log has a gap.
func (p *Past) startWhole(at raft.Index, object string) (*luafsm.Machine, error) {
	m, err := p.start(at)
	for err == nil && m.Migrating(object) {
		earlier, lost := p.start(m.Index() - 1)
		if lost != nil || !p.continuous(earlier.Index(), m.Index()) {
			break
		}
		m = earlier
	}
	return m, err
}

// continuous reports whether the log has every entry after from, up to to.
func (p *Past) continuous(from, to raft.Index) bool {
	err := p.files.Entries(from, func(e raft.Entry, _ bool) error {
		if from >= to || e.First() != from+1 {
			return errEnough
		}
		from = e.Index
		return nil
	})
	return ignore(err, errEnough) == nil && from >= to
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
