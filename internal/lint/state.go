package lint

import (
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// The checker tracks state through self, object names, and the variables that are derived
// from them and never reassigned. It accepts any code that it cannot track; the state
// machine catches mistakes in such code at run time.

// A statePlace describes an expression that refers to an object's state or part of it.
type statePlace struct {
	object *checked // the owning object; nil if no checked script defines it
	root   bool     // the whole state, such as self
	part   bool     // a value inside the state
}

func (p statePlace) known() bool { return p.root || p.part }

// placeOf returns the state that e certainly refers to, or the zero value if unknown.
func (c *checker) placeOf(e ast.Expr) statePlace {
	switch e := e.(type) {
	case *ast.IdentExpr:
		if l := c.find(e.Value); l != nil {
			if c.assigned[l.n] {
				return statePlace{}
			}
			return l.holds
		}
		if o := c.objects[e.Value]; o != nil || c.known(e.Value) {
			return statePlace{object: o, root: true}
		}
	case *ast.AttrGetExpr:
		if p := c.placeOf(e.Object); p.known() {
			return statePlace{object: p.object, part: true}
		}
	}
	return statePlace{}
}

// iteratedState returns the part of the state that a loop over pairs or ipairs iterates over.
func (c *checker) iteratedState(exprs []ast.Expr) statePlace {
	call, ok := exprs[0].(*ast.FuncCallExpr)
	if !ok || len(exprs) != 1 || len(call.Args) != 1 {
		return statePlace{}
	}
	f, ok := call.Func.(*ast.IdentExpr)
	if !ok || (f.Value != "pairs" && f.Value != "ipairs") || c.find(f.Value) != nil {
		return statePlace{}
	}
	p := c.placeOf(call.Args[0])
	return statePlace{object: p.object, part: p.known()}
}

// class returns the object that defines o's methods, or nil if no checked script does.
func (c *checker) class(o *checked) *checked {
	if o != nil && o.prototype != "" {
		return c.objects[o.prototype]
	}
	return o
}

// markRecognized marks the latest use of o's definition as recognised. It decrements o.other.
func (c *checker) markRecognized(o *checked) {
	if c.dry {
		o.other--
	}
}

// reportMissingMethod reports a call to a method that o does not have.
func (c *checker) reportMissingMethod(o *checked, method string, line int) {
	d := c.class(o)
	unchecked := d == nil || c.dry || c.fn.chunk
	if unchecked || c.fields[method] || c.tested[method] || !d.complete() {
		return
	}
	if _, ok := d.methods[method]; !ok {
		c.reportIf(always, method, line, "%s has no method '%s'", o.name, method)
	}
}

// checkAssignment checks an assignment to a field.
func (c *checker) checkAssignment(e, value ast.Expr) {
	a, ok := e.(*ast.AttrGetExpr)
	if !ok {
		return
	}
	k, isField := a.Key.(*ast.StringExpr)
	if o, kind := c.receiver(a.Object); o != nil && kind != 0 {
		// X.replicated.m = f also defines a method. X.replicated[name] = f cannot be
		// tracked.
		switch from, _ := c.fn.context(); {
		case !isField:
		case from != 0 || neverFunction(value): // probably meant for self
			c.fields[k.Value] = true
		case c.dry:
			o.methods[k.Value] = kind
			c.define(a.Object, k.Value, value, false)
		}
		return
	}
	if isField && c.dry {
		if o, _ := c.shorthand(a.Object); o != nil {
			c.define(a.Object, k.Value, value, false)
		}
		c.fields[k.Value] = true
	}
	p := c.placeOf(a.Object)
	if isField && c.dry && p.root && p.object != nil {
		p.object.fields[k.Value] = true
	}
	if c.dry || !p.known() {
		return
	}
	at, line := rootName(a), a.Line()
	if isField {
		at, line = k.Value, k.Line()
	}
	kind, _ := c.fn.context()
	d := c.class(p.object)
	_, isNil := value.(*ast.NilExpr)
	setsRootField := kind != command.Local && p.root && isField
	switch {
	case kind == 0:
	case kind == command.QueryOnly:
		c.report(at, line, "query methods can't change state")
	case kind == command.Local && c.startsAtRoot(a.Object):
		c.reportIf(always, at, line, "local methods can't change state; %s", c.replicatedHint())
	case setsRootField && d != nil && d.methods[k.Value] != 0 && !isNil:
		c.report(at, line, "%s.%s can't be assigned: %s has a method of that name", p.object.name, k.Value, p.object.name)
	}
}

// neverFunction reports whether e is evidently something other than a function.
func neverFunction(e ast.Expr) bool {
	switch e.(type) {
	case *ast.ArithmeticOpExpr, *ast.StringConcatOpExpr, *ast.RelationalOpExpr, *ast.UnaryMinusOpExpr, *ast.UnaryNotOpExpr, *ast.UnaryLenOpExpr:
		return true
	}
	return literalType(e) != "" && literalType(e) != "function"
}

// literalType returns the Lua type of a literal, or "" for any other expression.
func literalType(e ast.Expr) string {
	switch e.(type) {
	case *ast.NilExpr:
		return "nil"
	case *ast.TrueExpr, *ast.FalseExpr:
		return "boolean"
	case *ast.NumberExpr:
		return "number"
	case *ast.StringExpr:
		return "string"
	case *ast.TableExpr:
		return "table"
	case *ast.FunctionExpr:
		return "function"
	}
	return ""
}

// startsAtRoot reports whether the path e starts at the root of an object's state, such as self.
// The distinction matters in local methods: they receive copies of the state, so they may
// modify a value that they have stored in a variable.
func (c *checker) startsAtRoot(e ast.Expr) bool {
	for {
		a, ok := e.(*ast.AttrGetExpr)
		if !ok {
			return c.placeOf(e).root
		}
		e = a.Object
	}
}

func (c *checker) replicatedHint() string {
	m := c.fn.within()
	if special := resemblesSpecial(m.name); special != "" && m.object.methods[m.name] == command.Local {
		return "did you mean function " + m.of + ":" + special + "(...)?"
	}
	return "write function " + m.of + ".replicated:" + m.name + "(...), or call a replicated method"
}

func rootName(e ast.Expr) string {
	for {
		switch x := e.(type) {
		case *ast.AttrGetExpr:
			e = x.Object
		case *ast.IdentExpr:
			return x.Value
		default:
			return ""
		}
	}
}

// checkWritingCall checks a call to a function that modifies its first argument.
func (c *checker) checkWritingCall(e *ast.FuncCallExpr) {
	name := luacode.Path(e.Func)
	if (!luacode.Writers[name] && name != "setmetatable") || len(e.Args) == 0 || c.find(rootName(e.Func)) != nil {
		return
	}
	last := name[strings.LastIndexByte(name, '.')+1:]
	if key, ok := e.Args[min(1, len(e.Args)-1)].(*ast.StringExpr); ok && name == "rawset" && c.dry {
		c.fields[key.Value] = true
	}
	if at, ok := e.Args[min(1, len(e.Args)-1)].(*ast.NumberExpr); ok && at.Value == "0" && name == "table.insert" && len(e.Args) > 2 {
		c.report(last, e.Line(), "%s: list indexes start at 1", name)
	}
	if c.dry {
		return
	}
	switch kind, _ := c.fn.context(); {
	case kind == command.QueryOnly && c.placeOf(e.Args[0]).known():
		c.report(last, e.Line(), "%s: query methods can't change state", name)
	case kind == command.Local && luacode.Writers[name] && c.startsAtRoot(e.Args[0]):
		c.reportIf(always, last, e.Line(), "%s: local methods can't change state; %s", name, c.replicatedHint())
	}
}

// effects are functions that only replicated code may call.
var effects = map[string]bool{"emit": true, "after": true, "cancel": true}

func (c *checker) checkEffectCall(e *ast.FuncCallExpr, f *ast.IdentExpr) {
	if !effects[f.Value] || c.dry || c.fn.chunk {
		return
	}
	kind, own := c.fn.context()
	switch {
	case kind == command.QueryOnly:
		c.report(f.Value, f.Line(), "%s: not available in query methods", f.Value)
	case kind == command.Local:
		method := false // client code has its own "after", which takes a function, not a method name
		if len(e.Args) > 1 {
			_, method = e.Args[1].(*ast.StringExpr)
		}
		if f.Value != "after" || method {
			c.reportIf(always, f.Value, f.Line(), "%s: not available in local methods; %s", f.Value, c.replicatedHint())
		}
	case kind == 0:
		c.effects = append(c.effects, helperCall{fn: c.fn, method: f.Value, at: c.spot(f.Value, f.Line())})
	case f.Value == "after" && c.fn.method != 0 && len(e.Args) > 1:
		// Nested functions are skipped, since another object's method may run them.
		_, written := e.Args[1].(*ast.FunctionExpr)
		if field, ok := e.Args[1].(*ast.AttrGetExpr); ok && c.placeOf(field.Object).root { // self.expire
			k, _ := field.Key.(*ast.StringExpr)
			written = k != nil && own != nil && own.methods[k.Value] != 0
		}
		if written {
			c.report(f.Value, f.Line(), "%s", luafsm.AfterFunction)
		}
		name, ok := e.Args[1].(*ast.StringExpr)
		if ok && own.complete() {
			if m, known := own.methods[name.Value]; !known || (m != command.Replicated && m != 0) {
				c.report(f.Value, f.Line(), "after: %s has no replicated method '%s'", own.name, name.Value)
			}
		}
	}
}

// checkEffects reports calls to "emit", "after" and "cancel" in helpers that only queries
// use. A helper that other methods also use is accepted, because it may skip the call
// depending on its arguments.
func (c *checker) checkEffects(used methodUse) {
	for _, e := range c.effects {
		methods := used[e.fn]
		if name, ok := methods[command.QueryOnly]; ok && len(methods) == 1 {
			e.at.Text = e.method + ": not available in query methods; " + name + " makes this call indirectly"
			c.findings = append(c.findings, e.at)
		}
	}
}
