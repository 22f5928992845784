package luatext

import (
	"fmt"
	"runtime"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/codec"
)

func TestFormat(t *testing.T) {
	l := lua.NewState()
	defer l.Close()
	for _, c := range []struct{ expr, want, json string }{
		{`5`, `5`, `5`},
		{`-1.5`, `-1.5`, `-1.5`},
		{`1e15`, `1000000000000000`, `1000000000000000`},
		{`2^53`, `9.007199254740992e+15`, `9007199254740992`},
		{`0.1`, `0.1`, `0.1`},
		{`1800000000.806`, `1800000000.806`, `1800000000.806`},
		{`1/0`, `math.huge`, ``},
		{`nil`, `nil`, `null`},
		{`true`, `true`, `true`},
		{`{}`, `{}`, `{}`},
		{`{1, 2, {}}`, `{1, 2, {}}`, `[1,2,{}]`},
		{`{a = 1, b = {1, 2}}`, `{a = 1, b = {1, 2}}`, `{"a":1,"b":[1,2]}`},
		{`{1, x = 2, [true] = 3, [-1] = 4, ["a b"] = 5, [1.5] = 6, ["end"] = 7}`, `{1, [true] = 3, [-1] = 4, [1.5] = 6, ["a b"] = 5, ["end"] = 7, x = 2}`, `{"1":1,"true":3,"-1":4,"1.5":6,"a b":5,"end":7,"x":2}`},
		{`{"q\"\\\n\1"}`, `{"q\"\\\n\001"}`, `["q\"\\\n\u0001"]`},
		{`{[1] = 1, [3] = 3}`, `{1, [3] = 3}`, `{"1":1,"3":3}`},
		// The keys 1 and "1" would collide in JSON, so this table has no JSON form.
		{`{1, ["1"] = 2}`, `{1, ["1"] = 2}`, ``},
	} {
		if err := l.DoString("return " + c.expr); err != nil {
			t.Fatal(err)
		}
		v := l.Get(-1)
		l.Pop(1)
		if got := Format(v); got != c.want {
			t.Errorf("%s: %s, want %s", c.expr, got, c.want)
		}
		if got, err := JSON(t.Context(), v); got != c.json || (err != nil) != (c.json == "") {
			t.Errorf("%s: JSON %s %v, want %s", c.expr, got, err, c.json)
		}
		// Encoding and decoding the value returns it unchanged.
		b, err := Encoder{}.Value(nil, v, "value", 0)
		if err != nil {
			t.Fatal(err)
		}
		d := codec.NewDecoder(b)
		back, err := decodeValue(&d, 0)
		if err != nil || Format(back) != c.want {
			t.Errorf("%s: came back as %s, %v", c.expr, Format(back), err)
		}
	}
}

func TestFormatCycle(t *testing.T) {
	tb := &lua.LTable{Metatable: lua.LNil}
	tb.RawSetString("me", tb)
	if got := Format(tb); got != "{me = {...}}" {
		t.Fatal(got)
	}
	if _, err := (Encoder{}).Value(nil, tb, "value", 0); err == nil {
		t.Fatal("a table inside itself was sent")
	}
	if _, err := JSON(t.Context(), tb); err == nil {
		t.Fatal("a table inside itself was written")
	}
}

// A table with a large integer key, such as a customer id, must not allocate an array with that
// many elements.
func TestLargeIntegerKeys(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for id := 10_000_000; id < 10_001_000; id++ {
		b := codec.AppendMapLen(nil, 1)
		d := codec.NewDecoder(codec.AppendInt(codec.AppendInt(b, int64(id)), 1))
		v, err := decodeValue(&d, 0)
		if want := fmt.Sprintf("{[%d] = 1}", id); err != nil || Format(v) != want {
			t.Fatalf("%s, %v: want %s", Format(v), err, want)
		}
	}
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > 100<<20 {
		t.Errorf("a thousand tables with one field took %d bytes", took)
	}
}
