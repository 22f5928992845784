package shell

import (
	"context"
	"regexp"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// evaluate runs a Lua expression and returns its values.
func evaluate(t *testing.T, expr string) []lua.LValue {
	t.Helper()
	s, _ := newTestSession(t, shelltest.New())
	proto, err := new(Session).compileInput(expr, "test", 1)
	if err != nil {
		t.Fatal(err)
	}
	var out []lua.LValue
	err = s.do(context.Background(), func(k *task) error {
		out, err = s.callProto(k, proto)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// colourEscape matches the terminal escape sequences that set colours.
var colourEscape = regexp.MustCompile(`\x1b\[[0-9;]*m`)

func TestPretty(t *testing.T) {
	for _, c := range []struct{ name, in, want string }{
		{"scalar", "5", "5"},
		{"string", "'two\\nlines'", `"two\nlines"`},
		{"two values", "1, 'x'", "1\n\"x\""},
		{"fits", "{1, 2, {a = 'b'}}", "{1, 2, {a = \"b\"}}"},
		{"nested", "{name = 'a long enough name', list = {1, 2, 3}, ['not a name'] = {deep = {true, false}}}",
			"{\n  list = {1, 2, 3},\n  name = \"a long enough name\",\n  [\"not a name\"] = {\n    deep = {true, false},\n  },\n}"},
		{"records", "{{id = 1, owner = 'ann'}, {id = 20, owner = 'bob', open = true}, {id = 300}}",
			" id  open  owner\n  1        ann\n 20  true  bob\n300"},
		{"records by key", "{ann = {balance = 10, note = '7'}, bob = {balance = 2.5, note = ''}}",
			"KEY  balance  note\nann       10  \"7\"\nbob      2.5  \"\""},
		{"no records: a list in one", "{{id = 1, a = 'aaaaaaaaaa'}, {id = 2, list = {1, 2, 3}}}",
			"{\n  {a = \"aaaaaaaaaa\", id = 1},\n  {id = 2, list = {1, 2, 3}},\n}"},
		{"records too wide", "{{a = ('x'):rep(40)}, {a = 'y'}}",
			"{\n  {\n    a = \"" + strings.Repeat("x", 40) + "\",\n  },\n  {a = \"y\"},\n}"},
		{"string like a number", "'5'", `"5"`},
		{"escape sequences", "'\\27[2J\\155'", `"\027[2J\155"`},
		{"escape sequences as names", "{{['\\27]0;x\\7'] = 1}, {x = 1}}", "\\027]0;x\\007  x\n           1\n              1"},
		{"inside itself", "(function() local t = {name = ('x'):rep(30)} t.t = t return t end)()",
			"{\n  name = \"" + strings.Repeat("x", 30) + "\",\n  t = {...},\n}"},
	} {
		t.Run(c.name, func(t *testing.T) {
			values := evaluate(t, c.in)
			for _, colours := range []bool{false, true} {
				p := luatext.Pretty{Width: func() int { return 30 }, Colours: colours}
				got := strings.Join(p.Lines(values), "\n")
				if colours != strings.Contains(got, "\x1b[") {
					t.Errorf("colours %v: %q", colours, got)
				}
				if got = colourEscape.ReplaceAllString(got, ""); got != c.want {
					t.Errorf("colours %v: got\n%s\nwant\n%s", colours, got, c.want)
				}
			}
		})
	}
}

func TestPrettyCut(t *testing.T) {
	p := luatext.Pretty{Width: func() int { return 40 }}
	for _, c := range []struct {
		name, in     string
		wantAllLines int // number of lines without truncation
	}{
		{"list", "(function() local t = {} for i = 1, 1000 do t[i] = i end return t end)()", 169},
		{"records", "(function() local t = {} for i = 1, 1000 do t[i] = {id = i, double = 2 * i} end return t end)()", 1001},
		{"nested", "(function() local t = {} for i = 1, 100 do t['k' .. i] = {{{('x'):rep(50)}}} end return t end)()", 702},
	} {
		values := evaluate(t, c.in)
		got := p.Lines(values)
		if len(got) != luatext.PrettyLinesMax+1 || got[luatext.PrettyLinesMax] != luatext.CutText {
			t.Errorf("%s: %d lines, the last %q", c.name, len(got), got[len(got)-1])
		}
		if got, _ := p.AllLines(t.Context(), values); len(got) != c.wantAllLines {
			t.Errorf("%s: all are %d lines, want %d", c.name, len(got), c.wantAllLines)
		}
	}
	short := p.Lines(evaluate(t, "{data = (function() local t = {} for i = 1, 23 do t['k' .. i] = '語' end return t end)()}"))
	if got := strings.Join(short[:4], "\n"); len(short) != 8+4 || !strings.HasPrefix(got, "{\n  data = {  -- 23 values\n    k1 = \"語\",  k10 = \"語\", k11 = \"語\",\n    k12 = ") {
		t.Errorf("short values: %d lines, %s", len(short), got)
	}
	long := evaluate(t, "{('x'):rep(5000)}")
	if got := p.Lines(long); len(got) != 4 || got[3] != luatext.CutText || len(got[1]) > luatext.PrettyTextMax+10 {
		t.Errorf("long string: %d lines of %d bytes", len(got), len(got[1]))
	}
	if got, _ := p.AllLines(t.Context(), long); len(got) != 3 || !strings.Contains(got[1], strings.Repeat("x", 5000)) {
		t.Errorf("long string, all of it: %d lines", len(got))
	}
}

func TestHighlight(t *testing.T) {
	counter := func(name string) bool { return name == "counter" }
	for in, want := range map[string]string{
		`counter:inc(5)`:        `<34>counter<0>:inc(<36>5<0>)`,
		`local x = "a\"b" -- c`: `<35>local<0> x = <32>"a\"b"<0> <90>-- c<0>`,
		`--[[ if ]] if`:         `<90>--[[ if ]]<0> <35>if<0>`,
		`[=[ ]] -- ]=] .. 1`:    `<32>[=[ ]] -- ]=]<0> .. <36>1<0>`,
		`x = 'open`:             `x = <32>'open<0>`,
		`return nil, 1e-5, [[`:  `<35>return<0> <36>nil<0>, <36>1e-5<0>, <32>[[<0>`,
		`größe = 0x1F..x2`:      `größe = <36>0x1F..x2<0>`,
		``:                      ``,
	} {
		got := luatext.Highlight(in, counter)
		if plain := colourEscape.ReplaceAllString(got, ""); plain != in {
			t.Errorf("%q became %q", in, plain)
		}
		got = regexp.MustCompile(`\x1b\[([0-9;]*)m`).ReplaceAllString(got, "<$1>")
		if got != want {
			t.Errorf("%q: got %s, want %s", in, got, want)
		}
	}
}
