//go:build unix

package pagetest

import (
	"regexp"
	"strings"
)

// The code in this file compares a command's output with the lines that a document shows for it.
//
// "..." matches any text within a line. A quoted string also matches without its quotes, because
// syncsh prints the quotes only to a terminal and the test uses a pipe.
//
// A document shows real log indexes, times, sessions and ids, although they differ from run to run.
// Each matches any other of its kind. In a line that has one, the padding of columns may differ too.
//
// A reader copies an index from one command's output into a later command. The test does the same:
// it remembers which index it saw in place of the document's, and runs later commands with that one.

const timePattern = `\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?Z?`

// variables lists the values that differ between runs. Each group of find marks one in a document's
// line, and any is what the output may have in its place.
var variables = []struct {
	find *regexp.Regexp
	any  string
}{
	{regexp.MustCompile(`(` + timePattern + `)`), timePattern},
	{regexp.MustCompile(`\b([0-9a-f]{32}|[0-9a-f]{16})\b`), `[0-9a-f]+`}, // a cluster, node or session
	{regexp.MustCompile(`\b([0-9a-f]{8}@\d+)`), `[0-9a-f]+@\d+`},         // a digest
	{regexp.MustCompile(`\bterm (\d+)`), `\d+`},
	{regexp.MustCompile(`\b(?:[iI]ndex(?:es)?"?[:= ] ?|undoing |ledger reuse |commit |applied )(\d+)(?: to (\d+))?`), indexPattern},
	{regexp.MustCompile(`(\d+) +` + timePattern), indexPattern},    // a call in the history
	{regexp.MustCompile(`^(\d+) +\S+ (?:=|emits) `), indexPattern}, // a line of syncsh watch
	{regexp.MustCompile(`^ +(\d+)  transfer `), indexPattern},      // a payment that undo takes back
}

// indexPattern is the only pattern with a group, so the groups of a match are its indexes.
const indexPattern = `(\d+)`

var (
	// quotedLine matches a single string as a terminal shows it, in quotes.
	quotedLine = regexp.MustCompile(`^"([^"]*)"$`)
	padding    = regexp.MustCompile(`  +`)
	// indexArguments matches the arguments of a command that are log indexes, including the 17
	// in "--at $((17 - 1))".
	indexArguments = regexp.MustCompile(`(syncsh (undo|at|diff|trace)|--(at|fix|from|to|since|until))([ =](\$\(\()?\d+\b)+`)
	digits         = regexp.MustCompile(`\d+`)
)

// linePattern returns the regular expression for a line of a document, and the indexes in the line.
func linePattern(line string) (pattern string, indexes []string) {
	type span struct {
		end int
		any string
	}
	spans := map[int]span{} // by their start
	for _, v := range variables {
		for _, at := range v.find.FindAllStringSubmatchIndex(line, -1) {
			for i := 2; i < len(at) && at[i] >= 0; i += 2 {
				spans[at[i]] = span{at[i+1], v.any}
			}
		}
	}
	literal := func(text string) string {
		text = strings.ReplaceAll(regexp.QuoteMeta(text), `\.\.\.`, ".*")
		if len(spans) > 0 {
			text = padding.ReplaceAllString(text, " +")
		}
		return text
	}
	done := 0
	for start := range len(line) {
		s, ok := spans[start]
		if !ok || start < done {
			continue
		}
		pattern += literal(line[done:start]) + s.any
		if s.any == indexPattern {
			indexes = append(indexes, line[start:s.end])
		}
		done = s.end
	}
	pattern += literal(line[done:])
	return quotedLine.ReplaceAllString(pattern, `"?$1"?`), indexes
}

// LogIndexes maps the log indexes that a document shows to those that the test has seen instead.
type LogIndexes struct {
	seen map[string]string
}

// Match reports whether a command's output matches the lines that the document shows for it. If so,
// it remembers the indexes in the output.
func (x *LogIndexes) Match(got string, want []string) bool {
	var b strings.Builder
	var shown []string
	for _, line := range want {
		pattern, indexes := linePattern(line)
		b.WriteString(pattern + "\n")
		shown = append(shown, indexes...)
	}
	groups := regexp.MustCompile(`\A` + b.String() + `\z`).FindStringSubmatch(got)
	if groups == nil {
		return false
	}
	if x.seen == nil {
		x.seen = map[string]string{}
	}
	for i, index := range shown {
		x.seen[index] = groups[i+1]
	}
	return true
}

// Translate replaces the document's indexes in a command with those that the test has seen.
func (x *LogIndexes) Translate(command string) string {
	return indexArguments.ReplaceAllStringFunc(command, func(arguments string) string {
		return digits.ReplaceAllStringFunc(arguments, func(index string) string {
			if seen, ok := x.seen[index]; ok {
				return seen
			}
			return index
		})
	})
}

// Matches reports whether a command's output matches the lines that a document shows for it.
func Matches(got string, want []string) bool {
	return new(LogIndexes).Match(got, want)
}
