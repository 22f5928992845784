package repl

import (
	"strings"
	"testing"

	"github.com/chzyer/readline"
)

// fakeLineEditor simulates readline's editing of an input line. Like readline, it reports the line
// to cells.changed after every key press. (The cells type tracks pasted characters that take up
// several terminal cells.)
type fakeLineEditor struct {
	cells cells
	line  []rune
	pos   int
}

const typistColumns = 10

func (p *fakeLineEditor) key(r rune) {
	switch {
	case r == readline.CharBackward:
		p.pos = max(p.pos-1, 0)
	case r == readline.CharForward:
		p.pos = min(p.pos+1, len(p.line))
	case r != readline.CharBackspace:
		p.line = append(p.line[:p.pos:p.pos], append([]rune{r}, p.line[p.pos:]...)...)
		p.pos++
	case p.pos > 0:
		p.line = append(p.line[:p.pos-1:p.pos-1], p.line[p.pos:]...)
		p.pos--
	}
	if line, pos, ok := p.cells.changed(append([]rune{}, p.line...), p.pos, r, 2, typistColumns); ok {
		p.line, p.pos = line, pos
	}
}

// A pasted character may occupy several terminal cells. Even so, one press of an arrow key must
// move over the whole character, and one Backspace must delete it. The test also checks that the
// cursor is at the left margin after a pasted line break.
func TestCells(t *testing.T) {
	const text = "ab\n\n語c\t語語語語語e\u0301\nabcdefghijk\n"
	p := &fakeLineEditor{}
	p.key(p.cells.placeholder(text))
	if got := p.cells.text(p.line); got != text || p.pos != len(p.line) || (2+p.pos)%typistColumns != 0 {
		t.Fatalf("%q, cursor at %d of %d", got, p.pos, len(p.line))
	}
	steps := []rune(strings.ReplaceAll(text, "e\u0301", "E"))
	for i := len(steps); i >= 0; i-- {
		before := p.cells.text(p.line[:p.pos])
		if want := strings.ReplaceAll(string(steps[:i]), "E", "e\u0301"); before != want {
			t.Fatalf("%d steps from the left is %q, want %q", i, before, want)
		}
		p.key(readline.CharBackward)
	}
	for range steps {
		p.key(readline.CharForward)
	}
	for i := len(steps) - 1; i >= 0; i-- {
		p.key(readline.CharBackspace)
		if got, want := p.cells.text(p.line), strings.ReplaceAll(string(steps[:i]), "E", "e\u0301"); got != want {
			t.Fatalf("%d characters left: %q, want %q", i, got, want)
		}
	}
	long := strings.Repeat("x = 1\n", 200)
	p.key(p.cells.placeholder(long))
	p.key('y')
	if got := p.cells.text(p.line); got != long+"y" || p.cells.shown(p.line) != "x = 1... [200 lines]y" {
		t.Fatalf("shown as %q", p.cells.shown(p.line))
	}
	p.key(readline.CharBackspace)
	p.key(readline.CharBackspace)
	if len(p.line) != 0 {
		t.Fatalf("left: %q", p.cells.text(p.line))
	}
}

func TestGraphemeIsOneStep(t *testing.T) {
	for text, columns := range map[string]int{"😀": 2, "👍🏽": 2, "🇩🇪": 2, "👩\u200d💻": 2, "❤\ufe0f": 2, "。": 2, "ｱ": 1} {
		p := &fakeLineEditor{}
		for _, r := range text + "x" {
			p.key(r)
		}
		if got := (readline.Runes{}).WidthAll(p.line); got != columns+1 || p.cells.shown(p.line) != text+"x" {
			t.Errorf("%q takes %d columns and is shown as %q", text+"x", got, p.cells.shown(p.line))
		}
		p.key(readline.CharBackward)
		p.key(readline.CharBackward)
		p.cells.deleting = true
		if line, pos, _ := p.cells.changed(p.line, p.pos, readline.CharBell, 2, typistColumns); string(line) != "x" || pos != 0 {
			t.Errorf("Delete before %q leaves %q, cursor at %d", text, p.cells.text(line), pos)
		}
	}
}
