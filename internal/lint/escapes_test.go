package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
)

func TestEscapes(t *testing.T) {
	for source, want := range map[string]string{
		`x = "\x41"`:                    `[a.lua:1:6: Lua 5.1 has no \x escape and reads "\x41" as "x41"; write \065]`,
		"\nx = 'a\\u{e9}'":              `[a.lua:2:7: Lua 5.1 has no \u escape and reads "\u{e9}" as "u{e9}"; write \195\169]`,
		`x = "\u00e9"`:                  `[a.lua:1:6: Lua 5.1 has no \u escape and reads "\u00e9" as "u00e9"; write \195\169]`,
		`x = "C:\users"`:                `[a.lua:1:8: Lua 5.1 has no \u escape and reads "\u" as "u"; write \\ for a backslash]`,
		`x = "--[[" .. "\z a"`:          `[a.lua:1:16: Lua 5.1 has no \z escape and reads "\z" as "z"; join the parts with ..]`,
		`x = "\\x41\n\065\""`:           `[]`,
		`x = "C:\data"`:                 `[a.lua:1:8: Lua 5.1 has no \d escape and reads "\d" as "d"; write %d in a pattern, or \\ for a backslash]`,
		`x = "\ud83d"`:                  `[a.lua:1:6: Lua 5.1 has no \u escape and reads "\ud83d" as "ud83d"; write the character itself]`,
		`x = "\a\b\f\r\t\v\/"`:          `[]`,
		`x = "a\."`:                     `[a.lua:1:7: Lua 5.1 has no \. escape and reads "\." as "."; write %. in a pattern, or \\ for a backslash]`,
		`-- "\x41"`:                     `[]`,
		"--[[\n'\\x41' ]]":              `[]`,
		`x = [==[ ]] "\x41" ]==] .. ""`: `[]`,
	} {
		if got := strings.ReplaceAll(fmt.Sprint(diag.Messages(escapes([]command.Script{{Name: "a.lua", Source: source}}))), " [unknown-escape]", ""); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", source, got, want)
		}
	}
}

func TestFilesThatDeployRefuses(t *testing.T) {
	for _, c := range []struct{ name, source, want string }{
		{"my shop.lua", `object "a"`, "without spaces"},
		{"größe.lua", `object "a"`, "printable ASCII"},
		{strings.Repeat("a", 65), `object "a"`, "1 to 64 bytes"},
	} {
		found := Check([]command.Script{{Name: c.name, Source: c.source}}, nil)
		if len(found) != 1 || !strings.Contains(found[0].Text, c.want) {
			t.Errorf("%s %q: %v, want %q", c.name, c.source, found, c.want)
		}
	}
}
