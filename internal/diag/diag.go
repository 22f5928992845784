// Package diag defines the diagnostics that commands report about users' scripts, specs and files.
//
// Each diagnostic has a code from the table in codes.go, which fixes its level. A check earns a
// code only if it states a fact, if silence would hurt data, access or a verdict, and if nothing
// else reports the problem.
//
// A deploy's report carries diagnostics as lines of text, because released clients print it and
// derive exit codes from how its lines begin. String and Parse are the two halves of that format.
package diag

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A Level says what a diagnostic does to its command.
type Level string

const (
	// An Error stops the command. Only those of the linter can be ignored; see Collector.Covers.
	Error Level = "error"
	// A Risk stops a deploy or a drop, and fails a check, a dry run, a rehearsal or a test. The last
	// two count their deploy's risks as warnings.
	Risk Level = "risk"
	// A Warning fails a command only under --strict.
	Warning Level = "warning"
)

// A Diagnostic is one problem. Its Code is empty only if it comes from a line of a report that has none.
type Diagnostic struct {
	Code  Code   `json:"code,omitempty"`
	Level Level  `json:"level"`
	File  string `json:"file,omitempty"`
	Line  int    `json:"line,omitempty"`
	Col   int    `json:"col,omitempty"`
	Text  string `json:"text"`
}

// New returns a diagnostic without a position.
func New(code Code, format string, args ...any) Diagnostic {
	return Diagnostic{Code: code, Level: code.Level(), Text: fmt.Sprintf(format, args...)}
}

// At returns d with a position. The line and the column are 0 if they are unknown.
func (d Diagnostic) At(file string, line, col int) Diagnostic {
	d.File = file
	d.Line = line
	d.Col = col
	return d
}

// Released clients recognise these parts of a line. They fail a dry run if a line begins with
// label, and refuse a rollback if brokenCallIntro follows it.
const (
	label           = "warning: "
	brokenCallIntro = "this deploy leaves a broken call: "
)

// String returns d as a line of a deploy's report:
//
//	FILE:LINE:COL: TEXT [CODE]             an error
//	warning: FILE:LINE:COL: TEXT [CODE]    a risk
//	FILE:LINE:COL: warning: TEXT [CODE]    a warning
//
// Without a position, released clients take a warning for a risk, so each one in a deploy's
// report needs a position. The state machine writes such lines too, so these forms must not change.
func (d Diagnostic) String() string {
	switch d.Level {
	case Risk:
		return label + d.Message()
	case Warning:
		return d.position() + label + d.Text + d.suffix()
	}
	return d.Message()
}

// Display is like String, but calls a risk a risk. It is for printing.
func (d Diagnostic) Display() string {
	if d.Level == Risk {
		return "risk: " + d.Message()
	}
	return d.String()
}

// DisplayLine returns a line of a deploy's report as it is printed.
func DisplayLine(line string) string {
	if d, ok := Parse(line); ok {
		return d.Display()
	}
	return line
}

// Message is like String, without the word "warning". It is for lists of warnings in JSON, for
// headers and for logs.
func (d Diagnostic) Message() string {
	intro := ""
	if d.Code == BrokenCall {
		intro = brokenCallIntro
	}
	return intro + d.position() + d.Text + d.suffix()
}

func (d Diagnostic) position() string {
	switch {
	case d.File == "":
		return ""
	case d.Line == 0:
		return d.File + ": "
	case d.Col == 0:
		return fmt.Sprintf("%s:%d: ", d.File, d.Line)
	}
	return fmt.Sprintf("%s:%d:%d: ", d.File, d.Line, d.Col)
}

func (d Diagnostic) suffix() string {
	if d.Code == "" {
		return ""
	}
	return " [" + string(d.Code) + "]"
}

// Lines returns the String of each diagnostic.
func Lines(list []Diagnostic) (lines []string) {
	for _, d := range list {
		lines = append(lines, d.String())
	}
	return lines
}

// Compare orders diagnostics by their position, and then by their text.
func Compare(a, b Diagnostic) int {
	return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Col, b.Col), cmp.Compare(a.Text, b.Text))
}

// Messages returns the Message of each diagnostic.
func Messages(list []Diagnostic) (messages []string) {
	for _, d := range list {
		messages = append(messages, d.Message())
	}
	return messages
}

var (
	positionPrefix = regexp.MustCompile(`^([^\s:]+):(\d+):(\d+): `)
	codeSuffix     = regexp.MustCompile(` \[([a-z]+(?:-[a-z]+)+)\]$`)
)

// Parse returns the risk or warning that a line of a deploy's report stands for. It accepts the
// lines of all releases, and codes that this one does not know. ok is false for any other line.
func Parse(line string) (d Diagnostic, ok bool) {
	if rest, isRisk := strings.CutPrefix(line, label); isRisk {
		d.Level = Risk
		if call, isCall := strings.CutPrefix(rest, brokenCallIntro); isCall {
			d.Code, rest = BrokenCall, call
		}
		d.Text = d.cutPosition(rest)
	} else {
		d.Level = Warning
		if d.Text, ok = strings.CutPrefix(d.cutPosition(line), label); !ok {
			return Diagnostic{}, false
		}
	}
	if m := codeSuffix.FindStringSubmatch(d.Text); m != nil {
		d.Code, d.Text = Code(m[1]), strings.TrimSuffix(d.Text, m[0])
	}
	return d, true
}

// cutPosition moves the position at the start of text, if any, into d, and returns the rest.
func (d *Diagnostic) cutPosition(text string) string {
	m := positionPrefix.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	d.File = m[1]
	d.Line, _ = strconv.Atoi(m[2]) // the pattern admits only digits
	d.Col, _ = strconv.Atoi(m[3])
	return text[len(m[0]):]
}

// InReport returns the diagnostics among the lines of a deploy's report.
func InReport(report []string) (list []Diagnostic) {
	for _, line := range report {
		if d, ok := Parse(line); ok {
			list = append(list, d)
		}
	}
	return list
}
