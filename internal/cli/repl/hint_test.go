package repl

import (
	"testing"

	"github.com/syncsh/syncsh/internal/cli/shell/shelltest"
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
