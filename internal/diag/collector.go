package diag

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/stable"
)

// A Policy is what a user asked for with --ignore and --strict.
type Policy struct {
	Ignore []Code
	Strict bool
}

// Ignores reports whether the policy silences d.
func (p Policy) Ignores(d Diagnostic) bool {
	return d.Level != Error && d.Code != "" && slices.Contains(p.Ignore, d.Code)
}

// Fails reports whether the diagnostics fail a check, dry run, rehearsal or test.
func (p Policy) Fails(list []Diagnostic) bool {
	return slices.ContainsFunc(list, func(d Diagnostic) bool { return !p.Ignores(d) && (p.Strict || d.Level != Warning) })
}

// Unknown returns a warning for each code in Ignore that silences nothing. That is not an error,
// so that a pipeline keeps working with releases that lack the code.
func (p Policy) Unknown() (list []Diagnostic) {
	for _, code := range p.Ignore {
		if d, unknown := unknownCode(code); unknown && !p.Ignores(d) {
			list = append(list, d)
		}
	}
	return list
}

func unknownCode(code Code) (d Diagnostic, unknown bool) {
	switch level := code.Level(); {
	case slices.Contains(retired, code):
	case level == "":
		return New(UnknownCode, "there is no diagnostic %s to ignore", stable.Quote(fmt.Sprintf("%.64s", code))), true
	case code == InvalidScript:
		return New(UnknownCode, "%s can be ignored only by a comment in the script", code), true
	case level == Error:
		return New(UnknownCode, "%s is an error, which can't be ignored", code), true
	}
	return Diagnostic{}, false
}

// perCodeMax limits the diagnostics of one code that a Collector keeps. The limit is per code, so
// that many warnings can't hide a risk.
const perCodeMax = 50

// A Collector gathers diagnostics. It drops duplicates and those that the user has silenced, and
// limits the rest. The zero value is ready to use.
type Collector struct {
	Policy Policy

	comments map[string]comments // by file
	list     []Diagnostic
	counts   map[Code]int
}

// Honour makes the comments "-- syncsh: ignore CODE" in a Lua source apply to the diagnostics
// that are added for that file from now on.
func (c *Collector) Honour(file, source string) {
	if c.comments == nil {
		c.comments = map[string]comments{}
	}
	c.comments[file] = readComments(source)
}

// AddUnknownCodes adds a warning for each code in the comments of an honoured file that silences
// nothing.
func (c *Collector) AddUnknownCodes(file string) {
	for _, comment := range c.comments[file] {
		for _, code := range comment.codes {
			if d, unknown := unknownCode(code); unknown && code != InvalidScript { // see Covers
				c.Add(d.At(file, comment.line, comment.col))
			}
		}
	}
}

// Silences reports whether the policy or a comment silences d.
func (c *Collector) Silences(d Diagnostic) bool {
	return c.Policy.Ignores(d) || (d.Level != Error && c.Covers(d))
}

// Covers reports whether a comment asks to ignore d, even if it is an error. The linter honours that
// for its own errors, since the state machine enforces the same rules.
func (c *Collector) Covers(d Diagnostic) bool { return c.comments[d.File].cover(d) }

// Add records diagnostics.
func (c *Collector) Add(list ...Diagnostic) {
	if c.counts == nil {
		c.counts = map[Code]int{}
	}
	for _, d := range list {
		if c.counts[d.Code] > perCodeMax || c.Silences(d) || slices.Contains(c.list, d) {
			continue
		}
		if c.counts[d.Code]++; c.counts[d.Code] > perCodeMax {
			d.Text = "there are more problems of this kind, starting here"
		}
		c.list = append(c.list, d)
	}
}

// List returns the diagnostics in the order in which they were added.
func (c *Collector) List() []Diagnostic { return c.list }

// Fails reports whether the diagnostics fail a check, dry run, rehearsal or test.
func (c *Collector) Fails() bool { return c.Policy.Fails(c.list) }
