package luatext

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

const (
	traceWidth     = 120 // a value that would pass this column starts a new line
	traceIndentMax = 12  // levels of calls
)

// A rowStyle says how a row looks at the start of a line.
type rowStyle struct {
	placed bool   // it shows its script and line
	lead   string // precedes its text
	joint  string // precedes a value that follows on the same line; empty if none may
}

// rowStyles has the kinds of row that always start a line. The others are values.
var rowStyles = map[string]rowStyle{
	command.RowCall:  {placed: true, lead: "+ "},
	command.RowLine:  {placed: true, lead: "| ", joint: "  --> "},
	command.RowError: {placed: true, lead: "|   ! "},
	command.RowWrite: {lead: "|   * "},
	command.RowGap:   {lead: "| ... "},
}

var valueStyle = rowStyle{lead: "|   --> ", joint: "; "}

func sourcePlace(script string, line uint64) string {
	return Harmless(script) + ":" + strconv.FormatUint(line, 10)
}

// rowLines formats the rows of a trace.
func rowLines(rows []command.TraceRow) (lines []string) {
	width := 0
	for _, r := range rows {
		width = max(width, len(sourcePlace(r.Script, r.Line)))
	}
	joint := ""
	for i, r := range rows {
		text := Harmless(r.Text)
		style, startsLine := rowStyles[r.Kind]
		if !startsLine {
			style = valueStyle
			last := len(lines) - 1
			if joint != "" && rows[i-1].Depth == r.Depth && len(lines[last])+len(joint)+len(text) <= traceWidth {
				lines[last] += joint + text
				joint = style.joint
				continue
			}
		}
		place := ""
		if style.placed {
			place = sourcePlace(r.Script, r.Line)
		}
		indent := strings.Repeat("| ", int(min(r.Depth, traceIndentMax)))
		lines = append(lines, fmt.Sprintf("%-*s  %s%s%s", width, place, indent, style.lead, text))
		joint = style.joint
	}
	return lines
}

// costLines formats the costliest lines of a call that was charged the given steps.
func costLines(t command.Traced, charged uint64) []string {
	lines := []string{fmt.Sprintf("%12s %4s %10s %8s", "instructions", "", "bytes", "runs")}
	add := func(steps uint64, bytes, runs any, text string) {
		percent := 100 * float64(steps) / float64(max(charged, t.Steps))
		lines = append(lines, fmt.Sprintf("%12d %3.0f%% %10v %8v  %s", steps, percent, bytes, runs, text))
	}
	others := t.Steps
	for _, c := range t.Costs {
		add(c.Steps, c.Bytes, c.Runs, sourcePlace(c.Script, c.Line)+"  "+Harmless(c.Text))
		others -= c.Steps
	}
	if others > 0 {
		add(others, "", "", "other lines")
	}
	if charged > t.Steps {
		add(charged-t.Steps, "", "", "outside any line, such as arguments, results and indexes")
	}
	return lines
}

// TraceLines formats a traced call and its outcome. It omits the list of effects, since the rows have them.
func (x *Explanation) TraceLines(t command.Traced, o command.TraceOptions) []string {
	lines := rowLines(t.Rows)
	overBudget := x.Error != nil && x.Error.Code == command.CodeBudget.String()
	switch {
	case t.Steps == 0:
		lines = append(lines, "no method ran")
	case o.Rows > 0 && !overBudget:
	case x.Error != nil: // it may have forfeited the rest of its budget
		lines = append(lines, costLines(t, t.Steps)...)
	default:
		lines = append(lines, costLines(t, x.Steps)...)
	}
	for _, part := range x.sections {
		if part.label == changesLabel {
			break
		}
		if part.label != "printed" {
			lines = append(lines, part.format(part.lines)...)
		}
	}
	return lines
}

// A ReplayedCommand is the trace and outcome of a logged command.
type ReplayedCommand struct {
	Ran     bool           `json:"ran"`
	Results []any          `json:"results,omitempty"`
	Error   *failureJSON   `json:"error,omitempty"`
	Steps   uint64         `json:"steps"`
	Bytes   uint64         `json:"bytes"`
	Trace   command.Traced `json:"trace"`

	Lines []string `json:"-"` // the same as text
}

// Replayed decodes the replay of a logged command.
func Replayed(c LogCommand, t command.TracedCommand, o command.TraceOptions) (ReplayedCommand, error) {
	x := Explanation{Steps: t.Steps}
	if err := x.result(t.Result); err != nil {
		return ReplayedCommand{}, err
	}
	if x.Error == nil && c.Kind != command.Call.String() && c.Kind != command.Exec.String() {
		x = Explanation{Steps: t.Steps} // the results are not those of its Lua code
	}
	x.line("charged", "%d instructions, %d bytes", t.Steps, t.Bytes)
	lines := x.TraceLines(t.Trace, o)
	switch {
	case !t.Ran && c.Serial > 0:
		lines = append(lines, "this was the retry of an earlier index, or its session or user was refused")
	case x.Error != nil && t.Trace.Steps > 0:
		lines = append(lines, "the failed call's writes were rolled back")
	}
	return ReplayedCommand{Ran: t.Ran, Results: x.Results, Error: x.Error, Steps: t.Steps, Bytes: t.Bytes, Trace: t.Trace, Lines: lines}, nil
}
