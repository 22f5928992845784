package luatext

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// Values join their line, unless a call or a write came between. Control characters stay text.
func TestTraceLayout(t *testing.T) {
	row := func(kind string, depth uint64, text string) command.TraceRow {
		return command.TraceRow{Kind: kind, Depth: depth, Script: "a.lua", Line: 9 + depth, Text: text}
	}
	got := strings.Join(rowLines([]command.TraceRow{
		row(command.RowLine, 0, "x = f(a.b) -- \x1b[2J\n"),
		row(command.RowRead, 0, "a.b is 1"),
		row("from a later release", 0, "more"),
		row(command.RowCall, 1, "f(n = 1)"),
		row(command.RowLine, 1, "return n"),
		row(command.RowReturn, 1, "returns 1"),
		row(command.RowLocal, 0, "x = 1"),
		row(command.RowGap, 0, "2 more rounds"),
	}), "\n")
	const want = `a.lua:9   | x = f(a.b) -- \027[2J\010  --> a.b is 1; more
a.lua:10  | + f(n = 1)
a.lua:10  | | return n  --> returns 1
          |   --> x = 1
          | ... 2 more rounds`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
