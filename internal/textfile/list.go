package textfile

import "strings"

// ListLines returns the lines of a comma-separated list that was kept in a file or a variable,
// without the spaces and commas around them. It omits blank lines, and those that start with #.
func ListLines(text string) (lines []string) {
	isBreak := func(r rune) bool { return r == '\n' || r == '\r' }
	for line := range strings.FieldsFuncSeq(text, isBreak) {
		line = strings.Trim(line, ", \t"+bom) // each of several concatenated files may have a mark
		if line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	return lines
}
