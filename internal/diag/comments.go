package diag

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// A comment is a "-- syncsh: ignore" in a Lua source.
type comment struct {
	line, col int
	wholeFile bool
	codes     []Code // none stands for all
}

type comments []comment

func (all comments) cover(d Diagnostic) bool {
	return slices.ContainsFunc(all, func(c comment) bool {
		return (c.wholeFile || c.line == d.Line) && (len(c.codes) == 0 || slices.Contains(c.codes, d.Code))
	})
}

var (
	// lexeme matches the opening of a long string or comment, a line comment, or a quoted string.
	lexeme = regexp.MustCompile(`(?s)(?:--)?\[(=*)\[|--[^\r\n]*|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'`)
	// directive matches a request to ignore codes. A reason may follow in parentheses, or after
	// another "--".
	directive = regexp.MustCompile(`--\s*syncsh:\s*ignore\b((?:[\s,]+\w[\w-]*)*)`)
)

// readComments finds the comments that silence diagnostics. One that is alone on the first line
// applies to the whole file, and any other to its line. A #! line doesn't count as the first.
func readComments(source string) (found comments) {
	if !strings.Contains(source, "syncsh:") {
		return nil
	}
	source = strings.TrimPrefix(source, "\ufeff")
	firstLine := 1
	if strings.HasPrefix(source, "#") {
		source, firstLine = "--"+source, 2
	}
	line, counted := 1, 0
	for start, end := range Lexemes(source) {
		m := directive.FindStringSubmatch(source[start:end])
		if source[start] != '-' || m == nil {
			continue
		}
		line, counted = line+strings.Count(source[counted:start], "\n"), start
		before := source[strings.LastIndexByte(source[:start], '\n')+1 : start]
		c := comment{line: line, col: len(before) + 1, wholeFile: line == firstLine && strings.TrimSpace(before) == ""}
		for _, code := range strings.FieldsFunc(m[1], func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
			c.codes = append(c.codes, Code(code))
		}
		found = append(found, c)
	}
	return found
}

// Lexemes returns an iterator over the start and end offsets of the line comments and quoted
// strings in a Lua source. It skips long strings and long comments.
func Lexemes(source string) func(yield func(start, end int) bool) {
	return func(yield func(start, end int) bool) {
		for at := 0; ; {
			m := lexeme.FindStringSubmatchIndex(source[at:])
			if m == nil {
				return
			}
			start, end := at+m[0], at+m[1]
			if isLong := m[2] >= 0; isLong {
				length := strings.Index(source[end:], "]"+source[at+m[2]:at+m[3]]+"]")
				if length < 0 {
					return
				}
				end += length
			} else if !yield(start, end) {
				return
			}
			at = end
		}
	}
}
