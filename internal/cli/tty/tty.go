// Package tty is what commands need of a terminal beside the line editor:
// colours, a bar that shows how far long work is, and the whole screen.
package tty

import (
	"fmt"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/clipperhouse/displaywidth"
	"golang.org/x/term"
)

// Parameters of the escape sequence that selects a colour.
const (
	Bold   = "1"
	Red    = "31"
	Green  = "32"
	Yellow = "33"
	Grey   = "90"
)

// Reset selects the default colours and attributes.
const Reset = "\x1b[0m"

// Colours follows no-color.org: NO_COLOR, whatever it is set to unless empty,
// turns colours off, and so does a terminal that can't show them.
func Colours() bool { return os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" }

// Paint gives a text a colour, if there is one.
func Paint(colour, text string) string {
	if colour == "" || text == "" {
		return text
	}
	return "\x1b[" + colour + "m" + text + Reset
}

// Is tells whether a file is a terminal.
func Is(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

// Clean replaces what a terminal would obey or could not show, so that a text of
// somebody else stays on its line.
func Clean(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return ' '
		case r == utf8.RuneError || !unicode.IsPrint(r):
			return '?'
		}
		return r
	}, text)
}

// tabWidth is that of the line editor, whose cursor the widths must agree with.
const tabWidth = 4

// Width is the number of columns that a text without escape sequences takes.
func Width(text string) (columns int) {
	return displaywidth.String(text) + tabWidth*strings.Count(text, "\t")
}

// Cut shortens a text without escape sequences to so many columns.
func Cut(text string, columns int) string {
	end := 0
	for g := displaywidth.StringGraphemes(text); g.Next(); end += len(g.Value()) {
		if columns -= Width(g.Value()); columns < 0 {
			break
		}
	}
	return text[:end]
}

// Joins reports whether a character and what follows it form one grapheme cluster.
func Joins(character, next string) bool {
	g := displaywidth.StringGraphemes(character + next)
	return g.Next() && len(g.Value()) == len(character)+len(next)
}

// Count returns n followed by a noun, in the plural unless n is 1.
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
