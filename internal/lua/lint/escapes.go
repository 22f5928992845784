package lint

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

var (
	// lexeme matches the opening of a long string or comment, a line comment, or a
	// quoted string.
	lexeme = regexp.MustCompile(`(?s)(?:--)?\[(=*)\[|--[^\r\n]*|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'`)
	escape = regexp.MustCompile(`(?s)\\(?:x[[:xdigit:]]{2}|u\{[[:xdigit:]]+\}|u[[:xdigit:]]{4}|.)`)
)

// Escapes reports a backslash before a letter that is no escape in Lua 5.1, such as the \x, \u
// and \z of later versions, or before a special character of patterns. Lua 5.1 drops the
// backslash, so "\x41" is "x41".
func Escapes(scripts []command.Script) (out []luafsm.Finding) {
	for _, s := range scripts {
		if !strings.Contains(s.Source, `\`) {
			continue
		}
		text, earlier := strings.TrimPrefix(s.Source, "\ufeff"), len(out)
		for _, quoted := range quotedStrings(text) {
			for _, m := range escape.FindAllStringIndex(text[quoted[0]:quoted[1]], -1) {
				before, found := text[:quoted[0]+m[0]], text[quoted[0]+m[0]:quoted[0]+m[1]]
				if advice := escapeAdvice(found); advice != "" && len(out)-earlier <= findingsMax {
					out = append(out, luafsm.Finding{
						File: s.Name, Line: strings.Count(before, "\n") + 1, Col: len(before) - strings.LastIndexByte(before, '\n'),
						Text: fmt.Sprintf(`Lua 5.1 has no %s escape and reads "%s" as "%s"; %s`, found[:2], found, found[1:], advice),
					})
				}
			}
		}
	}
	return limited(out, findingsMax)
}

// EscapesIn is like Escapes, for a piece of Lua that is not a script.
func EscapesIn(source string) []luafsm.Finding {
	return Escapes([]command.Script{{Source: source}})
}

func quotedStrings(text string) (out [][2]int) {
	for at := 0; ; {
		m := lexeme.FindStringSubmatchIndex(text[at:])
		if m == nil {
			return out
		}
		start, end := at+m[0], at+m[1]
		if m[2] >= 0 {
			length := strings.Index(text[end:], "]"+text[at+m[2]:at+m[3]]+"]")
			if length < 0 {
				return out
			}
			end += length
		} else if text[start] != '-' {
			out = append(out, [2]int{start, end})
		}
		at = end
	}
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
