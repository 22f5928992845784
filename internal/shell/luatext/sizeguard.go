package luatext

import (
	"context"
	"fmt"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatable"
)

const (
	// argumentBytesMax is the size of the largest request that a client sends.
	argumentBytesMax = 64 << 20
	// textBytesMax and valuesMax limit a table that is printed or encoded as JSON.
	textBytesMax = 1 << 30
	valuesMax    = 100_000_000
	// cyclesMax limits the cycles in a printed table. Tables that all refer to each other have far
	// more paths than an extent shows.
	cyclesMax = 10_000_000
	// guardBytes is how much is written between two checks.
	guardBytes = 64 << 10
)

const repetitionHint = "a table counts each time it appears"

var (
	ErrArgumentsTooLarge = &command.Error{
		Code:    command.CodeBadArgument,
		Message: fmt.Sprintf("request too large: the arguments exceed the limit of %d bytes; %s", argumentBytesMax, repetitionHint),
	}
	errTextTooLarge = &LuaError{Text: "table too large to convert to text; " + repetitionHint}
)

// A SizeGuard stops the conversion of values that are too large, or whose task is interrupted.
// Memory is no bound on their size: t = {t, t}, sixty times over, takes a few kilobytes.
type SizeGuard struct {
	ctx      context.Context
	values   []lua.LValue // nil once they are measured
	bytesMax int
	tooLarge error
	checked  int // the size of the output at the last check
}

func argumentGuard(ctx context.Context, args []lua.LValue) *SizeGuard {
	return &SizeGuard{ctx: ctx, values: args, bytesMax: argumentBytesMax, tooLarge: ErrArgumentsTooLarge}
}

// TextGuard returns a guard for converting values to text or JSON.
func TextGuard(ctx context.Context, values ...lua.LValue) *SizeGuard {
	return &SizeGuard{ctx: ctx, values: values, bytesMax: textBytesMax, tooLarge: errTextTooLarge}
}

// check returns an error if the conversion must stop, given the size of its output so far. Small
// values are never measured. A nil guard allows everything.
func (g *SizeGuard) check(written int) error {
	if g == nil || written-g.checked < guardBytes {
		return nil
	}
	if g.ctx.Err() != nil {
		return clierr.ErrInterrupted
	}
	var whole extent
	known := extents{}
	for _, v := range g.values {
		whole.include(known.measure(v, 0))
	}
	if written > g.bytesMax || whole.bytes > float64(g.bytesMax) || whole.values > valuesMax {
		return g.tooLarge
	}
	g.values = nil
	g.checked = written
	return nil
}

// An extent is a lower bound of a value's size in any notation. Integers would overflow.
type extent struct {
	values, bytes float64
	levels        int // of nested tables
}

func (e *extent) include(part extent) {
	e.values += part.values
	e.bytes += part.bytes
	e.levels = max(e.levels, part.levels+1)
}

// extents holds the tables that have been measured, so that each is visited once.
type extents map[*lua.LTable]extent

func (known extents) measure(v lua.LValue, depth int) extent {
	e := extent{values: 1, bytes: 1}
	switch v := v.(type) {
	case lua.LString:
		e.bytes += float64(len(v))
	case *lua.LTable:
		earlier, seen := known[v]
		if depth >= depthMax || depth+earlier.levels > depthMax { // it would be cut short
			return e
		}
		if seen {
			return earlier
		}
		known[v] = e // for a cycle
		luatable.ForEach(v, func(key, value lua.LValue) {
			switch key := key.(type) {
			case lua.LString:
				e.bytes += float64(len(key))
			case *lua.LTable:
				e.include(known.measure(key, depth+1))
			}
			e.include(known.measure(value, depth+1))
		})
		known[v] = e
	}
	return e
}
