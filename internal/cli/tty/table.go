package tty

import (
	"io"
	"strings"
	"text/tabwriter"
)

// NewTable returns a writer that aligns tab-separated cells. The caller must flush it.
func NewTable(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 0, 2, ' ', 0) }

// OneLine returns the text of an error, which may be several joined ones, as one line.
func OneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// OneCell collapses whitespace, so that text from a script stays within one table cell.
func OneCell(text string) string { return strings.Join(strings.Fields(text), " ") }
