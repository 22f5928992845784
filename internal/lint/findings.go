package lint

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/luafsm"
)

// This file decides which findings to report. Many lines fail in the state machine but work on a
// client, or fail in a method but work at load time. Who runs a function is known only after the walk.

// A pending finding is reported if its condition holds for its function.
type pending struct {
	fn      *checkedFunc
	f       luafsm.Finding
	when    condition
	warning diag.Code // empty for an error
}

// A condition says in which functions a finding applies. At the top level, all of them hold.
type condition int

const (
	// always is for a line that fails on clients too.
	always condition = iota
	// unlessClients holds if nothing suggests that a client runs the function.
	unlessClients
	// onlyMethods holds if methods of the state machine use the function, and nothing else does. It
	// spares the unused functions of a library.
	onlyMethods
	// anyMethod holds if a method of the state machine can reach the function. It is for what
	// loading the script rejects, even if the function never runs.
	anyMethod
)

// report adds an error for a line that fails in the state machine. Its position is the last
// occurrence of name that note recorded on the line.
func (c *checker) report(name string, line int, format string, args ...any) {
	c.reportIf(unlessClients, name, line, format, args...)
}

// reportIf is like report, with another condition.
func (c *checker) reportIf(when condition, name string, line int, format string, args ...any) {
	c.add(pending{when: when}, name, line, fmt.Sprintf(format, args...))
}

// add completes p, and records it in the second pass.
func (c *checker) add(p pending, name string, line int, text string) {
	if !c.dry {
		p.fn, p.f = c.fn, c.spot(name, line)
		p.f.Text = text
		c.pending = append(c.pending, p)
	}
}

// settle turns the pending findings whose conditions hold into errors and warnings.
func (c *checker) settle(used methodUse) {
	// The methods of an object with a computed name are not tracked, and some may be local.
	hasLocal := c.open || slices.ContainsFunc(c.defined, func(d defined) bool { return d.kind == command.Local && !d.special() })
	for _, p := range c.pending {
		switch {
		case !p.when.holds(p.fn, used, hasLocal):
		case p.warning != "":
			c.warnings = append(c.warnings, diagnostic(p.warning, p.f))
		default:
			c.findings = append(c.findings, p.f)
		}
	}
}

// holds evaluates a condition for fn. hasLocal says whether the script may have local methods.
func (when condition) holds(fn *checkedFunc, used methodUse, hasLocal bool) bool {
	byLocal, byOthers := used[fn][command.Local] != "", used[fn][kindUntracked] != ""
	switch {
	case fn.chunk, when == always:
		return true
	case when == anyMethod:
		return used.inMachine(fn)
	case when == onlyMethods:
		return used.inMachine(fn) && !byLocal && !byOthers
	case byLocal:
		return false
	}
	return !hasLocal || (used.inMachine(fn) && !byOthers)
}
