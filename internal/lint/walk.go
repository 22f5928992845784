package lint

import (
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
)

// This file walks the syntax tree, and passes each construct to the checks that concern it.

func (c *checker) block(list []ast.Stmt) {
	n, outer := len(c.vars), c.blockMethods
	c.blockMethods = nil
	if r := c.reader; r != nil {
		defer func(outer fieldRef) { r.ifNil = outer }(r.ifNil) // see branches
	}
	for _, s := range list {
		c.stmt(s)
	}
	c.vars = c.vars[:n]
	c.blockMethods = outer
}

func (c *checker) stmt(s ast.Stmt) {
	if c.reader != nil {
		c.readStatement(s)
	}
	switch s := s.(type) {
	case *ast.AssignStmt:
		for i, e := range s.Lhs {
			var v ast.Expr
			if i < len(s.Rhs) {
				v = s.Rhs[i]
			}
			c.assign(e, v)
		}
		c.exprs(s.Rhs)
	case *ast.LocalAssignStmt:
		c.localAssign(s)
	case *ast.FuncCallStmt:
		c.expr(s.Expr)
	case *ast.DoBlockStmt:
		c.block(s.Stmts)
	case *ast.WhileStmt:
		c.test(s.Condition)
		c.block(s.Stmts)
	case *ast.RepeatStmt:
		n := len(c.vars)
		for _, s := range s.Stmts {
			c.stmt(s)
		}
		c.test(s.Condition)
		c.vars = c.vars[:n]
	case *ast.IfStmt:
		c.test(s.Condition)
		c.branches(s)
	case *ast.NumberForStmt:
		c.note(s.Name, s.Line())
		c.operand(s.Init)
		c.operand(s.Limit)
		if s.Step != nil {
			c.expr(s.Step)
		}
		n := len(c.vars)
		c.declare(s.Name, 0)
		c.block(s.Stmts)
		c.vars = c.vars[:n]
	case *ast.GenericForStmt:
		for _, v := range s.Names {
			c.note(v, s.Line())
		}
		part := c.iteratedState(s.Exprs)
		entry := c.iteratedRef(s.Exprs)
		c.exprs(s.Exprs)
		n := len(c.vars)
		for i, v := range s.Names {
			l := c.declare(v, 0)
			if i == 1 {
				l.holds = part
				l.ref = entry
			}
		}
		c.block(s.Stmts)
		c.vars = c.vars[:n]
	case *ast.FuncDefStmt:
		c.funcDef(s)
	case *ast.ReturnStmt:
		c.exprs(s.Exprs)
	}
}

func (c *checker) localAssign(s *ast.LocalAssignStmt) {
	if luacode.IsLocalFunction(s) {
		l := c.declare(s.Names[0], s.Line())
		l.body = &checkedFunc{helper: true}
		l.function = s.Exprs[0].(*ast.FunctionExpr)
		c.define(nil, s.Names[0], s.Exprs[0], false)
		c.function(l.function, l.body, false)
		c.helpers = append(c.helpers, l.body)
		return
	}
	for _, n := range s.Names {
		c.note(n, s.Line())
	}
	c.exprs(s.Exprs)
	held := make([]statePlace, len(s.Names)) // resolve first: the new names may shadow those in the expressions
	imported := make([]moduleField, len(s.Names))
	globals := make([]string, len(s.Names))
	values := make([]firstValue, len(s.Names))
	for i := range min(len(s.Names), len(s.Exprs)) {
		imported[i] = c.moduleFieldOf(s.Exprs[i])
		held[i] = c.placeOf(s.Exprs[i])
		globals[i] = c.globalPath(s.Exprs[i])
		values[i] = c.firstValueOf(s.Exprs[i])
	}
	for i, n := range s.Names {
		l := c.declare(n, 0)
		l.holds = held[i]
		l.imported = imported[i]
		l.global = globals[i]
		l.firstValue = values[i]
		if l.global == n { // portable code begins with "local jit = jit"
			c.probed[n] = true
		}
		if i < len(s.Exprs) {
			l.function, _ = s.Exprs[i].(*ast.FunctionExpr)
			l.field = fieldName(s.Exprs[i])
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
			}
			if l.function != nil {
				c.define(nil, n, l.function, false)
			}
		}
	}
}

// function checks the body of f and records its details in inner. The self argument is true
// if f is defined with a colon.
func (c *checker) function(f *ast.FunctionExpr, inner *checkedFunc, self bool) {
	inner.outer = c.fn
	c.fn.inner = append(c.fn.inner, inner)
	if inner.method != 0 {
		c.methods = append(c.methods, inner)
	}
	c.fn = inner
	n := len(c.vars)
	if self {
		c.declare("self", 0)
	}
	for _, p := range f.ParList.Names {
		c.declare(p, f.Line())
	}
	if params := c.vars[n:]; inner.method != 0 && len(params) > 0 && params[0].name == "self" {
		params[0].holds = statePlace{object: inner.object, root: true}
	}
	if c.reader != nil {
		c.readFunction(f, c.vars[n:])
	}
	c.block(f.Stmts)
	c.vars = c.vars[:n]
	c.fn = inner.outer
}

// test is like expr, for a condition.
func (c *checker) test(e ast.Expr) {
	c.noteTest(e)
	c.expr(e)
}

// operand is like expr, for a value whose use fails if it is nil.
func (c *checker) operand(e ast.Expr) {
	c.needed = e
	c.expr(e)
}

func (c *checker) exprs(l []ast.Expr) {
	for _, e := range l {
		c.expr(e)
	}
}

func (c *checker) expr(e ast.Expr) {
	if c.reader != nil {
		c.readExpression(e)
	}
	switch e := e.(type) {
	case *ast.IdentExpr:
		c.use(e)
	case *ast.AttrGetExpr:
		c.attr(e)
		c.showField(fieldName(e))
		c.useModuleField(c.moduleFieldOf(e), e.Key.Line())
	case *ast.TableExpr:
		for _, f := range e.Fields {
			if k, ok := f.Key.(*ast.StringExpr); ok {
				c.note(k.Value, k.Line())
				if _, isTable := f.Value.(*ast.TableExpr); !isTable { // no index holds a table, and this may be an index's name
					c.showField(k.Value)
				}
			} else if f.Key != nil {
				c.expr(f.Key)
			}
			c.expr(f.Value)
		}
	case *ast.FuncCallExpr:
		c.call(e)
	case *ast.LogicalOpExpr:
		c.test(e.Lhs)
		c.expr(e.Rhs)
	case *ast.RelationalOpExpr:
		c.comparison(e)
	case *ast.StringConcatOpExpr:
		c.operand(e.Lhs)
		c.operand(e.Rhs)
	case *ast.ArithmeticOpExpr:
		c.operand(e.Lhs)
		c.operand(e.Rhs)
	case *ast.UnaryMinusOpExpr:
		c.operand(e.Expr)
	case *ast.UnaryNotOpExpr:
		c.test(e.Expr)
	case *ast.UnaryLenOpExpr:
		c.operand(e.Expr)
	case *ast.FunctionExpr:
		c.function(e, &checkedFunc{}, false)
	}
}

func (c *checker) comparison(e *ast.RelationalOpExpr) {
	if e.Operator != "==" && e.Operator != "~=" {
		c.operand(e.Lhs)
		c.operand(e.Rhs)
		return
	}
	c.noteComparison(e.Lhs, e.Rhs)
	c.noteComparison(e.Rhs, e.Lhs)
	c.expr(e.Lhs)
	c.expr(e.Rhs)
}

func (c *checker) call(e *ast.FuncCallExpr) {
	if c.require(e) {
		return
	}
	if e.Func != nil {
		c.applied = e.Func
		c.operand(e.Func)
		if o := c.definition(e); o != nil && c.dry && o.prototype == "" {
			o.made++
		}
		c.functionCall(e)
		c.referToPrototype(e)
		if f := c.globalPath(e.Func); len(e.Args) > 0 && (f == "pairs" || f == "ipairs" || luacode.Writers[f]) {
			c.needed = e.Args[0]
		}
		c.exprs(e.Args)
		return
	}
	c.applied = e.Receiver
	c.operand(e.Receiver)
	c.note(e.Method, e.Line())
	c.referToMember(e.Receiver, e.Method, e.Line(), e)
	c.useModuleField(c.moduleFieldOf(e.Receiver).field(e.Method), e.Line())
	c.methodCall(e)
	c.exprs(e.Args)
}
