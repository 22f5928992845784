package tty

import "strings"

const (
	columnGap = 2
	// wrapRoomMin is the minimum width for the last column. If there is less room, that
	// column's text is printed below its row.
	wrapRoomMin = 28
	wrapIndent  = "      "
)

// Columns formats rows as aligned columns, starting each row with the prefix lead. It wraps
// the last column to fit the given width. A width of 0 disables wrapping.
func Columns(rows [][]string, lead string, width int) string {
	var widths []int
	for _, r := range rows {
		for i, cell := range r[:len(r)-1] {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], Width(cell))
		}
	}
	at := Width(lead)
	for _, n := range widths {
		at += n + columnGap
	}
	var b strings.Builder
	for _, r := range rows {
		line := lead
		for i, cell := range r[:len(r)-1] {
			line += cell + strings.Repeat(" ", widths[i]-Width(cell)+columnGap)
		}
		last := r[len(r)-1]
		below := strings.Repeat(" ", at)
		switch {
		case width == 0 || at+Width(last) <= width:
			b.WriteString(strings.TrimRight(line+last, " ") + "\n")
		case width-at >= wrapRoomMin:
			b.WriteString(line + strings.Join(wrapWords(last, width-at), "\n"+below) + "\n")
		default:
			below = lead + wrapIndent
			b.WriteString(strings.TrimRight(line, " ") + "\n" + below)
			b.WriteString(strings.Join(wrapWords(last, max(width-Width(below), wrapRoomMin)), "\n"+below) + "\n")
		}
	}
	return b.String()
}

// wrapWords wraps text into lines of at most width columns, without splitting words.
func wrapWords(text string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && Width(line)+1+Width(word) > width {
			lines = append(lines, line)
			line = ""
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}

// WrapParagraphs rewraps each paragraph that exceeds the given width, using the indentation
// of its first line. A width of 0 disables wrapping.
func WrapParagraphs(text string, width int) string {
	if width == 0 {
		return text
	}
	paragraphs := strings.Split(text, "\n\n")
	for i, p := range paragraphs {
		fits := true
		for line := range strings.Lines(p) {
			fits = fits && Width(strings.TrimSuffix(line, "\n")) <= width
		}
		if !fits {
			indent := p[:len(p)-len(strings.TrimLeft(p, " "))]
			paragraphs[i] = indent + strings.Join(wrapWords(p, width-len(indent)), "\n"+indent)
		}
	}
	return strings.Join(paragraphs, "\n\n")
}
