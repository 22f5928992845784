package luacode

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// newerSyntax lists what Lua 5.3 and 5.4 have added, with its replacement. An entry applies if the first
// group of its pattern includes the position of the syntax error.
var newerSyntax = []struct {
	form *lazyregexp.Regexp
	use  string
}{
	{lazyregexp.New(`(?:^|[^&])(&)(?:[^&]|$)`), withBit32("band(a, b)")},
	{lazyregexp.New(`(?:^|[^|])(\|)(?:[^|]|$)`), withBit32("bor(a, b)")},
	{lazyregexp.New(`(~)(?:[^=]|$)`), withBit32("bxor(a, b) or .bnot(a)")},
	{lazyregexp.New(`(<<)`), withBit32("lshift(a, n)")},
	{lazyregexp.New(`(>>)`), withBit32("rshift(a, n)")},
	{lazyregexp.New(`(<const>)`), "leave it out"},
	{lazyregexp.New(`(<close>)`), "close the value yourself"},
}

func withBit32(call string) string { return `write require("bit32").` + call + ", for 32 bits" }

// VersionHint explains a syntax error at something that only later versions of Lua have, or returns "".
// Unlike SignHint, it is not part of the state machine's messages, so its text may change.
func VersionHint(source string, line, column int) string {
	lines := strings.Split(source, "\n")
	if line < 1 || line > len(lines) || column < 1 || column > len(lines[line-1]) {
		return ""
	}
	// A minified library has very long lines.
	const around = len("<const>")
	begin := max(column-1-around, 0)
	code := lines[line-1][begin:min(column+around, len(lines[line-1]))]
	at := column - 1 - begin
	for _, syntax := range newerSyntax {
		for _, m := range syntax.form.FindAllStringSubmatchIndex(code, -1) {
			if m[2] <= at && at < m[3] {
				return fmt.Sprintf("; this is Lua 5.1, which has no %s: %s", code[m[2]:m[3]], syntax.use)
			}
		}
	}
	return ""
}
