package tty

import (
	"iter"
	"strings"
)

// A Cell is a span of text within a line.
type Cell struct {
	Text   string
	Colour string
	Right  bool // right-align the text in its column
}

// Aligned is rows that are arranged in columns, two spaces apart.
type Aligned struct {
	rows   [][]Cell
	widths []int
}

// Align measures the columns of rows. A row with fewer cells than the first is treated as free text
// and does not affect column widths.
func Align(rows [][]Cell) Aligned {
	var widths []int
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			if len(row) >= len(rows[0]) {
				widths[i] = max(widths[i], Width(c.Text))
			}
		}
	}
	return Aligned{rows, widths}
}

// Width returns the width of a row that has all columns.
func (a Aligned) Width() int {
	total := columnGap * max(len(a.widths)-1, 0)
	for _, width := range a.widths {
		total += width
	}
	return total
}

// Rows iterates over the rows, with padding cells inserted. Each row overwrites the previous one.
func (a Aligned) Rows() iter.Seq[[]Cell] {
	return func(yield func([]Cell) bool) {
		var padded []Cell
		for _, row := range a.rows {
			padded = padded[:0]
			for i, c := range row {
				pad := Cell{Text: strings.Repeat(" ", max(a.widths[i]-Width(c.Text), 0))}
				if c.Right {
					padded = append(padded, pad, c)
				} else {
					padded = append(padded, c, pad)
				}
				if i < len(row)-1 {
					padded = append(padded, Cell{Text: strings.Repeat(" ", columnGap)})
				}
			}
			if !yield(padded) {
				return
			}
		}
	}
}

// Line joins cells into a line, truncated to the given width. A width of 0 means no limit.
func Line(cells []Cell, width int, colours bool) string {
	size := 0
	for _, c := range cells {
		size += len(c.Text)
	}
	var b strings.Builder
	b.Grow(size)
	left := width
	for _, c := range cells {
		if width > 0 {
			c.Text = Cut(c.Text, left)
			left -= Width(c.Text)
		}
		if colours {
			c.Text = Paint(c.Colour, c.Text)
		}
		b.WriteString(c.Text)
	}
	return strings.TrimRight(b.String(), " ")
}
