package diag

import (
	"fmt"
	"slices"
	"strings"
)

// Risks returns the codes of all risks.
func Risks() (codes []Code) {
	for _, e := range Table {
		if e.Level == Risk {
			codes = append(codes, e.Code)
		}
	}
	return codes
}

// AsWarning returns d for a place where it stops nothing.
func (d Diagnostic) AsWarning() Diagnostic {
	d.Level = Warning
	return d
}

// An Action is a command that stops at a risk.
type Action string

const (
	Deploy Action = "deploy"
	Drop   Action = "drop"
)

// Refusal returns the message of the error with which the diagnostics stop an action, or "" if they
// don't. A line of a report may look like a risk and have no code, as that of a skipped startup
// file does. Nobody could accept such a line, so it stops nothing.
func (p Policy) Refusal(action Action, list []Diagnostic) string {
	var lines, codes []string
	for _, d := range list {
		if d.Level != Risk || d.Code == "" || p.Ignores(d) {
			continue
		}
		lines = append(lines, d.Display())
		if !slices.Contains(codes, string(d.Code)) {
			codes = append(codes, string(d.Code))
		}
	}
	if len(lines) == 0 {
		return ""
	}
	return fmt.Sprintf("%s\nnothing was changed; to accept a risk, end its line with '-- syncsh: ignore CODE', "+
		"or use 'syncsh %s --ignore %s' (over HTTP, ?ignore=%[3]s)", strings.Join(lines, "\n"), action, strings.Join(codes, ","))
}

// Limits of a joined list of codes. It has room for all the risks in the table.
const (
	joinedCodesMax = 64
	codeBytesMax   = 63
	JoinedBytesMax = joinedCodesMax * (codeBytesMax + 1)
)

// Join returns codes with commas between them, as a request carries them. It leaves out any that
// exceed the limits, which can only make a deploy stop.
func Join(codes []Code) string {
	var kept []string
	for _, code := range codes {
		if text := string(code); len(text) <= codeBytesMax && len(kept) < joinedCodesMax && !slices.Contains(kept, text) {
			kept = append(kept, text)
		}
	}
	return strings.Join(kept, ",")
}

// Split returns the codes in a list with commas between them.
func Split(joined string) (codes []Code) {
	for code := range strings.FieldsFuncSeq(joined, func(r rune) bool { return r == ',' }) {
		codes = append(codes, Code(code))
	}
	return codes
}
