package diag

import (
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lua/luatoken"
	"github.com/syncsh/syncsh/internal/stable"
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

// directive matches a request to ignore codes. A reason may follow in parentheses, or after
// another "--".
var directive = regexp.MustCompile(`--\s*syncsh:\s*ignore\b((?:[\s,]+\w[\w-]*)*)`)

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
	for start, token := range luatoken.All(source) {
		if token.Kind != luatoken.Comment {
			continue
		}
		m := directive.FindStringSubmatch(token.Text)
		if m == nil {
			continue
		}
		line, counted = line+strings.Count(source[counted:start], "\n"), start
		before := source[strings.LastIndexByte(source[:start], '\n')+1 : start]
		c := comment{line: line, col: len(before) + 1, wholeFile: line == firstLine && stable.TrimSpace(before) == ""}
		for _, code := range strings.FieldsFunc(m[1], func(r rune) bool { return r == ',' || stable.IsSpace(r) }) {
			c.codes = append(c.codes, Code(code))
		}
		found = append(found, c)
	}
	return found
}
