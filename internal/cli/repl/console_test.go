package repl

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

func newTestConsole(t *testing.T) (*Console, *shelltest.Cluster, *shelltest.Buffer) {
	t.Helper()
	f, out := shelltest.New(), shelltest.NewBuffer()
	s := shell.New(shell.Config{Cluster: f, Out: out, Err: out})
	t.Cleanup(s.Close)
	if err := s.Refresh(context.Background()); err != nil {
		t.Fatal(err)
	}
	return NewConsole(s, f, "input", nil), f, out
}

// extendTabTimeout raises the timeout of Tab completion, so that completion does not time out on a
// busy host. It returns a function that restores the original timeout.
func extendTabTimeout() (restore func()) {
	original := shell.CompleteTimeout
	shell.CompleteTimeout = wiretest.Patience
	return func() { shell.CompleteTimeout = original }
}

func TestCompletion(t *testing.T) {
	t.Cleanup(extendTabTimeout())
	c, _, _ := newTestConsole(t)
	for _, tc := range []struct{ in, want string }{
		{"cou", "nter"},
		{"counter:", "get( inc( two("},
		{"print(counter:i", "nc("},
		{"counter.async:t", "wo("},
		{"counter.", "async value"},
		{"kv.data.", "x y"},
		{"kv.odd.", "c"},
		{"string.up", "per"},
		{"nosuch.", ""},
		{".st", "ale atus op"},
		{".json o", "ff n"},
		{".edit ", "counter kv lock"},
		{".watch counter.v", "alue"},
		{"?coun", "ter"},
		{"whil", "e"},
		{"?aft", "er"},
		{"?string.up", "per"},
		{`kv:set("`, `a b" c" x" y"`},
		{`kv:set("a`, ` b"`},
		{`print(kv:set('a`, " b'"},
		{`kv:set("whi`, ""},
		{"kv:set(", `"a b" "c" "x" "y"`},
		{`kv.odd["a`, ` b"`},
		{`print("cou`, ""},
		{"counter:inc(", ""},
	} {
		var got []string
		suffixes, _ := c.complete(tc.in, "")
		for _, s := range suffixes {
			got = append(got, string(s))
		}
		if g := strings.Join(got, " "); g != tc.want {
			t.Errorf("%q: got %q, want %q", tc.in, g, tc.want)
		}
	}
}

// Tab completion fetches only names from the cluster, never values, and does not wait for running
// Lua code to finish.
func TestTabIsBounded(t *testing.T) {
	c, f, out := newTestConsole(t)
	undo := extendTabTimeout()
	_, names := c.candidates("kv.data.")
	undo()
	if strings.Join(names, " ") != "x y" {
		t.Errorf("fields of kv.data: %v", names)
	}
	if asked := f.Asked(); !slices.Equal(asked, []command.QueryKind{command.Catalog, command.Keys}) {
		t.Errorf("asked %v", asked)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- c.Session.Input(ctx, "input", 1, "print('begun') while true do end") }()
	<-out.Written
	tabbed := make(chan struct{})
	go func() { c.candidates("co"); close(tabbed) }()
	select {
	case <-tabbed:
	case err := <-ended:
		t.Errorf("the loop ended: %v", err)
	}
	cancel()
	<-ended
}

func TestOverdraw(t *testing.T) {
	for _, c := range []struct {
		lines                []string
		drawn, width, height int
		want                 string
	}{
		{[]string{"a", "b"}, 0, 80, 24, "\r\x1b[Ja\nb\n"},
		{[]string{"c"}, 2, 80, 24, "\x1b[2A\r\x1b[Jc\n"},
		{[]string{"abcdef", "2", "3", "4"}, 0, 4, 4, "\r\x1b[Jabc\n2\n...\n"},
	} {
		if got := overdraw(c.lines, c.drawn, c.width, c.height); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestWatchArguments(t *testing.T) {
	c, _, _ := newTestConsole(t)
	for line, want := range map[string]string{
		".watch":                   errWatchArgs.Text,
		".watch 1s":                errWatchArgs.Text,
		".watch 1ms counter.value": "the shortest period is 100ms",
		".watch 1s counter.":       "syntax error",
	} {
		if _, err := c.Line(context.Background(), line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

// The REPL gives a hint when invalid input looks like it was meant for another shell or language.
// Valid Lua must run normally even if it looks like such input. Invalid input that resembles no
// other language must get no hint.
func TestValidLuaRuns(t *testing.T) {
	c, _, out := newTestConsole(t)
	c.pretty = &luatext.Pretty{}
	for _, tc := range []struct{ input, want string }{
		{"ttl = 5\nttl", "5\n"},
		{"set = function(x) return x end\nset(6)", "6\n"},
		{"s = [[ if so: yes\n]]\n#s", "12\n"},
		{"if counter then s = 1 else ::top:: s = 2\nend\ns", "1\n"},
	} {
		for line := range strings.SplitSeq(tc.input, "\n") {
			if _, err := c.Line(t.Context(), line); err != nil {
				t.Errorf("%s: %v", line, err)
			}
		}
		if got := out.Take(); got != tc.want {
			t.Errorf("%s: %q, want %q", tc.input, got, tc.want)
		}
	}
	if _, err := c.Line(t.Context(), "else: y"); err == nil || c.advice(err) != "" {
		t.Errorf("else: %v, %q", err, c.advice(err))
	}
}

// A script must print the same output whether it is piped into the REPL, pasted into it, or run as
// a file. Cases marked notLua use syntax that only the REPL accepts, so they are not run as files.
func TestScriptsAreLua(t *testing.T) {
	for _, tc := range []struct {
		script, want string
		notLua       bool
	}{
		{script: "if true then\n  return\nend\nprint('after the guard')", want: ""},
		{script: "print(1)\ndo return end\nprint(2)", want: "1"},
		{script: "local n = 10\n  - 3\nprint(n)", want: "7"},
		{script: "local n = 10\n\n-- why\n--[==[ a\n]] ]==]\n- 3\n* 2\n;\nprint(n)", want: "4"},
		{script: "local s = ('a')\n:upper()\n.. 'b'\nlocal t = {}\nt\n  .x\n  = s\nprint\n  (t.x)", want: "Ab"},
		{script: "local a\n, b = nil\nor 1, 2\nprint(a, b)", want: "1\t2"},
		{script: "local function f(t) print(#t) end\nf\n{\n1, 2\n}", want: "2"},
		{script: "local x = 5\nlocal function f() return x end\nlocal x = 7\nprint(f(), x)", want: "5\t7"},
		{script: "local n = 0\nlocal function inc() n = n + 1 end\ninc()\nn = n * 10\ninc()\nprint(n)", want: "11"},
		{script: "y = 1\nfunction f() return y end\nlocal y = y + 1\nprint(f(), y, _G.y)", want: "1\t2\t1"},
		{script: "local function f(n) return n < 2 and 1 or n * f(n - 1) end\nprint(f(4), select('#', ...))", want: "24\t0"},
		{script: "local i = 0\n::top::\ni = i + 1\nif i < 3 then goto top end\nprint(i)", want: "3"},
		{script: "if true then goto done end\nprint('skipped')\n::done::\nprint('done')", want: "done"},
		{script: "counter:get()\n-3\n(1 + 2)\ncounter:get()\n{4}\n.stale\nx = 1\n.stale", want: "0\n-3\n3\n0\n{4}\n.stale is off\n.stale is off", notLua: true},
		{script: "return 1\nreturn 2\nlocal z = 3 return z\nz", want: "1\n2\n3\n3", notLua: true},
	} {
		for way, run := range map[string]func(*Console) error{
			"pipe":  func(c *Console) error { return RunInput(t.Context(), c, strings.NewReader(tc.script)) },
			"paste": func(c *Console) error { _, err := c.Lines(t.Context(), tc.script); return err },
			"file":  func(c *Console) error { return c.Session.Run(t.Context(), "f.lua", tc.script, nil) },
		} {
			if tc.notLua && way == "file" {
				continue
			}
			c, _, out := newTestConsole(t)
			err := run(c)
			if got := strings.TrimSuffix(out.Take(), "\n"); err != nil || got != tc.want {
				t.Errorf("%s of %q: got %q, %v; want %q", way, tc.script, got, err, tc.want)
			}
		}
	}
}
