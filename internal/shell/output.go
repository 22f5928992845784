package shell

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// An output is a session's standard output and standard error. Writes to them are not interleaved.
type output struct {
	mu       sync.Mutex
	out, err io.Writer
}

// writeTo writes to w, which is one of the two streams or leads to it.
func (o *output) writeTo(w io.Writer, p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return w.Write(p)
}

// errorf writes to standard error.
func (o *output) errorf(format string, args ...any) {
	_, _ = o.writeTo(o.err, fmt.Appendf(nil, format, args...)) // there is nowhere to report an error
}

// Write writes to the session's output. Concurrent writes are not interleaved.
func (s *Session) Write(p []byte) (int, error) { return s.output.writeTo(s.output.out, p) }

func (s *Session) writeLine(line string) { s.writeText(line + "\n") }

func (s *Session) writeText(text string) { io.WriteString(s, text) } // there is nowhere to report an error

// printLine writes a line, letting other tasks run if the write blocks.
func (s *Session) printLine(line string) error {
	b := append(make([]byte, 0, len(line)+1), line...) // one copy, since it may be a large result
	_, err := s.stdout.Write(append(b, '\n'))
	return err
}

func (s *Session) printResults(values []lua.LValue) error {
	if len(values) == 0 {
		return nil
	}
	if len(values) == 1 { // do not print the handle of a timer, watch or asynchronous call
		if u, ok := values[0].(*lua.LUserData); ok && u.Metatable == s.handleMeta {
			return nil
		}
	}
	ctx := s.sched.current.ctx
	if s.JSON.Load() {
		text, err := luatext.ResultsJSON(ctx, values)
		if err != nil {
			return &luatext.LuaError{Text: "the code ran, but its result can't be printed as JSON: " + err.Error()}
		}
		return s.printLine(text)
	}
	for i, v := range values { // show an error object as its message, not as a table
		if e, ok := s.CallError(v); ok {
			values[i] = &lua.LUserData{Value: e}
		}
	}
	var lines []string
	if p := s.conf.Pretty; p != nil {
		s.results = values
		lines = p.Lines(values)
	} else {
		_, person := s.conf.Out.(tty.Guard)
		var err error
		if lines, err = luatext.FormatResults(ctx, values, person); err != nil {
			return &luatext.LuaError{Text: "the code ran, but its result can't be printed: " + err.Error()}
		}
	}
	return s.printLine(strings.Join(lines, "\n")) // a single write, since readline redraws after each one
}

// Results returns the most recent results, formatted without truncation.
func (s *Session) Results(ctx context.Context) (text string, err error) {
	err = s.do(ctx, func(t *task) error {
		p := s.conf.Pretty
		switch {
		case p == nil:
			return &clierr.UsageError{Text: "this command requires a terminal; without one, results are always printed in full"}
		case len(s.results) == 0:
			return &clierr.UsageError{Text: "no results yet"}
		}
		if result := unwrap[tabulated](s.results[0]); result != nil {
			var err error
			text, err = s.wholeTable(t.thread, *result)
			return err
		}
		if result := unwrap[summarized](s.results[0]); result != nil {
			text = result.text
			return nil
		}
		values, err := s.wholeResults(t.thread)
		if err != nil {
			return err
		}
		lines, err := p.AllLines(t.ctx, values)
		text = strings.Join(lines, "\n") + "\n"
		return err
	})
	return text, err
}
