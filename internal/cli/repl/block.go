package repl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// indentStep is the number of spaces per open block.
const indentStep = 2

// closesBlock matches a line that must be unindented by one level.
var closesBlock = lazyregexp.New(`^(?:(?:end|else|elseif|until)\b|[})])`)

// indentation returns the number of spaces by which to indent the next line, given the
// lines so far. It returns 0 inside a string literal, where spaces would change the value.
func indentation(lines []string) int {
	scanner, lexer := parse.NewScanner(strings.NewReader(strings.Join(lines, "\n")+"\n"), ""), &parse.Lexer{}
	var open []int // the line of each open block or bracket
	for {
		t, err := scanner.Scan(lexer)
		switch {
		case err != nil:
			return 0
		case t.Type == parse.EOF:
			return indentStep * len(slices.Compact(open)) // blocks opened on the same line count as one level
		}
		switch t.Type {
		case parse.TFunction, parse.TDo, parse.TIf, parse.TRepeat, '{', '(':
			open = append(open, t.Pos.Line)
		case parse.TEnd, parse.TUntil, '}', ')':
			open = open[:max(len(open)-1, 0)]
		}
	}
}

// reindent unindents a line by one level if it closes a block. It undoes this if further
// typing changes the keyword, as from "end" to "endpoint". It ignores manually indented
// lines.
func reindent(line string, indent int) (string, bool) {
	code := strings.TrimLeft(line, " ")
	switch spaces := len(line) - len(code); {
	case indent == 0:
	case spaces == indent && closesBlock.MatchString(code):
		return line[indentStep:], true
	case spaces == indent-indentStep && !closesBlock.MatchString(code) && code != "" && closesBlock.MatchString(code[:len(code)-1]):
		return strings.Repeat(" ", indent) + code, true
	}
	return "", false
}

// run executes a line. If the user pressed Ctrl-O or typed .edit within a block, it first
// opens the whole input in the editor. If the editor fails, the earlier lines are kept.
func (t *terminal) run(ctx context.Context, line string) (more bool, err error) {
	c := t.console
	byCommand := len(c.pending) > 0 && strings.TrimSpace(line) == ".edit"
	if byCommand || t.editing.Load() {
		lines := slices.Clone(c.pending)
		if !byCommand && strings.TrimSpace(line) != "" {
			lines = append(lines, line)
		}
		edited, err := edit("input.lua", []byte(strings.Join(lines, "\n")+"\n"))
		c.left = 0
		if err != nil {
			return len(c.pending) > 0, err
		}
		c.reset()
		t.typed, line = nil, strings.TrimRight(pastedText(string(edited)), "\n")
		fmt.Fprintln(t.out, line)
	}
	t.typed = append(t.typed, line)
	more, err = c.Lines(ctx, line)
	if more && errors.Is(err, errDeployArguments) && hasDeployArguments(line) { // the script continues without this line
		t.typed = t.typed[:len(t.typed)-1]
	}
	return more, err
}
