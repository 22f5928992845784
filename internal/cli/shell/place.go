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
)

// placeColumnsMax bounds the length of a line that is shown with an error.
const placeColumnsMax = 200

// placeName finds the script, the line and perhaps the column in a message.
var placeName = regexp.MustCompile(`([A-Za-z0-9_.-]+):(\d+)(?::(\d+))?:`)

// DeployPlace is the line that the error of a deploy names, on lines of its own
// behind the error's text; empty for other errors.
func DeployPlace(err error) string {
	var d *deploy.Error
	if errors.As(err, &d) {
		if place := PlaceOf(err, "", &command.Description{}); place != "" {
			return "\n" + place
		}
	}
	return ""
}

// PlaceOf is the line that an error names, of the input, of the scripts that were
// to be deployed or of those that are, with a caret under the place; empty when
// there is no such line.
func PlaceOf(err error, input string, d *command.Description) string {
	text := err.Error()
	var failed *command.Error
	if errors.As(err, &failed) {
		text = raisedText(failed)
	}
	m := placeName.FindStringSubmatch(text)
	if m == nil && failed != nil { // error(text, 0) leaves out where it was raised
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
	var refused *deploy.Error
	if errors.As(err, &refused) {
		scripts = slices.Concat(scripts, refused.Scripts)
	}
	for _, sc := range scripts {
		if sc.Name == m[1] {
			source = sc.Source
		}
	}
	number, nerr := strconv.Atoi(m[2])
	lines := strings.Split(source, "\n")
	if nerr != nil || number < 1 || number > len(lines) || lines[number-1] == "" || len(lines[number-1]) > placeColumnsMax {
		return ""
	}
	line := lines[number-1]
	lead := fmt.Sprintf("%5d | ", number)
	out := lead + harmless(line)
	column, cerr := strconv.Atoi(m[3])
	if cerr != nil {
		column = columnOf(line, text)
	}
	if column >= 1 && column <= len(line)+1 {
		// Tabs stay, so that the caret stands where the place does.
		out += "\n" + strings.Repeat(" ", len(lead)-2) + "| " + spaces(line[:column-1]) + "^"
	}
	return out
}

// quotedName finds a name, or a number, that a message quotes.
var quotedName = regexp.MustCompile(`'([A-Za-z0-9_]+)'`)

// columnOf guesses the column of an error at run time, of which only the line is
// known: that of the name that the message quotes, if the line has it once, else
// that of the statement.
func columnOf(line, message string) int {
	if m := quotedName.FindStringSubmatch(message); m != nil {
		word := regexp.MustCompile(`\b` + m[1] + `\b`)
		if at := word.FindAllStringIndex(line, 2); len(at) == 1 {
			return at[0][0] + 1
		}
	}
	return len(line) - len(strings.TrimLeft(line, " \t")) + 1
}

// spaces are as wide as a text.
func spaces(text string) string {
	parts := strings.Split(text, "\t")
	for i, part := range parts {
		parts[i] = strings.Repeat(" ", tty.Width(part))
	}
	return strings.Join(parts, "\t")
}
