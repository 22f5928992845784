package lint

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lua/luatoken"
)

var escape = lazyregexp.New(`(?s)\\(?:x[[:xdigit:]]{2}|u\{[[:xdigit:]]+\}|u[[:xdigit:]]{4}|.)`)

// escapes reports a backslash before a letter that is no escape in Lua 5.1, such as the \x, \u
// and \z of later versions, or before a special character of patterns. Lua 5.1 drops the
// backslash, so "\x41" is "x41".
func escapes(scripts []command.Script) (out []diag.Diagnostic) {
	for _, s := range scripts {
		for _, d := range EscapesIn(s.Source) {
			out = append(out, d.At(s.Name, d.Line, d.Col))
		}
	}
	return out
}

// EscapesIn is like escapes, for a piece of Lua that is not a script. The positions have no file.
func EscapesIn(source string) (out []diag.Diagnostic) {
	if !strings.Contains(source, `\`) {
		return nil
	}
	text := strings.TrimPrefix(source, "\ufeff")
	for start, token := range luatoken.All(text) {
		if token.Kind != luatoken.String {
			continue
		}
		for _, m := range escape.FindAllStringIndex(token.Text, -1) {
			before, found := text[:start+m[0]], text[start+m[0]:start+m[1]]
			if advice := escapeAdvice(found); advice != "" && len(out) < findingsMax {
				d := diag.New(diag.UnknownEscape, `Lua 5.1 has no %s escape and reads "%s" as "%s"; %s`, found[:2], found, found[1:], advice)
				out = append(out, d.At("", strings.Count(before, "\n")+1, len(before)-strings.LastIndexByte(before, '\n')))
			}
		}
	}
	return out
}

// escapeAdvice suggests a replacement for an invalid escape. It returns "" for a valid one.
func escapeAdvice(found string) string {
	n, err := strconv.ParseUint(strings.Trim(found[2:], "{}"), 16, 31)
	var meant []byte
	switch kind := found[1]; {
	case kind == 'z':
		return "join the parts with .."
	case strings.ContainsRune("dswDSW.()+-*?^$", rune(kind)): // as in a regular expression
		return "write %" + found[1:] + ` in a pattern, or \\ for a backslash`
	case !strings.ContainsRune("ceghijklmopquxyABCEFGHIJKLMNOPQRTUVXYZ", rune(kind)):
		return ""
	case err != nil:
		return `write \\ for a backslash`
	case !utf8.ValidRune(rune(n)): // half of a surrogate pair, as in JSON
		return "write the character itself"
	case kind == 'x':
		meant = []byte{byte(n)}
	default:
		meant = []byte(string(rune(n)))
	}
	advice := "write "
	for _, b := range meant {
		advice += fmt.Sprintf(`\%03d`, b)
	}
	return advice
}
