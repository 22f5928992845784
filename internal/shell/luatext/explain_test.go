package luatext

import (
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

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
		x, err := DecodeExplanation(command.Result{Values: command.AppendExplanation(codec.AppendArrayLen(nil, 1), &k.of)})
		if err != nil {
			t.Fatal(err)
		}
		if got := x.Text(); got != k.text {
			t.Errorf("got\n%s\nwant\n%s", got, k.text)
		}
		var b strings.Builder
		if err := jsonvalue.WriteLine(&b, x); err != nil || strings.TrimSpace(b.String()) != k.json {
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
		var sum CallTimes
		for _, t := range c.calls {
			sum.Add(t)
		}
		if got := sum.Text(20 * time.Millisecond); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}
