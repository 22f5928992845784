package past

import (
	"context"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// A TracedCall is the result of "syncsh trace".
type TracedCall struct {
	Index    uint64             `json:"index"`
	Clock    int64              `json:"clock_ms"`
	Verified bool               `json:"verified"` // by a later snapshot
	Command  luatext.LogCommand `json:"command"`
	luatext.ReplayedCommand
}

// callRunesMax limits the command's text in the first line of a trace.
const callRunesMax = 300

// TraceCall replays the command at an index line by line.
func (p *History) TraceCall(ctx context.Context, index uint64, f repl.TraceFlags) (*TracedCall, error) {
	logged, err := p.CommandAt(index)
	if err != nil {
		return nil, err
	}
	out := &TracedCall{Index: index, Clock: logged.Clock}
	if out.Command, err = luatext.DecodeLogCommand(logged.Command); err != nil {
		return nil, err
	}
	if out.Verified, err = p.Check(ctx, index); err != nil {
		return nil, err
	}
	o := f.Options(command.TraceRowsOffline)
	traced, err := p.Trace(ctx, index, o)
	if err != nil {
		return nil, err
	}
	if out.ReplayedCommand, err = luatext.Replayed(out.Command, traced, o); err != nil {
		return nil, err
	}
	text := fmt.Sprintf("%.*s", callRunesMax, out.Command.Text)
	if len(text) < len(out.Command.Text) {
		text += "..."
	}
	out.Lines = slices.Insert(out.Lines, 0, fmt.Sprintf("%d  %s  %s  %s", index, render.LogTime(out.Clock), out.Command.Who(), text))
	return out, nil
}
