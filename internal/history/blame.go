package history

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// Changed describes a command that changed the value at a state path.
type Changed struct {
	Index   uint64
	Clock   int64 // log clock, ms
	Command []byte
	// Timer is the timer that made the change, if the command is a tick.
	Timer *command.TimerSet
	// Writes lists the changed locations, up to writesMax of them. Omitted counts the others.
	Writes  []Write
	Omitted int
	// Migrated is set if the command completed the object's stepwise migration, all of whose
	// changes are attributed to it, or ran a step of another object's.
	Migrated bool

	entry raft.Entry // log entry that contains the command
}

// A Write is a location that a command changed.
type Write struct {
	Path     []byte // relative to the watched path, as a msgpack array of keys
	Value    []byte // nil if it was removed, or if TooLarge is set
	TooLarge bool
}

// writesMax limits the writes of one command. The state machine limits the size of their values.
const writesMax = 100

// Blame returns the last n commands that changed a path in an object's state, newest first.
// It searches back from index upTo and replays every interval between snapshots, so it also
// finds changes that were later reverted. If the history ends first, it returns the changes
// found so far and a *MissingError.
func (p *Past) Blame(ctx context.Context, object string, path []lua.LValue, upTo uint64, n int) ([]Changed, error) {
	p.Expect(upTo)
	found, err := p.changes(ctx, object, path, raft.Index(upTo), n)
	if ctx.Err() == nil { // changes verifies all intervals but the newest
		last := upTo
		if _, repaired := p.divergenceAt(raft.Index(upTo) - 1); upTo > 0 && repaired {
			last-- // a snapshot that repaired the node confirms its own state, but not the calls before it
		}
		_, stopped := p.Check(ctx, last)
		err = cmp.Or(stopped, err)
	}
	found = found[:min(n, len(found))]
	for i := range found {
		found[i].Command = CommandOf(found[i].entry, raft.Index(found[i].Index))
	}
	return found, err
}

// Exists reports whether a path has a value at index. It fails if the object exists neither
// then nor at the end of the log, which suggests a misspelled name.
func (p *Past) Exists(ctx context.Context, object string, path []lua.LValue, index uint64) (bool, error) {
	m, err := p.At(ctx, index)
	if err != nil {
		return false, err
	}
	if m.Has(object) {
		return m.Publish().HasValue(object, path), nil
	}
	if last, _ := p.Last(); index < last {
		if m, err = p.At(ctx, last); err != nil || m.Has(object) {
			return false, err
		}
	}
	return false, &command.Error{Code: command.CodeNotFound, Message: fmt.Sprintf("no object %q", object)}
}

// changes is like Blame, but leaves Command unset and may return more than n changes.
func (p *Past) changes(ctx context.Context, object string, path []lua.LValue, to raft.Index, n int) (found []Changed, err error) {
	var next *luafsm.Digest // digest at the start of the following interval
	unfinished := func(from, to raft.Index) {
		p.Doubt(diag.MissingHistory, "the changes by the unfinished stepwise migration of %s are not listed; 'syncsh diff %d %d %[1]s' shows them", object, from, to)
	}
	for to > 0 && len(found) < n {
		m, err := p.startWhole(to-1, object)
		if err != nil {
			return found, err
		}
		from, began := m.Index(), m.Digest()
		var here []Changed
		m.WatchPlace(object, path)
		migrating, settled := m.Migrating(object), from // settled is the last index without a migration
		err = p.Play(ctx, m, to, func(e raft.Entry) error {
			changes := changesIn(e, m)
			if migrating && !m.Has(object) { // it was dropped
				unfinished(settled, e.First()-1)
			}
			if migrating && len(changes) > 0 {
				changes[0].Migrated = true
			}
			if migrating = m.Migrating(object); !migrating {
				settled = e.Index
			}
			if here = append(here, changes...); len(here) > 2*n { // only the last n are needed
				here = slices.Delete(here, 0, len(here)-n)
			}
			return nil
		})
		if err != nil {
			return found, err
		}
		if next != nil {
			p.compare(from, m, *next)
		} else {
			p.Migrating = migrating
			if migrating {
				unfinished(settled, to)
			}
		}
		slices.Reverse(here)
		found = append(found, here...)
		next, to = &began, from
	}
	return found, nil
}

// startWhole is like start, but skips snapshots taken during a stepwise migration of the
// object, because they lack the pre-migration values. It does not search back past a gap in
// the log.
func (p *Past) startWhole(at raft.Index, object string) (*luafsm.Machine, error) {
	m, err := p.Start(at)
	for err == nil && m.Migrating(object) {
		earlier, lost := p.Start(m.Index() - 1)
		if lost != nil || !p.continuous(earlier.Index(), m.Index()) {
			break
		}
		m = earlier
	}
	return m, err
}

// continuous reports whether the log contains every index in (from, to].
func (p *Past) continuous(from, to raft.Index) bool {
	err := p.files.Entries(from, func(e raft.Entry, _ bool) error {
		if from >= to || e.First() != from+1 {
			return ErrEnough
		}
		from = e.Index
		return nil
	})
	return ignore(err, ErrEnough) == nil && from >= to
}

// changesIn returns the commands in e that changed the watched path.
func changesIn(e raft.Entry, m *luafsm.Machine) (out []Changed) {
	for _, c := range m.Changes() {
		if n := len(out); n == 0 || out[n-1].Index != uint64(c.Index) {
			out = append(out, Changed{Index: uint64(c.Index), Clock: m.Clock(), Timer: c.Timer, Migrated: c.Index == m.LastStep(), entry: e})
		}
		if last := &out[len(out)-1]; len(last.Writes) < writesMax {
			last.Writes = append(last.Writes, Write{c.Path, c.Value, c.TooLarge})
		} else {
			last.Omitted++
		}
	}
	return out
}

func CommandOf(e raft.Entry, index raft.Index) []byte {
	batch, _ := command.ReadBatch(e.Data, e.Span) // the state machine has already decoded it
	for i, cmd := range batch.Commands() {
		if e.First()+raft.Index(i) == index {
			return cmd
		}
	}
	return nil
}
