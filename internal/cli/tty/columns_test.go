package tty

import (
	"strings"
	"testing"
)

func TestColumns(t *testing.T) {
	rows := [][]string{
		{"counter:inc(by)", "replicated", "Adds `by` (default 1) and returns the new value."},
		{"counter:get()", "query", "Returns it."},
	}
	for width, want := range map[int]string{
		0: "  counter:inc(by)  replicated  Adds `by` (default 1) and returns the new value.\n" +
			"  counter:get()    query       Returns it.\n",
		60: "  counter:inc(by)  replicated  Adds `by` (default 1) and\n" +
			"                               returns the new value.\n" +
			"  counter:get()    query       Returns it.\n",
		40: "  counter:inc(by)  replicated\n        Adds `by` (default 1) and\n        returns the new value.\n" +
			"  counter:get()    query\n        Returns it.\n",
	} {
		if got := Columns(rows, "  ", width); got != want {
			t.Errorf("width %d:\n%s\nwant\n%s", width, got, want)
		}
	}
}

// WrapParagraphs must rewrap a paragraph only if one of its lines is wider than the given width.
// Other paragraphs must keep their line breaks.
func TestWrapParagraphs(t *testing.T) {
	text := "  one two three four\n  five\n\n  six\n  seven"
	if got, want := WrapParagraphs(text, 12), "  one two\n  three four\n  five\n\n  six\n  seven"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, width := range []int{0, 20, 80} {
		if got := WrapParagraphs(text, width); got != text {
			t.Errorf("width %d: %q", width, got)
		}
	}
	for line := range strings.SplitSeq(WrapParagraphs(strings.Repeat("word ", 50), 30), "\n") {
		if Width(line) > 30 {
			t.Errorf("%q is too long", line)
		}
	}
}
