package luacode

import (
	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// statements compiles a block's statements. In the body of a repeat-until loop, variables
// stay in scope after the last statement.
func (f *function) statements(list []ast.Stmt, repeat bool) {
	end := len(list) // start of the trailing labels
	for label := !repeat; label && end > 0; {
		if _, label = list[end-1].(*ast.LabelStmt); label {
			end--
		}
	}
	for i, s := range list {
		if l, ok := s.(*ast.LabelStmt); ok {
			f.label(l, i >= end)
			continue
		}
		f.statement(s)
		f.free = len(f.vars)
	}
}

// label declares a label. If the label ends a block, the block's variables are already out
// of scope there, so a goto may skip their declarations.
func (f *function) label(s *ast.LabelStmt, atEnd bool) {
	b := &f.blocks[len(f.blocks)-1]
	for _, l := range b.labels {
		if l.name == s.Name {
			f.fail(s.Line(), "label '%s' already defined on line %d", s.Name, l.line)
		}
	}
	l := label{s.Name, f.here(), s.Line(), len(f.vars)}
	if atEnd {
		l.vars = b.vars
	}
	b.labels = append(b.labels, l)
}

func (f *function) block(list []ast.Stmt, line int) {
	f.open()
	f.statements(list, false)
	f.close(line)
}

func (f *function) statement(s ast.Stmt) {
	line := s.Line()
	last := max(line, s.LastLine())
	switch s := s.(type) {
	case *ast.AssignStmt:
		f.assign(s)
	case *ast.LocalAssignStmt:
		if IsLocalFunction(s) {
			r := f.take(1, line)
			f.declare(s.Names...)
			f.value(s.Exprs[0], r)
			return
		}
		f.adjust(s.Exprs, len(s.Names), line)
		f.declare(s.Names...)
	case *ast.FuncCallStmt:
		f.call(s.Expr.(*ast.FuncCallExpr), 0)
	case *ast.FuncDefStmt:
		f.define(s)
	case *ast.DoBlockStmt:
		f.block(s.Stmts, last)
	case *ast.IfStmt:
		skip := f.when(s.Condition, false)
		f.block(s.Then, last)
		if len(s.Else) > 0 {
			end := f.jump(last)
			f.link(skip...)
			f.block(s.Else, last)
			skip = []int{end}
		}
		f.link(skip...)
	case *ast.WhileStmt:
		first, gotos := f.here(), len(f.gotos)
		exits := f.when(s.Condition, false)
		f.block(s.Stmts, last)
		f.jumpAt(f.jump(last), first)
		f.link(exits...)
		f.breaks(gotos)
	case *ast.RepeatStmt:
		f.repeat(s, last)
	case *ast.NumberForStmt:
		f.numberFor(s, last)
	case *ast.GenericForStmt:
		f.genericFor(s, last)
	case *ast.ReturnStmt:
		f.ret(s)
	case *ast.BreakStmt:
		f.jumpTo(breakName, line)
	case *ast.GotoStmt:
		f.jumpTo(s.Label, line)
	}
}

// breaks patches the break statements of the loop just compiled to jump here.
func (f *function) breaks(gotos int) {
	f.land(gotos, label{name: breakName, pc: f.here(), vars: len(f.vars)})
}

func (f *function) repeat(s *ast.RepeatStmt, last int) {
	first, gotos := f.here(), len(f.gotos)
	f.open()
	f.statements(s.Stmts, true)
	exits := f.when(s.Condition, true)
	f.closeCaptured(last)
	f.jumpAt(f.jump(last), first)
	f.link(exits...)
	f.close(last)
	f.breaks(gotos)
}

func (f *function) numberFor(s *ast.NumberForStmt, last int) {
	line, gotos := s.Line(), len(f.gotos)
	f.open()
	base := f.free
	f.bound(s.Init, "initial value")
	f.bound(s.Limit, "limit")
	if s.Step != nil {
		f.bound(s.Step, "step")
	} else {
		f.load(lua.LNumber(1), f.take(1, line), line)
	}
	f.declare("(for index)", "(for limit)", "(for step)")
	prepare := f.emit(lua.OP_FORPREP, base, 0, 0, line)
	f.open()
	f.take(1, line)
	f.declare(s.Name)
	f.statements(s.Stmts, false)
	f.close(last)
	f.aim(prepare, lua.OP_FORPREP, base, f.here())
	f.aim(f.emit(lua.OP_FORLOOP, base, 0, 0, line), lua.OP_FORLOOP, base, prepare+1)
	f.forget()
	f.breaks(gotos)
}

// bound compiles a bound of a numeric "for" loop. Lua accepts a numeric string there, but
// the VM does not, so the bound may need converting.
func (f *function) bound(e ast.Expr, what string) {
	_, number := f.constantOf(e).(lua.LNumber)
	if _, length := e.(*ast.UnaryLenOpExpr); number || length {
		f.next(e)
		return
	}
	f.operator(f.d.Bound, f.free, e.Line(), e, text(what, e.Line()))
	f.take(1, e.Line())
}

func (f *function) genericFor(s *ast.GenericForStmt, last int) {
	line, gotos := s.Line(), len(f.gotos)
	f.open()
	base := f.free
	f.adjust(s.Exprs, 3, line)
	f.declare("(for generator)", "(for state)", "(for control)")
	enter := f.jump(line)
	f.open()
	f.take(len(s.Names), line)
	f.declare(s.Names...)
	body := f.here()
	f.statements(s.Stmts, false)
	f.close(last)
	f.link(enter)
	f.reach(base+6, line) // room for calling the iterator
	f.emit(lua.OP_TFORLOOP, base, 0, len(s.Names), line)
	f.works(Called, s.Exprs[0])
	f.jumpAt(f.jump(line), body)
	f.forget()
	f.breaks(gotos)
}

// adjust compiles a list of expressions to exactly n values in the next registers.
func (f *function) adjust(l []ast.Expr, n, line int) {
	end := f.free + n
	for i, e := range l {
		left := n - i
		switch {
		case i == len(l)-1 && left > 1 && many(e):
			f.some(e, left)
			f.free = end
		case left > 0:
			f.next(e)
		default: // surplus: evaluate and discard
			f.value(e, f.free)
		}
	}
	if missing := end - f.free; missing > 0 {
		r := f.take(missing, line)
		f.emit(lua.OP_LOADNIL, r, end-1, 0, line)
	}
}

func (f *function) ret(s *ast.ReturnStmt) {
	line := s.Line()
	if len(s.Exprs) == 1 {
		if c, ok := s.Exprs[0].(*ast.FuncCallExpr); ok && !c.AdjustRet {
			if f.d.Tail != nil {
				base := f.take(1, line)
				f.load(f.d.Tail, base, line)
				f.emit(lua.OP_CALL, base, 1, 1, line)
				f.free = base
			}
			f.call(c, all)
			tail := &f.proto.Code[f.here()-1]
			*tail = uint32(lua.OP_TAILCALL)<<opShift | *tail&(1<<opShift-1)
			return
		}
		if !many(s.Exprs[0]) {
			if f.proto.LineDefined == 0 { // a chunk, even if its caller wrapped it in a function
				f.willUse(s.Exprs[0], Returned)
			}
			f.emit(lua.OP_RETURN, f.register(s.Exprs[0]), 2, 0, line)
			return
		}
	}
	base, b := f.free, len(s.Exprs)+1
	if f.list(s.Exprs, true) {
		b = 0
	}
	f.emit(lua.OP_RETURN, base, b, 0, line)
}

// A target is the left-hand side of an assignment.
type target struct {
	place place
	at    int // register, upvalue, constant with a global's name, or the table's register
	field bool
	key   int
	line  int
	table ast.Expr // the table, if field is set
	index ast.Expr // the key, if field is set
}

// target prepares an assignment to e. If e is a field, its table and key are evaluated now.
// If either is a local variable, it is instead read during the assignment, as in Lua 5.1.
func (f *function) target(e ast.Expr) target {
	line := e.Line()
	switch e := e.(type) {
	case *ast.IdentExpr:
		p, i := f.find(e.Value, line)
		if p == global {
			i = f.constant(lua.LString(e.Value), line)
		}
		return target{place: p, at: i, line: line}
	case *ast.AttrGetExpr:
		object := e.Object
		if f.d.Target != nil {
			object = f.guarded(object, e)
		}
		at := f.register(object)
		return target{at: at, field: true, key: f.operand(e.Key), line: line, table: e.Object, index: e.Key}
	}
	f.fail(line, "cannot assign to this expression")
	return target{}
}

// guarded rewrites the table expression in an assignment such as w.x.y.z = v, so that
// w and w.x are passed through Dialect.Target. An assignment to x.y needs no guard,
// because the table is the variable itself.
func (f *function) guarded(object ast.Expr, whole ast.Expr) ast.Expr {
	a, ok := object.(*ast.AttrGetExpr)
	if !ok {
		return object
	}
	out := *a
	out.Object = passed(f.d.Target, f.guarded(a.Object, whole), Path(whole))
	if f.unguarded == nil {
		f.unguarded = map[ast.Expr]ast.Expr{}
	}
	f.unguarded[out.Object] = a.Object
	return &out
}

// Path returns the source form of a variable or field access, such as a.b[...].
func Path(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.IdentExpr:
		return e.Value
	case *ast.AttrGetExpr:
		if k, ok := e.Key.(*ast.StringExpr); ok {
			return Path(e.Object) + "." + k.Value
		}
		return Path(e.Object) + "[...]"
	}
	return "?"
}

// set emits code that stores the given register in t. If t is a field, the source may also
// be a constant operand.
func (f *function) set(t target, from int) {
	switch {
	case t.field:
		f.emit(lua.OP_SETTABLE, t.at, t.key, from, t.line)
		f.works(1, t.table, t.index)
	case t.place == local:
		f.move(t.at, from, t.line)
	case t.place == outer:
		f.emit(lua.OP_SETUPVAL, from, t.at, 0, t.line)
	default:
		f.emitBx(lua.OP_SETGLOBAL, from, t.at, t.line)
	}
}

func (f *function) setValue(t target, e ast.Expr) {
	switch {
	case t.field:
		f.set(t, f.operand(e))
	case t.place == local:
		f.value(e, t.at)
	default:
		f.set(t, f.register(e))
	}
}

// assign evaluates both sides completely, then assigns from right to left.
func (f *function) assign(s *ast.AssignStmt) {
	targets := make([]target, len(s.Lhs))
	for i, e := range s.Lhs {
		targets[i] = f.target(e)
		f.spare(targets[:i], targets[i])
	}
	n := len(targets)
	if len(s.Rhs) == n {
		first := f.free
		for _, e := range s.Rhs[:n-1] {
			f.next(e)
		}
		f.setValue(targets[n-1], s.Rhs[n-1])
		for i := n - 2; i >= 0; i-- {
			f.set(targets[i], first+i)
		}
		return
	}
	first := f.free
	f.adjust(s.Rhs, n, s.Line())
	for i := n - 1; i >= 0; i-- {
		f.set(targets[i], first+i)
	}
}

// spare handles a multiple assignment such as "t[i], i = x, y", in which an earlier target
// uses the variable v as its table or key. Because v is assigned first, spare makes such
// targets use a copy of v.
func (f *function) spare(targets []target, v target) {
	if v.field || v.place != local {
		return
	}
	copied := -1
	for i := range targets {
		t := &targets[i]
		if !t.field || (t.at != v.at && t.key != v.at) {
			continue
		}
		if copied < 0 {
			copied = f.take(1, v.line)
			f.move(copied, v.at, v.line)
		}
		if t.at == v.at {
			t.at = copied
		}
		if t.key == v.at {
			t.key = copied
		}
	}
}

func (f *function) define(s *ast.FuncDefStmt) {
	fn, name := *s.Func, s.Name.Func
	if name == nil {
		fn.ParList = &ast.ParList{HasVargs: fn.ParList.HasVargs, Names: append([]string{"self"}, fn.ParList.Names...)}
		field := &ast.AttrGetExpr{Object: s.Name.Receiver, Key: text(s.Name.Method, s.Name.Receiver.Line())}
		field.SetLine(s.Name.Receiver.Line())
		name = field
	}
	f.setValue(f.target(name), &fn)
}
