package shell

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// shownTraceLines is the longest trace that a terminal shows in full.
const shownTraceLines = 60

// Trace is like Explain, but prints what happens inside the call.
func (s *Session) Trace(ctx context.Context, name, src string, o command.TraceOptions) error {
	err := s.explain(ctx, name, src, &o)
	if errors.Is(err, errNoCall) {
		return &clierr.UsageError{Text: "expected a single method call, such as counter:inc(5), or a log index"}
	}
	return err
}

// dryRunCommand returns the name of the command that the running task evaluates, if that is a dry run.
func (s *Session) dryRunCommand() string {
	switch o := s.sched.current.tracing; {
	case o == nil:
		return ".explain"
	case o.Rows == 0:
		return ".profile"
	}
	return ".trace"
}

// trace sends the query of a dry run inside a Trace query, and prints the response.
func (s *Session) trace(l *lua.LState, o command.TraceOptions, query []byte) {
	r, err := s.request(l, wire.OpQuery, s.mode(), command.AppendTrace(nil, o, query))
	s.must(l, err)
	var out struct {
		*luatext.Explanation
		Trace command.Traced `json:"trace"`
	}
	if r, out.Trace, err = command.SplitTraced(r); err == nil {
		out.Explanation, err = luatext.DecodeExplanation(r)
	}
	if err != nil {
		s.Raise(l, fmt.Errorf("invalid response from the cluster: %w", err))
	}
	if s.JSON.Load() {
		jsonvalue.WriteLine(s, out) // write errors are ignored, as in writeLine
		return
	}
	s.writeTrace(append(out.TraceLines(out.Trace, o), luatext.NothingChanged))
}

// writeTrace prints a trace. A terminal gets only both ends of a long one, and .page has the rest.
func (s *Session) writeTrace(lines []string) {
	if s.conf.Pretty != nil {
		s.results = []lua.LValue{&lua.LUserData{Value: &summarized{strings.Join(lines, "\n") + "\n"}}}
		if hidden := len(lines) - shownTraceLines; hidden > 1 {
			const half = shownTraceLines / 2
			lines = slices.Replace(lines, half, half+hidden, "... "+tty.Count(hidden, "more line")+"; .page shows them")
		}
	}
	s.writeLine(strings.Join(lines, "\n"))
}

// WriteTrace prints the lines of a trace as .trace does.
func (s *Session) WriteTrace(ctx context.Context, lines []string) error {
	return s.do(ctx, func(*task) error {
		s.writeTrace(lines)
		return nil
	})
}
