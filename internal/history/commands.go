package history

import (
	"context"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// Logged is a command in the log.
type Logged struct {
	Index   uint64
	Clock   int64 // ms
	Command []byte
}

// Clone returns a copy that shares no memory with l.
func (l Logged) Clone() Logged {
	l.Command = slices.Clone(l.Command)
	return l
}

// CommandAt returns the command at an index.
func (p *Past) CommandAt(index uint64) (Logged, error) {
	e, err := p.entryWith(index)
	if err != nil {
		return Logged{}, err
	}
	if e.Kind != raft.EntryBatch {
		return Logged{}, missing("index %d is an entry of the cluster's own, and not a command", index)
	}
	return Logged{Index: index, Clock: ClockOf(e), Command: CommandOf(e, raft.Index(index))}, nil
}

// Commands visits the commands from one index to another, both included, until visit returns false.
// It fails unless the log has both indexes, and at a gap. A command is valid only during its visit.
func (p *Past) Commands(ctx context.Context, from, to uint64, visit func(Logged) bool) error {
	for _, index := range []uint64{from, to} {
		if _, err := p.entryWith(index); err != nil {
			return err
		}
	}
	last := raft.Index(from - 1)
	err := p.files.Entries(last, func(e raft.Entry, _ bool) error {
		if e.First() > last+1 {
			return p.Gap(last, e)
		}
		last = e.Index
		if e.Kind == raft.EntryBatch {
			batch, _ := command.ReadBatch(e.Data, e.Span) // a malformed batch has no commands
			for i, cmd := range batch.Commands() {
				index := uint64(e.First()) + uint64(i)
				if from <= index && index <= to && !visit(Logged{Index: index, Clock: batch.Clock, Command: cmd}) {
					return ErrEnough
				}
			}
		}
		if uint64(last) >= to {
			return ErrEnough
		}
		return ctx.Err()
	})
	return ignore(err, ErrEnough)
}

// entryWith returns the entry that contains an index.
func (p *Past) entryWith(index uint64) (found raft.Entry, err error) {
	if index == 0 || raft.Index(index) > p.last {
		return found, missing("index %d does not exist: this node's log ends at %d", index, p.last)
	}
	err = p.files.Entries(raft.Index(index-1), func(e raft.Entry, _ bool) error {
		found = e
		return ErrEnough
	})
	if err = ignore(err, ErrEnough); err == nil && (found.Index == 0 || found.First() > raft.Index(index)) {
		err = missing("history does not have index %d%s", index, p.reach())
	}
	return found, err
}

// An Import is the calls that "syncsh import" has sent in one session. A resumed import may have
// several sessions.
type Import struct {
	Session        uint64
	Object, Method string
	First, Last    uint64 // log indexes
}

// Has reports whether c is a row of the import.
func (i Import) Has(c *command.Command) bool {
	inSession := c.Kind == command.Call && c.In && c.Session == i.Session
	return inSession && c.Object == i.Object && c.Method == i.Method
}

// Imports returns the imports whose start is in the history, oldest first. It reads the whole log.
func (p *Past) Imports(ctx context.Context) (imports []Import, err error) {
	const noRowYet = -1
	sessions := map[uint64]int{} // for each ordered session, its position in imports
	if starts := p.files.Starts(); len(starts) > 0 {
		p.Expect(uint64(p.last - min(p.last, starts[0])))
	}
	err = p.files.Entries(0, func(e raft.Entry, _ bool) error {
		p.played(e)
		if e.Kind != raft.EntryBatch {
			return nil
		}
		batch, _ := command.ReadBatch(e.Data, e.Span) // a malformed batch has no commands
		for i, cmd := range batch.Commands() {
			index := uint64(e.First()) + uint64(i)
			head, _, _ := command.Split(command.WithoutBy(cmd))
			at, ordered := sessions[head.Session]
			switch {
			case head.OpensOrdered():
				// Only a replay would tell the machine version, and with it which of these ids the session got.
				sessions[command.SessionID(command.SessionSeed(batch.Seed), index)] = noRowYet
				sessions[command.SessionID(batch.Seed, index)] = noRowYet
			case !ordered || !head.In || head.Kind != command.Call:
			case at == noRowYet:
				c, _ := command.Decode(cmd)
				sessions[head.Session] = len(imports)
				imports = append(imports, Import{Session: head.Session, Object: c.Object, Method: c.Method, First: index, Last: index})
			default:
				imports[at].Last = index
			}
		}
		return ctx.Err()
	})
	return imports, err
}
