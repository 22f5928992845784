package shell

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// placeColumnsMax is the length of the longest source line that is shown with an error.
const placeColumnsMax = 200

// placeName matches a source position in a message: script, line and optional column.
var placeName = lazyregexp.New(`([A-Za-z0-9_.-]+):(\d+)(?::(\d+))?:`)

// DeployPlace returns a newline and the source excerpt for a deploy error, to be appended
// to its message. It returns "" for other errors.
func DeployPlace(err error) string {
	if _, ok := errors.AsType[*deploy.Error](err); ok {
		if place := PlaceOf(err, "", &command.Description{}); place != "" {
			return "\n" + place
		}
	}
	return ""
}

// PlaceOf returns the source line that err refers to, with a caret under the column. It
// searches the input, a failed deploy's scripts and d.Scripts, and returns "" on failure.
func PlaceOf(err error, input string, d *command.Description) string {
	text := err.Error()
	var failed *command.Error
	if errors.As(err, &failed) {
		text = luatext.RaisedText(failed)
	}
	m := placeName.FindStringSubmatch(text)
	if m == nil && failed != nil { // error(text, 0) omits the position
		m = placeName.FindStringSubmatch(failed.Traceback)
	}
	if m == nil {
		return ""
	}
	source := ""
	if m[1] == "input" {
		source = input
	}
	scripts := d.Scripts
	if refused, ok := errors.AsType[*deploy.Error](err); ok {
		scripts = slices.Concat(scripts, refused.Scripts)
	}
	for _, sc := range scripts {
		if sc.Name == m[1] {
			source = sc.Source
		}
	}
	number, nerr := strconv.Atoi(m[2])
	lines := strings.Split(source, "\n")
	noSuchLine := nerr != nil || number < 1 || number > len(lines)
	if noSuchLine || lines[number-1] == "" || len(lines[number-1]) > placeColumnsMax {
		return ""
	}
	line := lines[number-1]
	lead := fmt.Sprintf("%5d | ", number)
	out := lead + luatext.Harmless(line)
	column, cerr := strconv.Atoi(m[3])
	if cerr != nil {
		column = columnOf(line, text)
	}
	if column >= 1 && column <= len(line)+1 {
		// Tabs are preserved so that the caret lines up.
		out += "\n" + strings.Repeat(" ", len(lead)-2) + "| " + spaces(line[:column-1]) + "^"
	}
	return out
}

var quotedName = lazyregexp.New(`'([A-Za-z0-9_]+)'`)

// columnOf guesses the column of a run-time error. If the message quotes a name that occurs
// exactly once in the line, it returns that name's column. Otherwise, it returns the first
// non-blank column.
func columnOf(line, message string) int {
	if m := quotedName.FindStringSubmatch(message); m != nil {
		word := regexp.MustCompile(`\b` + m[1] + `\b`)
		if at := word.FindAllStringIndex(line, 2); len(at) == 1 {
			return at[0][0] + 1
		}
	}
	return len(line) - len(strings.TrimLeft(line, " \t")) + 1
}

// spaces returns whitespace with the same display width as text.
func spaces(text string) string {
	parts := strings.Split(text, "\t")
	for i, part := range parts {
		parts[i] = strings.Repeat(" ", tty.Width(part))
	}
	return strings.Join(parts, "\t")
}
