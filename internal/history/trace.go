package history

import (
	"context"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// Trace replays the command at an index line by line, after the earlier ones of its batch.
func (p *Past) Trace(ctx context.Context, index uint64, o command.TraceOptions) (command.TracedCommand, error) {
	e, err := p.entryWith(index)
	if err != nil {
		return command.TracedCommand{}, err
	}
	e = Cut(e, raft.Index(index))
	m, err := p.At(ctx, uint64(e.First()-1))
	if err != nil {
		return command.TracedCommand{}, err
	}
	return m.TraceLast(e, o)
}
