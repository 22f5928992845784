package lint

import (
	"fmt"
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
	name   string   // the global name through which the whole state was reached, if any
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
			return statePlace{object: o, root: true, name: e.Value}
		}
	case *ast.AttrGetExpr:
		if p := c.placeOf(e.Object); p.known() {
			return statePlace{object: p.object, part: true}
		}
	}
	return statePlace{}
}

// visits returns the part of the state that a loop over pairs, ipairs, table.range or next iterates
// over, and the expression for its table. For other loops, the expression is nil. Check does not
// follow the last two, so that they cause warnings but no errors.
func (c *checker) visits(exprs []ast.Expr) (statePlace, ast.Expr) {
	var table ast.Expr
	call, ok := exprs[0].(*ast.FuncCallExpr)
	if len(exprs) > 1 && c.builtinName(exprs[0]) == "next" {
		table = exprs[1]
	} else if ok && len(call.Args) > 0 && c.builtinName(call.Func) == "table.range" {
		table = call.Args[0]
	}
	if table != nil {
		if p := c.placeOf(table); p.known() && !c.usualFormOnly {
			return statePlace{object: p.object, part: true}, table
		}
		return statePlace{}, table
	}
	if !ok || len(exprs) != 1 || len(call.Args) != 1 {
		return statePlace{}, nil
	}
	f, ok := call.Func.(*ast.IdentExpr)
	if !ok || f.Value != "pairs" && f.Value != "ipairs" || c.find(f.Value) != nil {
		return statePlace{}, nil
	}
	if p := c.placeOf(call.Args[0]); p.known() {
		return statePlace{object: p.object, part: true}, call.Args[0]
	}
	return statePlace{}, call.Args[0]
}

// class returns the object that defines o's methods, or nil if no checked script does.
func (c *checker) class(o *checked) *checked {
	if o != nil && o.prototype != "" {
		return c.objects[o.prototype]
	}
	return o
}

// understood marks the latest use of o's definition as recognised. It decrements o.other.
func (c *checker) understood(o *checked) {
	if c.dry {
		o.other--
	}
}

// mayHoldFunction reports whether an object may have a function in the named field, which is
// possible during a call. Check has always assumed that of any field that the scripts assign.
func (c *checker) mayHoldFunction(field string) bool {
	if c.usualFormOnly {
		return c.fields[field]
	}
	return c.functionFields[field] || c.fn.stored[field]
}

// noteFunctionField records an assignment that gives a function to a field of what may be an object.
// A variable of unknown type counts only for the rest of the current function.
func (c *checker) noteFunctionField(table ast.Expr, field string, value ast.Expr) {
	if _, mayBe := c.mayBeObject(table); !mayBe {
		return
	}
	switch value := value.(type) {
	case nil, *ast.FunctionExpr: // nil for "function t:field()"
		c.functionFields[field] = true
	case *ast.IdentExpr:
		if l := c.find(value.Value); l != nil && l.function != nil {
			c.functionFields[field] = true
		} else if c.fn.stored == nil {
			c.fn.stored = map[string]bool{field: true}
		} else {
			c.fn.stored[field] = true
		}
	}
}

// missing reports a call to a method that o does not have.
func (c *checker) missing(o *checked, method string, line int) {
	d := c.class(o)
	if d == nil || c.dry || c.fn.chunk || c.mayHoldFunction(method) || !d.complete() {
		return
	}
	if _, ok := d.methods[method]; !ok {
		c.reportAtClients(method, line, "%s has no method '%s'", o.name, method)
	}
}

// change checks an assignment to a field.
func (c *checker) change(e, value ast.Expr) {
	a, ok := e.(*ast.AttrGetExpr)
	if !ok {
		return
	}
	c.noteSet(a, value)
	k, isField := a.Key.(*ast.StringExpr)
	if o, kind := c.receiver(a.Object); o != nil && kind != 0 {
		// X.replicated.m = f also defines a method. X.replicated[name] = f cannot be
		// tracked.
		switch from, _ := c.fn.context(); {
		case !isField:
		case from != 0 || neverFunction(value): // probably meant for self
			c.fields[k.Value] = true
			if !c.fn.chunk && from != command.Local {
				c.definitionAsState(a, o, k)
			}
		case c.dry:
			o.methods[k.Value] = kind
			c.define(a.Object, k.Value, value, false)
		}
		return
	}
	if isField && c.dry {
		if o, _ := c.shorthand(a.Object); o != nil || kindOfTable(a.Object) != 0 {
			c.define(a.Object, k.Value, value, false)
		}
		c.fields[k.Value] = true
	}
	if isField {
		c.noteFunctionField(a.Object, k.Value, value)
		c.noteModuleSet(a.Object, k.Value)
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
	if p.root && isField && k.Value == "async" && !isNil {
		c.ignore(at, line, hiddenByAsync("field"))
	}
	switch {
	case kind == 0:
		c.changes = append(c.changes, helperCall{fn: c.fn, at: c.spot(at, line)})
	case kind == command.QueryOnly:
		c.report(at, line, "query methods can't change state")
	case kind == command.Local && c.direct(a.Object):
		c.reportAtClients(at, line, "local methods can't change state; %s", c.replicatedHint())
	case kind != command.Local && p.root && isField && d != nil && d.methods[k.Value] != 0 && !isNil:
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

// definitionField checks X.name, where X holds the definition of o. That has only methods, so any
// other field is nil.
func (c *checker) definitionField(e *ast.AttrGetExpr, o *checked, k *ast.StringExpr) {
	if _, isMethod := o.methods[k.Value]; isMethod || k.Value == "replicated" || k.Value == "query" {
		return
	}
	if c.inMachine() && o.complete() || !c.fn.chunk && o.fields[k.Value] {
		c.definitionAsState(e, o, k)
	}
}

// definitionAsState warns that e uses the definition of o as if it were the object.
func (c *checker) definitionAsState(e *ast.AttrGetExpr, o *checked, k *ast.StringExpr) {
	text := fmt.Sprintf("%s is the definition of %s, which has no state; write self.%s", rootName(e), o.name, k.Value)
	if c.callsSpecial(k.Value) {
		text = notCallable(k.Value)
	}
	c.ignore(k.Value, k.Line(), text)
	if n := len(c.ignored); n > 1 && c.ignored[n-1] == c.ignored[n-2] { // the target of an assignment is also checked as an expression
		c.ignored = c.ignored[:n-1]
	}
}

// direct reports whether the path e starts at the root of an object's state, such as self.
// The distinction matters in local methods: they receive copies of the state, so they may
// modify a value that they have stored in a variable.
func (c *checker) direct(e ast.Expr) bool {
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

// writes checks a call to a function that modifies its first argument.
func (c *checker) writes(e *ast.FuncCallExpr) {
	name := luacode.Path(e.Func)
	if !luacode.Writers[name] && name != "setmetatable" || len(e.Args) == 0 || c.find(rootName(e.Func)) != nil {
		return
	}
	last := name[strings.LastIndexByte(name, '.')+1:]
	if key, ok := e.Args[min(1, len(e.Args)-1)].(*ast.StringExpr); ok && name == "rawset" && c.dry {
		c.fields[key.Value] = true
		c.noteFunctionField(e.Args[0], key.Value, e.Args[len(e.Args)-1])
		c.noteModuleSet(e.Args[0], key.Value)
	}
	if name == "rawset" && len(e.Args) > 2 {
		c.noteSet(&ast.AttrGetExpr{Object: e.Args[0], Key: e.Args[1]}, e.Args[2])
	}
	if at, ok := e.Args[min(1, len(e.Args)-1)].(*ast.NumberExpr); ok && at.Value == "0" && !c.dry && (name == "table.remove" || name == "table.insert" && len(e.Args) > 2) {
		c.report(last, e.Line(), "%s: list indexes start at 1", name)
	}
	if c.dry {
		return
	}
	switch kind, _ := c.fn.context(); {
	case kind == command.QueryOnly && c.placeOf(e.Args[0]).known():
		c.report(last, e.Line(), "%s: query methods can't change state", name)
	case kind == command.Local && luacode.Writers[name] && c.direct(e.Args[0]):
		c.reportAtClients(last, e.Line(), "%s: local methods can't change state; %s", name, c.replicatedHint())
	}
}

// effects are functions that only replicated code may call.
var effects = map[string]bool{"emit": true, "after": true, "cancel": true}

func (c *checker) effect(e *ast.FuncCallExpr, f *ast.IdentExpr) {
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
			c.reportAtClients(f.Value, f.Line(), "%s: not available in local methods; %s", f.Value, c.replicatedHint())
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
		if ok {
			c.timers = append(c.timers, reference{fn: c.fn, object: own.name, member: name.Value, at: f.Value, line: f.Line(), nth: c.occurrence(f.Value, f.Line())})
		}
		if ok && own.complete() {
			if m, known := own.methods[name.Value]; !known || m != command.Replicated && m != 0 {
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
		// Check has always accepted this. Clients have their own after.
		if name, ok := methods[command.Local]; ok && len(methods) == 1 && e.method != "after" && !c.usualFormOnly {
			e.at.Text = e.method + ": not available in local methods; " + name + " makes this call indirectly"
			c.findings = append(c.findings, e.at)
		}
	}
}
