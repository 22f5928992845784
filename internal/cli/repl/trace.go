package repl

import (
	"context"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// TraceFlags are the flags of a trace or profile.
type TraceFlags struct {
	Profile, All bool
	Depth        int
}

// Options returns the options for f, given the number of rows that --all allows.
func (f TraceFlags) Options(allRows int) command.TraceOptions {
	o := command.TraceOptions{Rows: command.TraceRows, Depth: f.Depth, Unfold: f.All}
	switch {
	case f.Profile:
		o.Rows = 0
	case f.All:
		o.Rows = allRows
	}
	return o
}

// A PastTracer prints the trace of the command at a log index.
type PastTracer func(ctx context.Context, c *Console, index uint64, f TraceFlags) error

// TraceCommands returns .trace and .profile.
func TraceCommands(past PastTracer) (trace, profile DotCommand) {
	run := func(onlyCosts bool) func(context.Context, *Console, string) error {
		return func(ctx context.Context, c *Console, arg string) error {
			f, arg, err := cutTraceFlags(arg)
			if err != nil {
				return err
			}
			f.Profile = onlyCosts
			if index, err := strconv.ParseUint(arg, 10, 64); err == nil {
				return past(ctx, c, index, f)
			}
			return c.Session.Trace(ctx, c.name, c.callSource(arg), f.Options(command.TraceRowsMax))
		}
	}
	trace = DotCommand{".trace", "INDEX|CALL", "show a past call or a dry run line by line; add --all or --depth N for more or less", run(false)}
	profile = DotCommand{".profile", "INDEX|CALL", "show the costliest lines of a past call or a dry run", run(true)}
	return trace, profile
}

// withoutHistory is the PastTracer of a console that has no data directory.
func withoutHistory(_ context.Context, _ *Console, index uint64, _ TraceFlags) error {
	return clierr.Usagef("history is read from a node's data directory; run 'syncsh trace %d --data DIR'", index)
}

// traceFlag matches a flag before or after the call, where Lua would take it for a comment.
var traceFlag = lazyregexp.New(`^--(?:all|depth[ =](\d{1,4}))(?:\s+|$)|\s+--(?:all|depth[ =](\d{1,4}))$`)

func cutTraceFlags(arg string) (f TraceFlags, rest string, err error) {
	for m := traceFlag.FindStringSubmatchIndex(arg); m != nil; m = traceFlag.FindStringSubmatchIndex(arg) {
		if depth := traceFlag.ExpandString(nil, "${1}${2}", arg, m); len(depth) > 0 {
			f.Depth, _ = strconv.Atoi(string(depth)) // it has only digits
		} else {
			f.All = true
		}
		arg = arg[:m[0]] + arg[m[1]:]
	}
	if strings.HasPrefix(arg, "--") {
		return f, "", clierr.Usagef("invalid flag '%s': expected --all or --depth N", strings.Fields(arg)[0])
	}
	return f, arg, nil
}
