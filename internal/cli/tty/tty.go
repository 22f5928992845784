// Package tty provides terminal output for commands: colours, columns, progress bars,
// full-screen mode and the escaping of untrusted text.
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

// Colours and attributes, as ANSI SGR parameters.
const (
	Bold   = "1"
	Red    = "31"
	Green  = "32"
	Yellow = "33"
	Grey   = "90"
)

// Reset selects the default colours and attributes.
const Reset = "\x1b[0m"

// Colours reports whether to use colours. They are disabled if NO_COLOR is non-empty (see
// no-color.org) or TERM is "dumb".
func Colours() bool { return os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" }

// Paint wraps text in the escape sequences for a colour. It returns text unchanged if
// either argument is empty.
func Paint(colour, text string) string {
	if colour == "" || text == "" {
		return text
	}
	return "\x1b[" + colour + "m" + text + Reset
}

// Is reports whether f is a terminal.
func Is(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

// Clean makes untrusted text safe to show on one line. It replaces newlines and tabs with
// spaces, and other unprintable characters with '?'.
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

// tabWidth is the display width of a tab. It must match readline's tab width, or the cursor
// would be misplaced.
const tabWidth = 4

// Width returns the display width of text, which must not contain escape sequences.
func Width(text string) (columns int) {
	return displaywidth.String(text) + tabWidth*strings.Count(text, "\t")
}

// Cut truncates text, which must not contain escape sequences, to a display width.
func Cut(text string, columns int) string {
	end := 0
	for g := displaywidth.StringGraphemes(text); g.Next(); end += len(g.Value()) {
		if columns -= Width(g.Value()); columns < 0 {
			break
		}
	}
	return text[:end]
}

// Joins reports whether a character and the text after it form one grapheme cluster.
func Joins(character, next string) bool {
	g := displaywidth.StringGraphemes(character + next)
	return g.Next() && len(g.Value()) == len(character)+len(next)
}

// Count returns n followed by a noun, in the plural unless n is 1.
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	if stem, ok := strings.CutSuffix(noun, "ry"); ok {
		return fmt.Sprintf("%d %sries", n, stem)
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
