package shell

import (
	"context"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/wire"
)

func TestExplainShows(t *testing.T) {
	f := shelltest.New()
	s, out := newTestSession(t, f)
	ctx := context.Background()
	if err := s.Refresh(ctx); err != nil {
		t.Fatal(err)
	}
	for _, k := range []struct{ line, want, fault string }{
		{line: "counter:inc(2 + 3)", want: "changes  counter.value  0 -> 5\nnothing was changed\n"},
		{line: "counter:inc({})", want: "changes  none\nnothing was changed\n"},
		{line: "as anna counter:inc(2)", want: "changes  counter.value  0 -> 2\nnothing was changed\n"},
		{line: "\n\nas anna counter:inc(2)", want: "changes  counter.value  0 -> 2\nnothing was changed\n"},
		{line: "\n\nas anna counter:inc(1 + {})", fault: "input:3:"},
		{line: "as " + strings.Repeat("a", 65) + " counter:inc()", fault: "expected 1 to 64 letters"},
		{line: "", fault: errNoCall.Text},
		{line: "counter", fault: errNoCall.Text},
		{line: "counter.value", fault: errNoCall.Text},
		{line: "counter:inc(1), 2", fault: errNoCall.Text},
		{line: "counter:inc(", fault: errNoCall.Text},
		{line: "counter:ink(1)", fault: "no method 'ink' in counter; did you mean 'inc'?"},
		{line: "('x'):rep(2)", fault: ".explain requires a cluster object, not a string"},
		{line: "lock:where(1)", fault: "lock:where is a local method"},
		{line: "counter:inc(print)", fault: "function"},
		{line: "counter:inc(counter:get() + 1)", want: "changes  counter.value  0 -> 1\nnothing was changed\n"},
		{line: "counter:inc(counter:inc(7))", fault: "counter:inc could change the state"},
		{line: "counter:inc(await(counter.async:inc(7)))", fault: "counter:inc could change the state"},
		{line: "counter:inc(await(lock.async:where(1)))", fault: "lock:where could change the state"},
		{line: "object('other', 'counter'):inc()", fault: "object() could change the state"},
	} {
		err := s.Explain(ctx, "input", k.line)
		if got := out.Take(); !strings.HasSuffix(got, k.want) {
			t.Errorf("%s: got\n%s\nwant\n%s", k.line, got, k.want)
		}
		if (err == nil) != (k.fault == "") || (err != nil && !strings.Contains(err.Error(), k.fault)) {
			t.Errorf("%s: %v, want %q", k.line, err, k.fault)
		}
	}
	if r, err := f.Exec(ctx, wire.OpQuery, wire.Stale, command.AppendQuery(nil, "counter", "get", nil)); err != nil || string(r.Values) != "\x91\x00" {
		t.Errorf("the counter is at %x, %v", r.Values, err)
	}
}

func TestTracebacks(t *testing.T) {
	const script = `
local function inner(x)
  error("boom")
end
local function call(...)
  local r = counter:two()
  return counter:nix(...)
end
local co = coroutine.wrap(function() inner() end)
local which = ...
if which == "lua" then inner(1) end
if which == "call" then call(1) end
if which == "table" then error({code = 1}) end
if which == "one" then error("here") end
if which == "caught" then local ok = pcall(inner) error("after", 0) end
`
	for which, want := range map[string]string{
		"lua":    "work.lua:3: boom\n  work.lua:3: in function 'inner'\n  work.lua:11: in main chunk",
		"call":   "not_found: no method 'nix' in counter; it has get, inc, two\n  work.lua:7: in function 'call'\n  work.lua:12: in main chunk",
		"one":    "work.lua:14: here",
		"caught": "after\n  work.lua:15: in main chunk",
	} {
		s, _ := newTestSession(t, shelltest.New())
		err := s.Run(context.Background(), "work.lua", script, []string{which})
		if err == nil || luatext.ErrorText(err, false)+luatext.TracebackLines(err) != want {
			t.Errorf("%s: got\n%s\nwant\n%s", which, luatext.ErrorText(err, false)+luatext.TracebackLines(err), want)
		}
	}
	s, _ := newTestSession(t, shelltest.New())
	for input, want := range map[string]string{
		"error('x')":   "",
		"counter:ni()": "",
		"local function f() error('x') end local function g() f() end g()": "\n  input:1: in function 'f'\n  input:1: in function 'g'",
		"lock:fail()": "",
	} {
		err := s.Input(context.Background(), "input", 1, input)
		if got := luatext.TracebackLines(err); got != want {
			t.Errorf("%s: got %q, want %q", input, got, want)
		}
	}
	err := &luatext.TracedError{Err: &command.Error{Code: command.CodeTimeout, Traceback: "counter.lua:2: in function inc"}, Traceback: "work.lua:1: in main chunk"}
	if got := luatext.TracebackLines(err); got != "\n  counter.lua:2: in function inc\n  work.lua:1: in main chunk" {
		t.Error(got)
	}
}
