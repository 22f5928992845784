package repl

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/chzyer/readline"

	"github.com/syncsh/syncsh/internal/cli/tty"
)

// cells encodes the input for readline, which supports only a single line of characters
// that are one column wide. Each line break, tab or wide character is stored as a
// placeholder rune, followed by enough filler runes to reach its display width. A line
// break is padded to the end of the terminal row.
//
// A long paste is stored as one placeholder and shown abbreviated, because readline redraws
// the whole line on every key.
type cells struct {
	mu    sync.Mutex
	texts []string // texts[i] is the text of the placeholder firstPlaceholder+i
	known map[string]rune
	last  []rune // readline's line after the most recent key press
	at    int    // the cursor position in c.last

	moving bool // the cursor must move to c.target
	target int

	deleting bool // the character under the cursor must be deleted
}

const (
	// Placeholders and fillers are private-use code points, which users do not type.
	firstPlaceholder = 0x100000
	lastPlaceholder  = 0x10fffd
	filler           = '\uf8ff'

	// Text that exceeds either limit is shown abbreviated.
	shownCharactersMax = 5000
	shownLinesMax      = 100
	previewColumns     = 30
)

// placeholder returns the placeholder for text, allocating one if needed.
func (c *cells) placeholder(text string) rune {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, ok := c.known[text]
	if !ok {
		if r = firstPlaceholder + rune(len(c.texts)); r > lastPlaceholder {
			return unicode.ReplacementChar
		}
		if c.known == nil {
			c.known = map[string]rune{}
		}
		c.texts, c.known[text] = append(c.texts, text), r
	}
	return r
}

// textOf returns the text of the placeholder r, or r itself if it is not a placeholder.
func (c *cells) textOf(r rune) (text string, isPlaceholder bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := int(r) - firstPlaceholder; i >= 0 && i < len(c.texts) {
		return c.texts[i], true
	}
	return string(r), false
}

// text decodes readline's line into the text that the user entered.
func (c *cells) text(line []rune) string {
	var b strings.Builder
	for _, r := range line {
		if r != filler {
			text, _ := c.textOf(r)
			b.WriteString(text)
		}
	}
	return b.String()
}

// stored encodes text for readline's history. History search can find the text, unless it
// is so long that it is abbreviated.
func (c *cells) stored(text string) string {
	if isLong(text) {
		return string(c.placeholder(text))
	}
	return strings.ReplaceAll(text, "\n", string(c.placeholder("\n")))
}

func isLong(text string) bool {
	return utf8.RuneCountInString(text) > shownCharactersMax || strings.Count(text, "\n") >= shownLinesMax
}

// look returns the display form of a placeholder's text.
func look(text string) string {
	switch {
	case text == "\n":
		return " "
	case text == "\t":
		return strings.Repeat(" ", readline.TabWidth)
	case isLong(text):
		first, _, more := strings.Cut(strings.TrimSpace(text), "\n")
		size := fmt.Sprintf("[%d characters]", utf8.RuneCountInString(text))
		if more {
			size = fmt.Sprintf("[%d lines]", strings.Count(strings.TrimRight(text, "\n"), "\n")+1)
		}
		return tty.Cut(strings.ReplaceAll(first, "\t", " "), previewColumns) + "... " + size
	case tty.Width(text) == 1 || tty.Width(text) == 2:
		return text
	}
	return " " // a placeholder for pasted text that layOut has not expanded yet
}

// shown returns the display form of readline's line.
func (c *cells) shown(line []rune) string {
	var b strings.Builder
	for i, r := range line {
		text, isPlaceholder := c.textOf(r)
		filled := i+1 < len(line) && line[i+1] == filler
		switch {
		case r == filler:
		case !isPlaceholder:
			b.WriteRune(r)
		case text == "\n" && filled:
			b.WriteString(" \n")
		case isLong(text) && !filled: // layOut has not added the placeholder's fillers yet
			b.WriteByte(' ')
		default:
			b.WriteString(look(text))
		}
	}
	return b.String()
}

// moves reports whether the key moves the cursor within a multi-line input: up, down, or to
// the start or end of a line. If so, the next call to c.changed performs the move.
func (c *cells) moves(key rune) bool {
	begins := []int{0}
	ends := []int{}
	at := 0
	for i, r := range c.last {
		if text, _ := c.textOf(r); text != "\n" {
			continue
		}
		next := i + 1
		for next < len(c.last) && c.last[next] == filler {
			next++
		}
		begins, ends = append(begins, next), append(ends, i)
		if next <= c.at {
			at++
		}
	}
	if len(begins) == 1 {
		return false
	}
	ends = append(ends, len(c.last))
	to, column := at, c.at-begins[at]
	switch key {
	case readline.CharPrev:
		to--
	case readline.CharNext:
		to++
	case readline.CharLineStart:
		column = 0
	case readline.CharLineEnd:
		column = ends[at] - begins[at]
	}
	if to < 0 || to == len(begins) {
		return false // let readline step through the history
	}
	c.target = min(begins[to]+column, ends[to])
	c.moving = c.target != c.at
	return c.moving
}

// changed is called after each key press with readline's line and cursor position. It
// returns the new line and position, or false if neither needs to change.
func (c *cells) changed(line []rune, pos int, key rune, prompt, columns int) (newLine []rune, newPos int, ok bool) {
	before := c.last
	c.last, c.at = line, pos
	deleting := c.deleting && pos < len(line)
	c.deleting = false
	if deleting { // layOut will drop the deleted character's fillers
		line = slices.Concat(line[:pos], line[pos+1:])
	} else if !slices.ContainsFunc(line, func(r rune) bool { return r < ' ' || r > '~' }) {
		return nil, 0, false
	}
	// If Backspace deleted a filler, delete the whole character that it padded.
	if (key == readline.CharBackspace || key == readline.CharCtrlH) && len(before) == len(line)+1 && before[pos] == filler {
		at := pos
		for at > 0 && line[at-1] == filler {
			at--
		}
		at = max(at-1, 0)
		line, pos = slices.Concat(line[:at], line[pos:]), at
	}
	to, left := pos, c.moving || key == readline.CharBackward || key == readline.MetaBackward
	if c.moving {
		c.moving, to = false, min(c.target, len(line))
	}
	newLine, newPos = c.layOut(line, to, prompt, columns, left)
	if newPos == pos && slices.Equal(newLine, c.last) {
		return nil, 0, false
	}
	c.at = newPos
	c.last = slices.Clone(newLine) // readline modifies the returned slice
	return newLine, newPos, true
}
