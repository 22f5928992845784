package shell

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/cli/shell/shelltest"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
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

func TestExplanation(t *testing.T) {
	one := func(n int64) []byte { return codec.AppendInt(codec.AppendArrayLen(nil, 1), n) }
	value := func(n int64) command.Seen { return command.Seen{Value: codec.AppendInt(nil, n)} }
	path := codec.AppendString(codec.AppendString(codec.AppendArrayLen(nil, 2), "counter"), "value")
	for _, k := range []struct {
		of         command.Explanation
		text, json string
	}{
		{command.Explanation{
			Result: command.AppendOK(nil, 10, one(6)), Clock: 1000, Steps: command.Charge{Used: 12, Most: 100}, Bytes: command.Charge{Used: 3, Most: 200},
			Changes: []command.Changed{{Path: path, Old: value(1), New: value(6)}, {Path: path, Old: command.Seen{TooLarge: true}}},
			LeftOut: 2, Cancelled: 1,
			Events: []command.Emitted{{Object: "counter", Topic: "full", Values: one(6)}},
			Timers: []command.TimerSet{{ID: 3, Object: "counter", Method: "inc", Args: one(1), Due: 3500}},
		}, `result   6
charged  12 of 100 instructions, 3 of 200 bytes
changes  counter.value  1 -> 6
         counter.value  (too large to show) -> nil
         and 2 more
event    full by counter: 6
timer    counter:inc(1) in 2.5s
timers   1 cancelled
nothing was changed`, `{"index":10,"clock_ms":1000,"results":[6],"steps":12,"steps_max":100,"bytes":3,"bytes_max":200,` +
			`"changes":[{"path":"counter.value","old":1,"new":6},{"path":"counter.value","new":null,"old_too_large":true}],"changes_left_out":2,` +
			`"events":[{"object":"counter","topic":"full","values":[6]}],"timers":[{"id":3,"object":"counter","method":"inc","args":[1],"due_ms":3500}],"timers_cancelled":1}`},
		{command.Explanation{Result: command.AppendError(nil, 10, command.CodeScript, "counter.lua:3: no", "counter.lua:3: in function two", nil)},
			"error    script: counter.lua:3: no\ncharged  0 of 0 instructions, 0 of 0 bytes\nchanges  none\nnothing was changed",
			`{"index":10,"clock_ms":0,"error":{"code":"script","message":"counter.lua:3: no","traceback":"counter.lua:3: in function two"},"steps":0,"steps_max":0,"bytes":0,"bytes_max":0,` +
				`"changes":[],"changes_left_out":0,"events":[],"timers":[],"timers_cancelled":0}`},
	} {
		x, err := explained(command.Result{Values: command.AppendExplanation(codec.AppendArrayLen(nil, 1), &k.of)})
		if err != nil {
			t.Fatal(err)
		}
		if got := x.text(); got != k.text {
			t.Errorf("got\n%s\nwant\n%s", got, k.text)
		}
		var b strings.Builder
		if err := api.WriteJSON(&b, x); err != nil || strings.TrimSpace(b.String()) != k.json {
			t.Errorf("%v, got\n%s\nwant\n%s", err, b.String(), k.json)
		}
	}
}

func TestCallTimesText(t *testing.T) {
	ms := func(n int64) int64 { return n * 1000 }
	for _, c := range []struct {
		calls []*command.Times
		want  string
	}{
		{nil, "(20ms)"},
		{[]*command.Times{nil}, "(20ms)"},
		{[]*command.Times{{Queue: ms(1), Replicate: ms(5), Fsync: ms(3), Apply: ms(2)}}, "(20ms: queue 1ms, replicate 5ms (fsync 3ms), apply 2ms, rest 12ms)"},
		{[]*command.Times{{Queue: ms(1), Forward: ms(2)}, {Queue: ms(1), Forward: ms(3)}},
			"(20ms with 2 calls: queue 2ms, replicate 0s (fsync 0s), apply 0s, forward 5ms, rest 13ms)"},
	} {
		var sum callTimes
		for _, t := range c.calls {
			sum.add(t)
		}
		if got := sum.text(20 * time.Millisecond); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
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
		if err == nil || ErrorText(err, false)+TracebackLines(err) != want {
			t.Errorf("%s: got\n%s\nwant\n%s", which, ErrorText(err, false)+TracebackLines(err), want)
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
		if got := TracebackLines(err); got != want {
			t.Errorf("%s: got %q, want %q", input, got, want)
		}
	}
	err := &TracedError{Err: &command.Error{Code: command.CodeTimeout, Traceback: "counter.lua:2: in function inc"}, Traceback: "work.lua:1: in main chunk"}
	if got := traceback(err); got != "counter.lua:2: in function inc\nwork.lua:1: in main chunk" {
		t.Error(got)
	}
}
