package luatext

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
)

const (
	// ExplainLinesMax is the longest explanation that a terminal shows in full.
	ExplainLinesMax = 20
	// examplesMax is how many lines of each section, and how many changed tables, a summary has.
	examplesMax = 3
)

// Text formats the whole explanation.
func (x *Explanation) Text() string {
	return strings.Join(append(x.lines(), NothingChanged), "\n")
}

func (x *Explanation) lines() (lines []string) {
	for _, part := range x.sections {
		lines = append(lines, part.format(part.lines)...)
	}
	return lines
}

// Summary is like Text, but has only the first lines of each section, and counts the others.
func (x *Explanation) Summary() string {
	var lines []string
	for _, part := range x.sections {
		total := len(part.lines)
		if part.label == changesLabel && total > examplesMax {
			total = x.differences()
		}
		lines = append(lines, part.format(part.lines[:min(len(part.lines), examplesMax)])...)
		if total <= examplesMax {
			continue
		}
		lines = append(lines, labelled("", fmt.Sprintf("and %d more", total-examplesMax)))
		if part.label == changesLabel {
			lines = append(lines, x.changeCounts()...)
		}
	}
	return strings.Join(append(lines, NothingChanged+"; .page shows more"), "\n")
}

// changeCounts returns lines that count the changes in each of the objects' fields. Removals have
// a count of their own, since the examples may not show any.
func (x *Explanation) changeCounts() []string {
	var fields []string
	counts := map[string]*changeCount{}
	for _, c := range x.Changes {
		if c.byField.total() == 0 {
			continue
		}
		if counts[c.field] == nil {
			counts[c.field] = new(changeCount)
			fields = append(fields, c.field)
		}
		counts[c.field].add(c.byField.count)
	}
	var lines []string
	for _, field := range fields[:min(len(fields), examplesMax)] {
		lines = append(lines, field+": "+counts[field].String())
	}
	if len(fields) > examplesMax {
		var others changeCount
		for _, field := range fields[examplesMax:] {
			others.add(*counts[field])
		}
		lines = append(lines, tty.Count(len(fields)-examplesMax, "other field")+": "+others.String())
	}
	if x.LeftOut > 0 {
		lines = append(lines, fmt.Sprintf("%d more that the node does not list", x.LeftOut))
	}
	return section{label: "in all", labelOnce: true}.format(lines)
}

type changeCount struct{ added, changed, removed int }

func (n *changeCount) add(more changeCount) {
	n.added += more.added
	n.changed += more.changed
	n.removed += more.removed
}

func (n *changeCount) String() string {
	var parts []string
	count := func(number int, verb string) {
		if number > 0 {
			parts = append(parts, fmt.Sprint(number, " ", verb))
		}
	}
	count(n.added, "added")
	count(n.changed, "changed")
	count(n.removed, "removed")
	return strings.Join(parts, ", ")
}
