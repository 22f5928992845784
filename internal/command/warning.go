package command

import (
	"fmt"
	"strings"
)

// LintWarning returns the line of a deploy's report for a warning of the linter. It does not
// start with Warning, because "syncsh deploy --dry-run" fails on such lines, also in older
// releases, and the linter's warnings must not fail it.
func LintWarning(script string, line, column int, text string) string {
	return fmt.Sprintf("%s:%d:%d: %s%s", script, line, column, Warning, text)
}

// WarningText reports whether a line of a deploy's report is a warning of either kind, and
// returns it without the word "warning".
func WarningText(line string) (text string, ok bool) {
	if text, ok := strings.CutPrefix(line, Warning); ok {
		return text, true
	}
	place, text, ok := strings.Cut(line, ": "+Warning)
	parts := strings.Split(place, ":") // the script, line and column
	if !ok || len(parts) != 3 || strings.HasPrefix(place, " ") || strings.Trim(parts[1]+parts[2], "0123456789") != "" {
		return line, false // a preview, which is indented, may quote any text
	}
	return place + ": " + text, true
}

// WarningsIn returns the texts of the warnings in a deploy's report.
func WarningsIn(report []string) (texts []string) {
	for _, line := range report {
		if text, ok := WarningText(line); ok {
			texts = append(texts, text)
		}
	}
	return texts
}
