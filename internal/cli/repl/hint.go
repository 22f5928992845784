package repl

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// Paint implements readline.Painter: it highlights the current line and adds a hint below
// it. readline erases the previous hint before it draws the result.
func (t *terminal) Paint(line []rune, pos int) []rune {
	if t.console == nil || t.rl == nil {
		return line // the terminal is still being set up
	}
	end := len(line) > 0 && line[len(line)-1] == '\n'
	if end {
		line = line[:len(line)-1]
	}
	out := t.cells.shown(line)
	open, _ := t.open.Load().(string)
	if t.colours && (open != "" || !strings.HasPrefix(strings.TrimSpace(out), ".")) {
		out = luatext.HighlightAfter(open, out, func(name string) bool { _, ok := t.console.Session.Object(name); return ok })
	}
	out = strings.ReplaceAll(out, "\n", "\r\n")
	if end { // a submitted line keeps its colours but has no hint
		return []rune(out + "\n")
	}
	hint := hintFor(t.console.Session.Description(), t.console.dots, open+t.cells.text(line[:pos]))
	width := screenWidth()
	column := tty.Width(t.promptText()) + len(line)
	// Omit the hint if the line ends in the last column, because terminals disagree on
	// which row the cursor is then on.
	if hint == "" || column%width == 0 {
		return []rune(out)
	}
	hint = tty.Cut(tty.Clean(hint), width-1)
	if t.colours {
		hint = tty.Paint(tty.Grey, hint)
	}
	return []rune(fmt.Sprintf("%s\r\n%s\x1b[A\r\x1b[%dC", out, hint, column%width))
}

// hintFor returns the hint for an unfinished input: the signature and summary of the
// innermost open call, or the usage of a dot-command.
func hintFor(d *command.Description, dots []DotCommand, before string) string {
	if trimmed := strings.TrimLeft(before, " "); isDot(trimmed) {
		name, arg, _ := strings.Cut(trimmed, " ")
		c, ok := dotNamed(dots, name)
		if !ok {
			return ""
		}
		if strings.HasSuffix(c.Args, "CALL") || strings.Contains(c.Args, "EXPR") {
			if hint := hintFor(d, nil, arg); hint != "" {
				return hint
			}
		}
		return strings.TrimSpace(c.Name+" "+c.Args) + "  " + c.Help
	}
	return shell.Hint(d, before)
}
