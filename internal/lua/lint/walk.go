package lint

import (
	"fmt"
	"strconv"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
)

// This file walks the syntax tree, and passes each construct to the checks that concern it.

func (c *checker) block(list []ast.Stmt) {
	n := len(c.vars)
	for _, s := range list {
		c.stmtWithCopies(s)
	}
	c.vars = c.vars[:n]
}

func (c *checker) stmt(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		for i, e := range s.Lhs {
			var v ast.Expr
			if i < len(s.Rhs) {
				v = s.Rhs[i]
			}
			c.assign(e, v)
			if field, ok := e.(*ast.AttrGetExpr); ok {
				c.laterMetamethodKey(field.Key)
			}
		}
		c.exprs(s.Rhs)
		c.surplusValues(len(s.Lhs), s.Rhs)
	case *ast.LocalAssignStmt:
		c.localAssign(s)
	case *ast.FuncCallStmt:
		c.expr(s.Expr)
	case *ast.DoBlockStmt:
		c.block(s.Stmts)
	case *ast.WhileStmt:
		c.fn.loops++
		c.test(s.Condition)
		c.block(s.Stmts)
		c.fn.loops--
	case *ast.RepeatStmt:
		n := len(c.vars)
		c.fn.loops++
		for _, s := range s.Stmts {
			c.stmtWithCopies(s)
		}
		c.test(s.Condition)
		c.fn.loops--
		c.vars = c.vars[:n]
	case *ast.IfStmt:
		c.test(s.Condition)
		c.block(s.Then)
		c.block(s.Else)
	case *ast.NumberForStmt:
		c.note(s.Name, s.Line())
		c.test(s.Init, s.Limit)
		if s.Step != nil {
			c.expr(s.Step)
		}
		n := len(c.vars)
		c.declare(s.Name, 0)
		c.fn.loops++
		c.block(s.Stmts)
		c.fn.loops--
		c.vars = c.vars[:n]
	case *ast.GenericForStmt:
		for _, v := range s.Names {
			c.note(v, s.Line())
		}
		part, table := c.visits(s.Exprs)
		from := c.variableOf(table)
		if from != nil {
			c.test(s.Exprs...)
		} else {
			c.exprs(s.Exprs)
		}
		c.fn.loops++
		n := len(c.vars)
		for i, v := range s.Names {
			if l := c.declare(v, 0); i == 1 {
				l.holds = part
				c.holdCopy(l, from, table)
			}
		}
		c.block(s.Stmts)
		c.fn.loops--
		c.vars = c.vars[:n]
	case *ast.FuncDefStmt:
		c.funcDef(s)
		if field, ok := s.Name.Func.(*ast.AttrGetExpr); ok {
			c.laterMetamethodKey(field.Key)
		} else {
			c.laterMetamethod(s.Name.Method, s.Line())
		}
	case *ast.ReturnStmt:
		c.discardedResult(s)
		c.noteReturn(s)
		c.exprs(s.Exprs)
	}
}

func (c *checker) localAssign(s *ast.LocalAssignStmt) {
	if luacode.IsLocalFunction(s) {
		l := c.declare(s.Names[0], s.Line())
		l.body = &checkedFunc{}
		l.function = s.Exprs[0].(*ast.FunctionExpr)
		c.define(nil, s.Names[0], s.Exprs[0], false)
		c.function(l.function, l.body, false)
		c.helpers = append(c.helpers, l.body)
		return
	}
	for _, n := range s.Names {
		c.note(n, s.Line())
	}
	from := make([]*local, len(s.Exprs))
	repeated := make([]bool, len(s.Names))
	for i, e := range s.Exprs {
		if i < len(s.Names) && c.repeatsBuiltin(s.Names[i], e) { // this is no test of whether it exists
			repeated[i] = true
			c.note(s.Names[i], e.Line())
			continue
		}
		if from[i] = c.variableOf(withoutDefault(e)); from[i] != nil {
			from[i].copy.quiet = true
		}
		c.expr(e)
		if from[i] != nil {
			from[i].copy.quiet = false
		}
	}
	c.surplusValues(len(s.Names), s.Exprs)
	held := make([]statePlace, len(s.Names)) // resolve first: the new names may shadow those in the expressions
	builtins := make([]string, len(s.Names))
	unavailable := make([]string, len(s.Names))
	imported := make([]moduleField, len(s.Names))
	for i := range min(len(s.Names), len(s.Exprs)) {
		imported[i] = c.moduleFieldOf(s.Exprs[i])
		builtins[i] = c.builtinName(s.Exprs[i])
		unavailable[i] = c.unavailable(s.Exprs[i])
		held[i] = c.placeOf(s.Exprs[i])
		if p := c.placeOf(withoutDefault(s.Exprs[i])); p.part && !c.usualFormOnly { // as in "self.rows[k] or {}"
			held[i] = p
		}
	}
	for i, n := range s.Names {
		l := c.declare(n, 0)
		l.transparent = repeated[i] && !c.assigned[l.n]
		l.holds = held[i]
		l.builtin = builtins[i]
		l.unavailable = unavailable[i]
		l.imported = imported[i]
		if i < len(s.Exprs) {
			l.function, _ = s.Exprs[i].(*ast.FunctionExpr)
			_, l.constructed = s.Exprs[i].(*ast.TableExpr)
			c.holdCopy(l, from[i], s.Exprs[i])
			l.methodsOf, l.kind = c.receiver(s.Exprs[i])
			if call, ok := s.Exprs[i].(*ast.FuncCallExpr); ok {
				dry := c.dry
				c.dry = true // any problems were already reported with the call
				l.object = c.definition(call)
				c.dry = dry
				if l.object != nil && dry {
					l.object.held++
				}
				if c.fn.within().method == command.Local { // on a client, object returns the instance itself
					l.object = nil
				}
				l.keeps = i == 0 && c.fn.chunk && c.makesIterator(call)
			}
			c.noteHelperValue(&ast.IdentExpr{Value: n}, "", s.Exprs[i])
			if l.function != nil {
				c.define(nil, n, l.function, false)
			}
		}
	}
}

// function checks the body of f and records its details in inner. The self argument is true
// if f is defined with a colon.
func (c *checker) function(f *ast.FunctionExpr, inner *checkedFunc, self bool) {
	if d, ok := c.asMethod[f]; ok && inner.method == 0 {
		*inner = checkedFunc{method: d.runsAs(), object: d.object, name: d.name, of: d.variable}
	}
	if place, ok := c.assignedHelpers.places[f]; ok && inner.method == 0 {
		if l := c.helperAt(place); l != nil {
			inner = l.body
			c.helpers = append(c.helpers, inner)
		}
	}
	inner.outer, inner.client = c.fn, c.fn.client
	use := c.helperUses[f]
	inner.syntax, inner.user = f, use.method
	c.bodies[f] = inner
	c.fn.inner = append(c.fn.inner, inner)
	if inner.method != 0 {
		c.methods = append(c.methods, inner)
	}
	c.fn = inner
	n := len(c.vars)
	if self {
		if l := c.declare("self", 0); inner.method != 0 {
			l.holds = statePlace{object: inner.object, root: true}
		}
	}
	for i, p := range f.ParList.Names {
		if l := c.declare(p, f.Line()); i == 0 && c.asMethod[f].fn != nil && !self {
			l.holds = statePlace{object: inner.object, root: true}
		} else {
			inner.params = append(inner.params, l)
			if i < len(use.params) && !self {
				l.holds = use.params[i]
			}
		}
	}
	c.block(f.Stmts)
	c.noteLostChanges()
	c.vars = c.vars[:n]
	c.fn = inner.outer
}

func (c *checker) exprs(l []ast.Expr) {
	for _, e := range l {
		c.expr(e)
	}
}

func (c *checker) expr(e ast.Expr) {
	switch e := e.(type) {
	case *ast.IdentExpr:
		c.useModuleField(c.moduleFieldOf(e))
		c.use(e)
	case *ast.AttrGetExpr:
		c.useModuleField(c.moduleFieldOf(e))
		c.attr(e)
		c.referThroughGlobals(e)
	case *ast.TableExpr:
		c.table(e)
	case *ast.FuncCallExpr:
		c.call(e)
	case *ast.LogicalOpExpr:
		first := len(c.reaching)
		c.expr(e.Lhs)
		c.expr(e.Rhs)
		c.noteAlternatives(e, first)
	case *ast.RelationalOpExpr:
		c.expr(e.Lhs)
		c.expr(e.Rhs)
	case *ast.StringConcatOpExpr:
		c.expr(e.Lhs)
		c.expr(e.Rhs)
	case *ast.ArithmeticOpExpr:
		c.expr(e.Lhs)
		c.expr(e.Rhs)
	case *ast.UnaryMinusOpExpr:
		c.expr(e.Expr)
	case *ast.UnaryNotOpExpr:
		c.expr(e.Expr)
	case *ast.UnaryLenOpExpr:
		c.expr(e.Expr)
		c.usedAsList(e.Expr)
	case *ast.FunctionExpr:
		c.function(e, &checkedFunc{literal: true}, false)
	}
}

// table checks a table constructor, and warns of a constant key that it has twice.
func (c *checker) table(e *ast.TableExpr) {
	given := map[string]bool{}
	for _, f := range e.Fields {
		written, shown := constantKey(f.Key)
		if shown != "" {
			c.note(written, f.Key.Line())
			if given[shown] {
				c.ignore(written, f.Key.Line(), fmt.Sprintf("%.66s is given twice; only the last value counts", shown))
			}
			given[shown] = true
			c.laterMetamethodKey(f.Key)
		} else if f.Key != nil {
			c.expr(f.Key)
		}
		c.expr(f.Value)
	}
	c.splitNumbers(e)
}

// constantKey returns a constant key as it is written, and in a form that is the same for equal keys.
// Both are empty for any other key.
func constantKey(key ast.Expr) (written, shown string) {
	switch k := key.(type) {
	case *ast.StringExpr:
		return k.Value, "'" + k.Value + "'"
	case *ast.TrueExpr:
		return "true", "[true]"
	case *ast.FalseExpr:
		return "false", "[false]"
	case *ast.NumberExpr:
		if n, err := strconv.ParseFloat(k.Value, 64); err == nil {
			return k.Value, "[" + strconv.FormatFloat(n, 'g', -1, 64) + "]"
		}
		return k.Value, "[" + k.Value + "]"
	case *ast.UnaryMinusOpExpr:
		if n, ok := k.Expr.(*ast.NumberExpr); ok {
			written, shown = constantKey(n)
			return written, "[-" + shown[1:]
		}
	}
	return "", ""
}

func (c *checker) call(e *ast.FuncCallExpr) {
	if c.require(e) {
		return
	}
	c.noteLibraryCall(e)
	if e.Func != nil {
		c.applied = e.Func
		c.expr(e.Func)
		c.noteInvoked(e.Func)
		c.noteHelperCall(e)
		c.noteForward(e)
		if o := c.definition(e); o != nil && c.dry && o.prototype == "" {
			o.made++
		}
		c.noteCallWithSelf(e.Func, e.Args)
		c.functionCall(e)
		c.arguments(e)
		c.referInArguments(e)
		for i, arg := range e.Args {
			c.expr(arg)
			if i == 0 && c.builtinName(e.Func) == "pcall" {
				c.noteCallWithSelf(arg, e.Args[1:])
				c.noteInvoked(arg)
			}
			if i == 0 && c.builtinName(e.Func) == "ipairs" {
				c.usedAsList(arg)
			}
			if i == 0 && luacode.Writers[c.builtinName(e.Func)] {
				c.noteTopWrite(arg)
			}
		}
		return
	}
	c.applied = e.Receiver
	c.expr(e.Receiver)
	c.note(e.Method, e.Line())
	c.useAssignedHelper(nil, e.Receiver, e.Method)
	c.referToMember(e.Receiver, e.Method, e.Line())
	c.noteOwner(e.Receiver)
	c.useModuleField(c.moduleFieldOf(e.Receiver).field(e.Method))
	c.noteMethodCall(e.Receiver, e.Method, e.Line(), e.Args, false)
	c.methodCall(e)
	c.stringArguments(e)
	c.noteUntracked(e)
	c.exprs(e.Args)
}
