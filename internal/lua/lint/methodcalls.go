package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// This file checks the calls of methods, in all the forms that the checker follows.

// These are parts of the warnings about an omitted argument (the linter's, and that of a deploy
// which breaks the call) and about a surplus one.
const (
	isMissing   = " is missing; the usage is "
	nowRequires = " now requires argument #"
	isIgnored   = " is ignored; the usage is "
	isRejected  = " is rejected, because the object is strict; the usage is "
)

// Unreported removes from warnings those that a deploy's report already has as a broken call.
func Unreported(warnings []luafsm.Finding, report []string) []luafsm.Finding {
	return slices.DeleteFunc(warnings, func(w luafsm.Finding) bool {
		place := luafsm.Finding{File: w.File, Line: w.Line, Col: w.Col}.String()
		return slices.ContainsFunc(report, func(line string) bool {
			call := CallOf(line)
			return call == w.String() || strings.Contains(w.Text, isMissing) && strings.HasPrefix(call, place) && strings.Contains(line, nowRequires)
		})
	})
}

// A madeCall is a call of a method that one of the checked scripts defines.
type madeCall struct {
	reference // object is the one that defines the method
	callee    defined
}

// An asyncCall is a call through object.async, with the warning that applies in replicated code.
type asyncCall struct {
	fn      *checkedFunc
	warning luafsm.Finding
}

// noteMethodCall records a call of the receiver's method. The walk must have just passed the
// method's name.
func (c *checker) noteMethodCall(receiver ast.Expr, method string, line int, args []ast.Expr, passesSelf bool) {
	// A field named async may hold a string, which is the only kind of state that has methods.
	if object, ok := c.asyncOf(receiver); ok && !c.dry && luastd.Strings(nil)[method] == nil {
		at := c.spot(method, line)
		at.Text = luacode.Path(object) + ".async is nil here: only local methods can make asynchronous calls"
		c.asyncCalls = append(c.asyncCalls, asyncCall{c.fn, at})
	}
	receiver, async := c.withoutAsync(receiver)
	p := c.placeOf(receiver)
	if !p.root || c.dry {
		return
	}
	r := &reference{fn: c.fn, object: cmp.Or(p.name, rootName(receiver)), member: method, line: line, nth: c.occurrence(method, line), async: async}
	if p.object != nil {
		r = &c.reaching[len(c.reaching)-1] // added by referToMember
	}
	r.called, r.passesSelf, r.indirect = true, passesSelf, passesSelf || endsInCall(args)
	r.counted, r.args, r.least = c.countable(args), len(args), c.leastArguments(args, async)
	if async && len(args) > 0 && literalType(args[len(args)-1]) == "function" { // the callback
		r.args--
	}
	call := madeCall{reference: *r}
	if p.object != nil {
		call.object = cmp.Or(p.object.prototype, p.object.name)
	}
	if call.callee = c.callees[callee{object: call.object, name: method}]; call.callee.fn != nil {
		c.made = append(c.made, call)
	}
}

// noteCallWithSelf is noteMethodCall for a call of f that passes the object explicitly, as in
// stock.take(stock) or pcall(stock.take, stock).
func (c *checker) noteCallWithSelf(f ast.Expr, args []ast.Expr) {
	field, ok := f.(*ast.AttrGetExpr)
	if !ok || len(args) == 0 {
		return
	}
	self, _ := c.asyncOf(args[0])
	if k, named := field.Key.(*ast.StringExpr); named && c.placeOf(self).root {
		c.noteMethodCall(field.Object, k.Value, k.Line(), args[1:], true)
	}
}

// leastArguments returns the number of arguments that a call passes for certain. It leaves out a
// last one that may yield no value or be the callback, and nils at the end, which strict allows.
func (c *checker) leastArguments(args []ast.Expr, async bool) int {
	n := len(args)
	if n > 0 && (!c.countable(args) || async && !neverFunction(args[n-1])) {
		n--
	}
	for n > 0 && literalType(args[n-1]) == "nil" {
		n--
	}
	return n
}

// checkMethodCalls checks the calls that the walk has recorded against the methods' definitions.
func (c *checker) checkMethodCalls(used methodUse) {
	for _, call := range c.asyncCalls {
		for kind := range used[call.fn] {
			if kind != command.Local {
				c.ignored = append(c.ignored, call.warning)
				break
			}
		}
	}
	for _, r := range c.taken { // a client sends a replicated method's call in this form too
		d := c.callees[callee{object: r.object, name: r.member}]
		sent := d.fn != nil && d.kind == command.Replicated && used[r.fn][command.Local] != ""
		if sent && d.object.has("strict") && signature.IsPrivate(d.src.Doc(d.fn.Line())) {
			c.ignored = append(c.ignored, r.finding(c.src, r.object+":"+r.member+privateAtClient))
		}
	}
	for _, call := range c.made {
		warn := func(text string) {
			if text != "" {
				c.ignored = append(c.ignored, call.finding(c.src, text))
			}
		}
		d, name := call.callee, call.object+":"+call.member
		checked := d.object.has("strict") && d.kind != command.Local && used[call.fn][command.Local] != ""
		if call.counted && c.requiresMore(d, call.args) {
			warn(argumentText(name, call.args+1, isMissing, d.params()))
		}
		switch {
		case checked && exceeds(call.least, d.params()):
			warn(argumentText(name, len(d.params())+1, isRejected, d.params()))
		case exceeds(call.least, d.params()), !call.async && exceeds(call.args, d.params()):
			warn(argumentText(name, len(d.params())+1, isIgnored, d.params()))
		}
		if from, _ := call.fn.context(); (from == command.Local || from == 0) && checked && signature.IsPrivate(d.src.Doc(d.fn.Line())) {
			warn(name + privateAtClient)
		}
		if call.passesSelf { // Check rejects the same call with a colon, but has always accepted this
			warn(call.forbidden(d.kind, used))
		}
	}
}

// exceeds reports whether count arguments are too many for the parameters.
func exceeds(count int, params []string) bool {
	return count > len(params) && !slices.Contains(params, "...")
}

// argumentText returns a warning about the nth argument of a method. The verdict is isMissing,
// isIgnored or isRejected.
func argumentText(method string, nth int, verdict string, params []string) string {
	return fmt.Sprintf("%s: argument #%d%s%s(%s)", method, nth, verdict, method, strings.Join(params, ", "))
}

// requiresMore reports whether d's annotations require more than count arguments.
func (c *checker) requiresMore(d defined, count int) bool {
	if d.fn == nil || count >= len(d.params()) {
		return false
	}
	s, types := c.signatures.Of(d.src.Name, command.Method{Params: d.params(), Doc: d.src.Doc(d.fn.Line()), Line: d.fn.Line()})
	return count < types.Required(s.Params)
}

func endsInCall(args []ast.Expr) (is bool) {
	if len(args) > 0 {
		_, is = args[len(args)-1].(*ast.FuncCallExpr)
	}
	return is
}

// singleValued lists common built-in functions that return exactly one value.
var singleValued = []string{
	"now", "index", "random", "tostring", "tonumber", "type", "string.format", "table.concat",
	"math.abs", "math.ceil", "math.floor", "math.max", "math.min", "math.random",
}

// countable reports whether each expression yields exactly one value.
func (c *checker) countable(args []ast.Expr) bool {
	if len(args) == 0 {
		return true
	}
	switch last := args[len(args)-1].(type) {
	case *ast.FuncCallExpr:
		return last.AdjustRet || slices.Contains(singleValued, c.builtinName(last.Func))
	case *ast.Comma3Expr:
		return false
	}
	return true
}
