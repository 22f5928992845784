package luafsm

import (
	"fmt"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
)

// A Discarded is a warning about an init or migrate that returned a result in a dry run. The result
// may be meant as the state, a failure or a cursor.
type Discarded struct {
	Finding      // at the function's first line
	LastLine int // of the function
}

// discardedMax limits Trial.Discarded.
const discardedMax = 20

// tryMethod is program.method for a dry run. It records a result in p.discarded, and reports
// whether that was a true value.
func (p *program) tryMethod(o *object, mt *method, args ...lua.LValue) (truthy bool, err error) {
	x, self := p.x, o.table.UserData()
	x.mode, x.object = modeReplicated, o.name
	err = x.run(func() {
		call(x.L, mt.fn, 2, append([]lua.LValue{self}, args...)...)
		first, second := x.L.Get(-2), x.L.Get(-1)
		x.L.Pop(2)
		truthy = lua.LVAsBool(first)
		if first != self && (first != lua.LNil || second != lua.LNil) {
			p.noteDiscarded(p.class(o), mt, first, second)
		}
	})
	return truthy, err
}

func (p *program) noteDiscarded(d *definition, mt *method, first, second lua.LValue) {
	isSame := func(other Discarded) bool { return other.File == mt.script && other.Line == mt.line }
	if len(p.discarded) == discardedMax || slices.ContainsFunc(p.discarded, isSame) {
		return
	}
	text := discardedText(d, mt, first, second)
	p.discarded = append(p.discarded, Discarded{Finding{File: mt.script, Line: mt.line, Col: 1, Text: text}, mt.fn.Proto.LastLineDefined})
}

// noteGivenUp reports a migration step that ends with nil and a reason, as if that made it fail. Only
// a dry run has a report, so the warning is printed too. Neither changes a result or a charge.
func (p *program) noteGivenUp(o *object, first, reason lua.LValue) {
	d := p.class(o)
	p.noteDiscarded(d, d.migrate, first, reason)
	if p.x.print != nil {
		p.x.print(o.name, command.Warning+discardedText(d, d.migrate, first, reason))
	}
}

// Discarded returns the warnings about the results of the migration steps that the current scripts
// have run on this Machine.
func (m *Machine) Discarded() []Discarded { return slices.Clone(m.prog.discarded) }

const doesNotFail = "which does not make it fail; call error instead"

func discardedText(d *definition, mt *method, first, second lua.LValue) string {
	results := brief(nil, first, 1)
	if second != lua.LNil {
		results += ", " + brief(nil, second, 1)
	}
	advice := "which is ignored; assign to the fields of self"
	switch {
	case !lua.LVAsBool(first):
		advice = doesNotFail
	case mt == d.migrate:
		advice += ", or add stepwise = true if it is a cursor"
	}
	return fmt.Sprintf("%s:%s returned %s, %s", d.name, mt.name, results, advice)
}
