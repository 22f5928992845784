package tty

import "strings"

// A Cell is a span of text within a line.
type Cell struct {
	Text   string
	Colour string
	Right  bool // right-align the text in its column
}

// Align arranges rows in columns, two spaces apart, by inserting padding cells. A row with
// fewer cells than the first is treated as free text and does not affect column widths.
func Align(rows [][]Cell) [][]Cell {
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
	aligned := make([][]Cell, len(rows))
	for at, row := range rows {
		for i, c := range row {
			pad := Cell{Text: strings.Repeat(" ", max(widths[i]-Width(c.Text), 0))}
			if c.Right {
				aligned[at] = append(aligned[at], pad, c)
			} else {
				aligned[at] = append(aligned[at], c, pad)
			}
			if i < len(row)-1 {
				aligned[at] = append(aligned[at], Cell{Text: strings.Repeat(" ", columnGap)})
			}
		}
	}
	return aligned
}

// Line joins cells into a line, truncated to the given width. A width of 0 means no limit.
func Line(cells []Cell, width int, colours bool) string {
	var b strings.Builder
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
