package repl

import (
	"testing"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

func TestHint(t *testing.T) {
	d := shelltest.New().Description()
	for in, want := range map[string]string{
		"counter:inc(":                     "counter:inc(by)  Adds `by`.",
		"print(counter:inc(1, (2":          "counter:inc(by)  Adds `by`.",
		"counter.async:inc(":               "counter:inc(by)  Adds `by`.",
		"counter:inc(1) kv:set('a(', {1, ": "kv:set(key, value)",
		"counter:inc(5)":                   "",
		"counter:icn(":                     "",
		"print(":                           "",
		"x = 1 -- counter:inc(":            "",
		".sta":                             "",
		".stale o":                         ".stale on|off  read from this node without contacting the leader",
		".explain counter:inc(":            "counter:inc(by)  Adds `by`.",
		".watch 1s counter:inc(":           "counter:inc(by)  Adds `by`.",
		".explain counter:inc(1)":          ".explain CALL  dry-run a call such as counter:inc(5); prefix it with 'as USER' to run as that user",
		"":                                 "",
	} {
		if got := hintFor(&d, dotCommands, in); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

func TestColoursContinueOnTheNextLine(t *testing.T) {
	for earlier, want := range map[string]string{
		"x = [=[ ]]": tty.Paint(luatext.ColourString, "a ]=]") + " b",
		"f( --[=[":   tty.Paint(luatext.ColourComment, "a ]=]") + " b",
		"f( -- [=[":  "a ]=] b",
	} {
		c := Console{pending: []string{earlier}}
		if got := luatext.HighlightAfter(c.openText(), "a ]=] b", nil); got != want {
			t.Errorf("after %q: got %q, want %q", earlier, got, want)
		}
	}
}
