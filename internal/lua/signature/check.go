package signature

import (
	"fmt"
	"slices"
	"strings"
)

// A Fault is an error in an annotation.
type Fault struct {
	Line, Col int // one-based position in the script
	Text      string
}

// Check reports annotations that are malformed, use an undeclared type or name a parameter
// that their method lacks. The methods map holds each method's parameter names, keyed by
// the line of its definition.
func Check(source string, types Types, methods map[int][]string) (faults []Fault) {
	lines := strings.Split(source, "\n")
	var generic []string // generic type names in the current comment
	for i, line := range lines {
		at, ok := comment(line)
		if !ok {
			generic = nil
			continue
		}
		a := parse(line, at)
		generic = append(generic, a.generic...)
		report := func(col int, format string, args ...any) {
			faults = append(faults, Fault{Line: i + 1, Col: col, Text: fmt.Sprintf(format, args...)})
		}
		if a.fault != nil {
			report(a.fault.Col, "@%s: %s", a.tag, a.fault.Text)
		}
		for _, u := range a.used {
			if _, ok := types[u.name]; !ok && !slices.Contains(generic, u.name) {
				report(u.at+1, "unknown type '%s'", u.name)
			}
		}
		if a.tag != "param" || a.fault != nil {
			continue
		}
		if params, ok := methods[below(lines, i)]; ok && !slices.Contains(params, a.fields[0].Name) {
			report(a.at+1, "the method has no parameter '%s'", a.fields[0].Name)
		}
	}
	return faults
}

// below returns the one-based number of the first line after the comment at lines[i].
func below(lines []string, i int) int {
	for ; i < len(lines); i++ {
		if _, ok := comment(lines[i]); !ok {
			break
		}
	}
	return i + 1
}
