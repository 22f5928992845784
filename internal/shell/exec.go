package shell

import (
	"context"
	"errors"
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// A Chunk is Lua code that runs in the cluster, with the arguments that it receives as "...".
type Chunk struct {
	Source string
	Args   []lua.LValue
}

func (c Chunk) code() string { return command.ChunkCode(c.Source) }

// Incomplete reports whether the chunk's source ends in the middle of a statement.
func (c Chunk) Incomplete() bool {
	_, err := parseChunk(c.code(), command.ChunkName)
	return errors.Is(err, ErrIncomplete)
}

// check rejects a chunk that is valid Lua, but would not do what its author meant. Syntax errors
// are left for the cluster to report.
func (c Chunk) check() error {
	code := c.code()
	statements, err := parseChunk(code, command.ChunkName)
	if err != nil {
		return nil
	}
	if flag := lint.CommentedFlag(code); flag != "" {
		meant := "--read-only"
		if strings.Contains(flag, "--dry") {
			meant = "--dry-run"
		}
		return &clierr.UsageError{Text: fmt.Sprintf("%s inside the code is only a Lua comment; use: syncsh exec %s 'CODE'", flag, meant)}
	}
	if len(statements) == 0 {
		return &clierr.UsageError{Text: "the code has no statements; a comment runs to the end of its line, so were line breaks lost?"}
	}
	switch taken := lint.ArgumentsTaken(code); {
	case len(c.Args) <= taken:
		return nil
	case taken == 0:
		return &clierr.UsageError{Text: `the code doesn't use "...", so it would ignore the further arguments; quote all statements as one argument`}
	default:
		return &clierr.UsageError{Text: fmt.Sprintf("the code takes %d of the %d arguments, so it would ignore the rest; quote an argument that contains spaces", taken, len(c.Args))}
	}
}

// trailingFlag returns the flag of "syncsh exec" that the last line of client code has as a
// comment, or "". Comments on earlier lines, and input that is only a comment, don't count.
func trailingFlag(source string) string {
	source = strings.TrimSpace(source)
	lastLine := source[strings.LastIndexByte(source, '\n')+1:]
	if !strings.Contains(lastLine, "--") || strings.HasPrefix(strings.TrimSpace(lastLine), "--") {
		return ""
	}
	if flag := lint.CommentedFlag(Chunk{Source: source}.code()); strings.Contains(lastLine, flag) {
		return flag
	}
	return ""
}

// RejectDryRun returns an error if client code ends in --dry-run, because it would run for real.
func RejectDryRun(source string) error {
	if trailingFlag(source) == "--dry-run" {
		return &clierr.UsageError{Text: "--dry-run is only a Lua comment here, so the code was not run; use: syncsh exec --dry-run 'CODE'"}
	}
	return nil
}

// Exec runs a chunk as one replicated call, and prints its results.
func (s *Session) Exec(ctx context.Context, c Chunk) error {
	return s.sendChunk(ctx, c, 0, s.printChunkResults)
}

// ExecReadOnly runs a chunk as a query, and prints its results.
func (s *Session) ExecReadOnly(ctx context.Context, c Chunk) error {
	return s.sendChunk(ctx, c, command.ExecReadOnly, s.printChunkResults)
}

// ExecDryRun prints what Exec would do, as Explain does, and reports whether that is anything
// besides returning values. If the chunk would fail, it returns that error instead.
func (s *Session) ExecDryRun(ctx context.Context, c Chunk) (hasEffects bool, err error) {
	err = s.sendChunk(ctx, c, command.ExecDryRun, func(r command.Result) error {
		e, result, err := command.DecodeDryRun(r.Values)
		if err != nil {
			return fmt.Errorf("invalid response from the cluster: %w", err)
		}
		if err := result.Err(); err != nil {
			return err
		}
		x, err := luatext.DecodeExplanation(r)
		if err != nil {
			return fmt.Errorf("invalid response from the cluster: %w", err)
		}
		hasEffects = len(e.Changes)+len(e.Events)+len(e.Timers) > 0 || e.LeftOut+e.Cancelled > 0
		if s.JSON.Load() {
			return jsonvalue.WriteLine(s, x)
		}
		return s.printLine(s.explanationText(x))
	})
	return hasEffects, err
}

// sendChunk sends a chunk as a query of the given kind, or as a command if the kind is 0. It
// passes a successful result to show.
func (s *Session) sendChunk(ctx context.Context, c Chunk, kind command.QueryKind, show func(command.Result) error) error {
	if err := c.check(); err != nil {
		return err
	}
	return s.do(ctx, func(t *task) error {
		args, err := luatext.EncodeArgs(t.ctx, c.Args)
		if err != nil {
			return err
		}
		s.Review(command.ChunkName, 1, c.code())
		var r command.Result
		if kind == 0 {
			r, err = s.request(t.thread, wire.OpPropose, wire.Linearizable, command.AppendExec(nil, c.code(), args))
		} else {
			r, err = s.request(t.thread, wire.OpQuery, s.mode(), command.AppendExecQuery(nil, kind, c.code(), args))
		}
		if err != nil {
			return err
		}
		return show(r)
	})
}

func (s *Session) printChunkResults(r command.Result) error {
	values, err := luatext.DecodeValues(r.Values)
	if err != nil {
		return fmt.Errorf("invalid response from the cluster: %w", err)
	}
	if s.JSON.Load() && len(values) == 0 {
		return s.printLine("null")
	}
	return s.printResults(values)
}
