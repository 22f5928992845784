package luafsm

import (
	"fmt"
	"slices"

	lua "github.com/yuin/gopher-lua"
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
	results := brief(nil, first, 1)
	if second != lua.LNil {
		results += ", " + brief(nil, second, 1)
	}
	advice := "which is ignored; assign to the fields of self"
	switch {
	case !lua.LVAsBool(first):
		advice = "which does not make it fail; call error instead"
	case mt == d.migrate:
		advice += ", or add stepwise = true if it is a cursor"
	}
	text := fmt.Sprintf("%s:%s returned %s, %s", d.name, mt.name, results, advice)
	p.discarded = append(p.discarded, Discarded{Finding{File: mt.script, Line: mt.line, Col: 1, Text: text}, mt.fn.Proto.LastLineDefined})
}
