package luacode

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/stable"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

var foreignSigns = []struct{ sign, use string }{
	{"!=", "write ~= for it"}, {"&&", "write and"}, {"||", "write or"}, {"!", "write not"}, {"//", "write math.floor(a / b), and -- for a comment"},
	{"++", "write x = x + 1"}, {"+=", "write x = x + y"}, {"-=", "write x = x - y"}, {"*=", "write x = x * y"}, {"/=", "write x = x / y"}, {".=", "write x = x .. y"},
	{"**", "write ^"},
}

// foreignForms lists constructs from other languages and their Lua equivalents. An entry
// applies if its pattern matches at or next to the syntax error.
var foreignForms = []struct {
	form *lazyregexp.Regexp
	use  string
}{
	{lazyregexp.New(`\bis\s+not\b`), "write x ~= nil"},
	{lazyregexp.New(`\bnot\s+in\b`), "t[k] == nil tells whether t lacks a key"},
	{lazyregexp.New(`[=(,][^=(,\n]*\S\s+if\s.*\selse\b`), "a choice is written a and b or c"},
	{lazyregexp.New(`\bfunction\b[^()]*\([^()]*=`), "a parameter has no default: write n = n or 1 in the function"},
	{lazyregexp.New(`["']\s*%\s*\([^()]*`), `write ("%d %s"):format(a, b)`},
	{lazyregexp.New(`["']\s*\.\s*join\b`), `write table.concat(t, ", ")`},
	{lazyregexp.New(`["']\s*[.:]\s*[a-z]+\(`), `write ("abc"):upper()`},
	{lazyregexp.New(`["']\s*\[`), `write ("abc"):sub(1, 1)`},
}

var (
	foreignField = lazyregexp.New(`[{,]\s*["']?\w+["']?\s*:\s*["']?\w*["']?`)
	// foreignBlock matches a Python block header, but not the end of a label (::top::).
	foreignBlock = lazyregexp.New(`\b(if|elif|elseif|else|while|for|try)\b(?:[^;]*?[^:;])??:(?:\s|$)`)
	luaBlock     = lazyregexp.New(`\b(?:then|do)\b`)
	firstWord    = lazyregexp.New(`^\w+`)
	// notCode matches strings and comments, including unterminated long ones.
	notCode = lazyregexp.New(`"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|(?:--)?\[(?:\[(?s:.*?)(?:\]\]|\z)|=+\[(?s:.*?)(?:\]=+\]|\z))|--[^\n]*`)
)

// hintBytesMax limits how much source is examined for a hint.
const hintBytesMax = 4 << 10

// lastLines joins as many trailing lines as fit in hintBytesMax, and masks their strings
// and comments. It returns "" if the last line is too long.
func lastLines(lines []string) string {
	first, size := len(lines), 0
	for first > 0 && size+len(lines[first-1]) < hintBytesMax {
		first--
		size += len(lines[first]) + 1
	}
	return notCode.ReplaceAllStringFunc(strings.Join(lines[first:], "\n"), func(s string) string {
		switch s[0] {
		case '-':
			return cover(s, ' ')
		case '[':
			return cover(s, '_')
		}
		return s[:1] + cover(s[1:len(s)-1], '_') + s[:1]
	})
}

// cover replaces every byte of s except newlines.
func cover(s string, with byte) string {
	b := []byte(s)
	for i := range b {
		if b[i] != '\n' {
			b[i] = with
		}
	}
	return string(b)
}

// SignHint suggests the Lua equivalent of another language's operator or construct at the
// position of a syntax error. It returns "" if it recognises none.
func SignHint(source string, line, column int) string {
	lines := strings.Split(source, "\n")
	noSuchLine := line < 1 || line > len(lines)
	if noSuchLine || column < 1 || column > len(lines[line-1]) || len(lines[line-1]) >= hintBytesMax {
		return ""
	}
	code := lastLines(lines[:line])
	begin := len(code) - len(lines[line-1])
	first := begin + column - 1
	last := first
	for first > begin && isWord(code[first]) && isWord(code[first-1]) {
		first--
	}
	for last+1 < len(code) && isWord(code[last]) && isWord(code[last+1]) {
		last++
	}
	near := func(form *lazyregexp.Regexp) bool {
		return slices.ContainsFunc(form.FindAllStringIndex(code, -1), func(m []int) bool {
			return m[0] <= last && first <= m[1] && !luaBlock.MatchString(code[m[0]:m[1]])
		})
	}
	sign := code[max(begin+column-2, begin):min(begin+column+1, len(code))] // a two-character operator may start or end there
	for _, f := range foreignSigns {
		if strings.Contains(sign, f.sign) {
			return fmt.Sprintf("; Lua has no %s: %s", f.sign, f.use)
		}
	}
	for _, f := range foreignForms {
		if near(f.form) {
			return "; " + f.use
		}
	}
	before := stable.TrimSpace(code[begin:first])
	inTable := strings.Count(code[:first], "{") > strings.Count(code[:first], "}")
	if inTable && near(foreignField) {
		return `; a field of a table is written {name = "ann"}, or {["a b"] = 1}`
	}
	if hint := BlockHint(code[:last+1], line); hint != "" {
		return "; " + hint
	}
	if hint := wordHint(strings.Split(code[:last+1], "\n")); hint != "" {
		return hint
	}
	switch at := code[first]; {
	case at == '#' && before == "":
		return "; a comment begins with --"
	case at == '?':
		return "; a choice is written a and b or c"
	case at == '[' && !strings.HasSuffix(before, "}"):
		return "; a list is written {1, 2}"
	case at == '{' && blocks[firstWord.FindString(before)] != "":
		return "; a block is written " + blocks[firstWord.FindString(before)]
	}
	return ""
}

// blocks maps keywords that start a block in other languages to the Lua syntax.
var blocks = map[string]string{
	"if": ifBlock, "elif": ifBlock, "elseif": ifBlock, "else": ifBlock, "while": "while x do ... end", "for": "for k, v in pairs(t) do ... end",
	"function": "function f(x) ... end", "try": "do ... end, and pcall(f) catches errors",
}

const ifBlock = "if x then ... end"

// BlockHint suggests Lua's syntax if the last block in the given code was opened with a
// colon, as in Python. The line argument is the number of the code's last line.
func BlockHint(code string, line int) string {
	code = lastLines(strings.Split(code, "\n"))
	if heads := luaBlock.FindAllStringIndex(code, -1); heads != nil {
		code = code[heads[len(heads)-1][1]:]
	}
	found := foreignBlock.FindAllStringSubmatchIndex(code, -1)
	if found == nil {
		return ""
	}
	m, place := found[len(found)-1], ""
	if below := strings.Count(code[m[3]:], "\n"); below > 0 {
		place = fmt.Sprintf("line %d: ", line-below)
	}
	return place + "a block is written " + blocks[code[m[2]:m[3]]]
}

// UnfinishedHint explains an unexpected end of source that is caused by a Python-style
// block or by an "else if" without its own end.
func UnfinishedHint(source string, tokens []ast.Token) string {
	source = strings.TrimRight(source, " \n")
	if hint := BlockHint(source, strings.Count(source, "\n")+1); hint != "" {
		return "; " + hint
	}
	return elseIfHint(tokens)
}

var foreignWords = map[string]string{
	"elif": "write elseif", "elsif": "write elseif", "def": "write function f(x) ... end", "let": "write local", "const": "write local", "var": "write local",
	"del": "write t[k] = nil", "delete": "write t[k] = nil", "try": "pcall(f) catches errors", "continue": "put what is left out into if ... end",
	"raise": "write error(\"text\")", "throw": "write error(\"text\")", "assert": "write assert(x, \"text\")",
	"in": "t[k] ~= nil tells whether t has a key", "is": "write ==", "if": "a choice is written a and b or c", "lambda": "write function(x) return x end",
	"switch": "write if a == 1 then ... elseif a == 2 then ... end", "class": "an object begins with local Stock = object \"stock\"", "new": "a table is written {name = 1}",
}

// wordHint returns a hint if one of the last two words is another language's keyword.
func wordHint(lines []string) string {
	words := stable.Fields(lines[len(lines)-1])
	if len(words) == 0 {
		return ""
	}
	at, before := words[len(words)-1], ""
	if len(words) > 1 {
		before = words[len(words)-2]
	} else if len(lines) > 1 {
		before = stable.TrimSpace(lines[len(lines)-2]) // for example, "continue" on a line of its own
	}
	if use := foreignWords[at]; use != "" && (len(words) > 1 || at != "if") { // a Lua statement may begin with "if"
		return "; " + use
	}
	if use := foreignWords[before]; use != "" && before != "in" && before != "if" {
		return "; " + use
	}
	return ""
}

func isWord(c byte) bool {
	digit := c >= '0' && c <= '9'
	letter := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')
	return c == '_' || digit || letter
}

func elseIfHint(tokens []ast.Token) string {
	for i := 1; i < len(tokens); i++ {
		if a, b := tokens[i-1], tokens[i]; a.Type == parse.TElse && b.Type == parse.TIf && a.Pos.Line == b.Pos.Line {
			return fmt.Sprintf("; else if at line %d needs an end of its own: write elseif", a.Pos.Line)
		}
	}
	return ""
}

var foreignNames = map[string]string{
	"null": "nil", "None": "nil, and ~= nil for is not None", "undefined": "nil", "True": "true", "False": "false", "this": "self",
	"len": "#t for the length of a list or a text", "str": "tostring(v)", "int": "math.floor(tonumber(v))", "float": "tonumber(v)",
	"range": "for i = 1, n do ... end", "isinstance": "type(v) == \"string\"", "raise": "error(text)", "throw": "error(text)",
	"enumerate": "for i, v in ipairs(t) do ... end", "append": "t[#t + 1] = v", "time": "sleep(1) to wait, now() for the time in seconds", "datetime": "now() for the time in seconds",
	"round": "math.floor(x + 0.5)", "abs": "math.abs(x)", "min": "math.min(a, b)", "max": "math.max(a, b)", "sorted": "table.sort(t)",
	"f": `"a " .. x for f"a {x}"`,
}

// NameHint suggests the Lua equivalent of another language's name, or returns "".
func NameHint(name string) string {
	if n := foreignNames[name]; n != "" {
		return "; write " + n
	}
	return ""
}
