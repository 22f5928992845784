package lint

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A syntax error names what only later versions of Lua have. The state machine's own message stays as it is.
func TestSyntaxOfNewerLua(t *testing.T) {
	for source, want := range map[string]string{
		"return a & b": "&", "return a&b&c": "&", "return a\n  | b": "|", "return a ~ b": "~", "return ~a": "~", "return a ~= ~b": "~",
		"return a << 2": "<<", "return a>>2": ">>", "local n <const> = 1": "<const>", "local f <close> = g()": "<close>",
		"return " + strings.Repeat(" ", 10_000) + "a & b": "&",

		"return a && b": "", "return a || b": "", "return a ~= = b": "", `return "a & b" 5`: "", "return a < < b": "",
	} {
		script := command.Script{Name: "m.lua", Source: source}
		text := Check([]command.Script{script}, nil)[0].Text
		_, hint, _ := strings.Cut(text, "; this is Lua 5.1, which has no ")
		if got, _, _ := strings.Cut(hint, ":"); got != want {
			t.Errorf("%.40s: the error is %q, expected a hint about %q", source, text, want)
		}
		if _, f := luafsm.Parse(script); strings.Contains(f.Text, "5.1") {
			t.Errorf("%.40s: the replicated message has become %q", source, f.Text)
		}
	}
}

// A deploy may not use a function that the cluster's machine version lacks, unless it tests for it.
func TestFunctionOfALaterMachineVersion(t *testing.T) {
	const refusal = "a.lua:2:46: table.check_writes requires machine version 16"
	for _, c := range []struct {
		version    int
		body, want string
	}{
		{15, "pcall(function() table.check_writes() end)", refusal},
		{15, "if table.check_writes then table.check_writes() end", ""},
		{16, "pcall(function() table.check_writes() end)", ""},
	} {
		m := luafsm.New(luafsm.Options{})
		apply(m, command.AppendUpgrade(nil, c.version))
		scripts := scriptsOf("== a.lua\nlocal A = object 'a'\nfunction A.replicated:try() " + c.body + " end")
		trial := m.Try(command.AppendDeploy(nil, 0, 0, scripts), 0, false)
		got := ""
		if _, _, errors := Deploy(&trial, scripts, nil); len(errors) > 0 {
			got, _, _ = strings.Cut(errors[0].String(), ": upgrade")
		}
		if got != c.want {
			t.Errorf("%s under version %d: got the error %q, want %q", c.body, c.version, got, c.want)
		}
	}
}
