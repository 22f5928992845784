package lint

import (
	"cmp"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A helperCall is a call that a helper function makes to a method, or to Lua's emit, after
// or cancel function. Whether it is valid depends on which methods use the helper.
type helperCall struct {
	fn     *checkedFunc
	object *checked
	method string
	at     luafsm.Finding // Text is not set yet
}

// methodCall checks that self:m() or object:m() exists and may be called from here.
func (c *checker) methodCall(e *ast.FuncCallExpr) {
	if o, kind := c.receiver(e.Receiver); o != nil {
		c.markRecognized(o)
		switch {
		case c.reaches(o, e.Method, e.Line()):
		case !c.inMachine():
		case kind != command.Local: // X.query:m() works if m does not use self
		case c.callsSpecial(e.Method):
			c.report(e.Method, e.Line(), "%s", notCallable(e.Method))
		default:
			c.report(e.Method, e.Line(), "the definition of %s has no state; write %s:%s(...)", o.name, o.name, e.Method)
		}
		return
	}
	if p := c.placeOf(e.Receiver); p.root && !c.reaches(p.object, e.Method, e.Line()) {
		c.reportMissingMethod(p.object, e.Method, e.Line())
	}
}

// inMachine reports whether the current code is inside a method that the state machine
// runs.
func (c *checker) inMachine() bool {
	kind, _ := c.fn.context()
	return kind != 0 && kind != command.Local
}

// loadMissing lists the functions that a script's top level cannot call. The top level runs
// again on every restore and must behave the same each time.
var loadMissing = map[string]bool{"now": true, "index": true, "random": true, "caller": true, "emit": true, "after": true, "cancel": true}

// functionCall checks X.replicated.m(...), calls at the top level, and calls to functions
// that change the state or have side effects.
func (c *checker) functionCall(e *ast.FuncCallExpr) {
	c.withIndex(e)
	switch f := e.Func.(type) {
	case *ast.AttrGetExpr:
		o, kind := c.receiver(f.Object)
		if k, ok := f.Key.(*ast.StringExpr); ok && o != nil && o.methods[k.Value] == kind {
			c.reaches(o, k.Value, k.Line())
		}
		c.checkWritingCall(e)
	case *ast.IdentExpr:
		if c.find(f.Value) != nil {
			return
		}
		if c.fn.chunk && loadMissing[f.Value] {
			c.report(f.Value, f.Line(), "%s: not available while the script is loaded; call it in a method", f.Value)
		}
		c.checkWritingCall(e)
		c.checkEffectCall(e, f)
	}
}

// methodTable is like receiver, but also follows "local R = X.replicated".
func (c *checker) methodTable(e ast.Expr) (*checked, command.MethodKind) {
	if o, kind := c.receiver(e); o != nil {
		return o, kind
	}
	return c.shorthand(e)
}

// reaches checks a method call and reports whether it added a finding. A call in a helper
// is deferred to checkHelpers.
func (c *checker) reaches(o *checked, method string, line int) bool {
	if o = c.class(o); o == nil || c.dry {
		return false
	}
	from, _ := c.fn.context()
	if from != 0 {
		text := wrongCall(from, o, method)
		if text != "" {
			c.report(method, line, "%s", text)
		}
		return text != ""
	}
	if !c.fn.chunk {
		c.calls = append(c.calls, helperCall{c.fn, o, method, c.spot(method, line)})
	}
	return false
}

// spot returns a finding with only its position set. The position is that of the last
// occurrence of name that note recorded on the line.
func (c *checker) spot(name string, line int) luafsm.Finding {
	return luafsm.Finding{File: c.src.Name, Line: line, Col: c.src.Column(name, line, c.occurrence(name, line))}
}

// occurrence returns which occurrence of name note recorded last on the line, counting from 0.
func (c *checker) occurrence(name string, line int) int {
	return max(c.seen[nameOnLine{name, line}]-1, 0)
}

// wrongCall explains why a caller of the given kind cannot call the method. It returns ""
// if the call is allowed.
func wrongCall(from command.MethodKind, o *checked, method string) string {
	switch kind := o.methods[method]; {
	case from == command.Local, from == kindUntracked:
	case kind == command.Local:
		return o.name + ":" + method + " is a local method, which replicated code can't call: define it with .replicated or .query"
	case kind == command.Replicated && from == command.QueryOnly:
		return o.name + ":" + method + " is a replicated method: a query can't call it"
	}
	return ""
}

// checkHelpers reports each call in a helper that is forbidden to all methods that use the
// helper, directly or indirectly. If one may make the call, the others may skip it.
func (c *checker) checkHelpers(used methodUse) {
	for _, call := range c.calls {
		if call.at.Text = wrongUse(call, used); call.at.Text != "" {
			c.findings = append(c.findings, call.at)
		}
	}
	c.checkEffects(used)
}

// wrongUse returns an error message if the helper is used only by methods that may not make the
// call. If there are several such methods, it names the first alphabetically, so that the
// message does not depend on map order.
func wrongUse(call helperCall, used methodUse) (text string) {
	best := ""
	for kind, name := range used[call.fn] {
		why := wrongCall(kind, call.object, call.method)
		if why == "" {
			return ""
		}
		if best == "" || name < best {
			best, text = name, why+"; "+name+" makes this call indirectly"
		}
	}
	return text
}

// methodUse records which methods use each function, directly or indirectly. For each
// method kind, it keeps only the name that sorts first.
type methodUse map[*checkedFunc]map[command.MethodKind]string

// methodUse walks the call graph from each method, and from the top level.
func (c *checker) methodUse() methodUse {
	out := methodUse{}
	slices.SortFunc(c.methods, func(a, b *checkedFunc) int { return strings.Compare(a.title(), b.title()) })
	for _, m := range c.methods {
		c.markUses(out, m, m.method, m.title())
	}
	c.markUses(out, c.fn, kindUntracked, "the top level") // the walk has returned to it
	return out
}

// markUses records a user for root and all that it uses. It visits a function once per kind of
// user, since a script may have thousands of functions.
func (c *checker) markUses(used methodUse, root *checkedFunc, kind command.MethodKind, user string) {
	for todo := []*checkedFunc{root}; len(todo) > 0; {
		f := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if used[f][kind] != "" {
			continue
		}
		if used[f] == nil {
			used[f] = map[command.MethodKind]string{}
		}
		used[f][kind] = user
		for _, inner := range f.inner {
			if inner.method == 0 && !inner.helper { // defining those does not use them
				todo = append(todo, inner)
			}
		}
		for l := range c.refs[f] {
			todo = append(todo, l.body)
		}
	}
}

// inMachine reports whether a method that the state machine runs uses f.
func (u methodUse) inMachine(f *checkedFunc) bool {
	return cmp.Or(u[f][command.Replicated], u[f][command.QueryOnly], u[f][kindInit], u[f][kindMigrate]) != ""
}
