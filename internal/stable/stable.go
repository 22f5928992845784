// Package stable quotes text, splits it and reads numbers exactly as Go 1.26 does, whichever Go builds it.
//
// The standard library follows new releases of Unicode, and may change how it escapes a character or
// reads an extreme numeral. Replicas that were built with different versions of Go must still produce
// the same results, errors and charges, so every package that luafsm links uses these functions instead.
// A test in internal/test/arch enforces that. Their results must never change.
//
// For the same reason, it has its own tables for folding the case of text (fold.go).
package stable

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Quote replaces strconv.Quote and the verb %q.
func Quote[S string | []byte](s S) string { return quote(string(s), IsPrint) }

// QuoteASCII replaces strconv.QuoteToASCII.
func QuoteASCII(s string) string {
	return quote(s, func(r rune) bool { return r < utf8.RuneSelf && IsPrint(r) })
}

var goEscapes = map[rune]string{
	'"': `\"`, '\\': `\\`, '\a': `\a`, '\b': `\b`, '\f': `\f`, '\n': `\n`, '\r': `\r`, '\t': `\t`, '\v': `\v`,
}

func quote(s string, printable func(rune) bool) string {
	b := []byte{'"'}
	for i, r := range s {
		switch {
		case goEscapes[r] != "":
			b = append(b, goEscapes[r]...)
		case isInvalid(r, s[i:]), r < ' ', r == 0x7f:
			b = fmt.Appendf(b, `\x%02x`, s[i])
		case printable(r):
			b = utf8.AppendRune(b, r)
		case r <= 0xffff:
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = fmt.Appendf(b, `\U%08x`, r)
		}
	}
	return string(append(b, '"'))
}

var jsonEscapes = map[rune]string{
	'"': `\"`, '\\': `\\`, '\b': `\b`, '\f': `\f`, '\n': `\n`, '\r': `\r`, '\t': `\t`,
}

// QuoteJSON replaces json.Marshal of a string. Like that, it escapes the characters that are special in
// HTML, and replaces invalid UTF-8.
func QuoteJSON(s string) string {
	b := []byte{'"'}
	for i, r := range s {
		switch {
		case jsonEscapes[r] != "":
			b = append(b, jsonEscapes[r]...)
		case isInvalid(r, s[i:]), r < ' ', strings.ContainsRune("<>&\u2028\u2029", r):
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return string(append(b, '"'))
}

// isInvalid reports whether r, which was decoded from the start of s, stands for a byte that is not UTF-8.
func isInvalid(r rune, s string) bool {
	return r == utf8.RuneError && !strings.HasPrefix(s, "\ufffd")
}

// IsPrint replaces strconv.IsPrint.
func IsPrint(r rune) bool {
	edges, _ := slices.BinarySearch(printableEdges[:], r+1) // how many are at most r
	return edges%2 == 1
}

// IsSpace replaces unicode.IsSpace.
func IsSpace(r rune) bool {
	switch r {
	case '\t', '\n', '\v', '\f', '\r', ' ', 0x85, 0xa0, 0x1680, 0x2028, 0x2029, 0x202f, 0x205f, 0x3000:
		return true
	}
	return r >= 0x2000 && r <= 0x200a
}

// TrimSpace replaces strings.TrimSpace.
func TrimSpace(s string) string { return strings.TrimFunc(s, IsSpace) }

// Fields replaces strings.Fields.
func Fields(s string) []string { return strings.FieldsFunc(s, IsSpace) }
