package luacode

import (
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/stable"
)

// A literal is an expression node for a value supplied by the dialect.
type literal struct {
	ast.ExprBase
	value lua.LValue
}

// value compiles e to a single value in the given register, which must be a variable's
// register or the first free one. It does not reserve the register. The emitted code writes
// the register only after it has read all of e's operands.
func (f *function) value(e ast.Expr, to int) {
	line := e.Line()
	if v := f.constantOf(e); v != nil {
		f.load(v, to, line)
		return
	}
	f.reach(to+1, line)
	free := f.free
	switch e := e.(type) {
	case *ast.IdentExpr:
		switch p, i := f.find(e.Value, line); p {
		case local:
			f.move(to, i, line)
		case outer:
			f.emit(lua.OP_GETUPVAL, to, i, 0, line)
		case global:
			f.emitBx(lua.OP_GETGLOBAL, to, f.constant(lua.LString(e.Value), line), line)
		}
	case *ast.AttrGetExpr:
		f.willUse(e.Object, Indexed)
		object, key := f.register(e.Object), f.operand(e.Key)
		f.emit(lua.OP_GETTABLE, to, object, key, line)
		f.works(1, e.Object)
		f.recordUse(e)
	case *ast.FuncCallExpr:
		f.call(e, 1)
		f.move(to, free, line)
	case *ast.Comma3Expr:
		f.varargs(e, 1)
		f.move(to, free, line)
	case *ast.FunctionExpr:
		f.closure(e, to)
	case *ast.TableExpr:
		f.table(e)
		f.move(to, free, line)
	case *ast.StringConcatOpExpr:
		f.concat(e, to)
	case *ast.LogicalOpExpr:
		ends := f.keep(e.Lhs, to, e.Operator == "or")
		f.value(e.Rhs, to)
		f.link(ends...)
	case *ast.RelationalOpExpr:
		f.relation(e, to)
	case *ast.UnaryNotOpExpr:
		f.emit(lua.OP_NOT, to, f.register(e.Expr), 0, line)
	case *ast.UnaryMinusOpExpr:
		f.emit(lua.OP_UNM, to, f.operand(e.Expr), 0, line)
		f.works(1, e.Expr)
	case *ast.UnaryLenOpExpr:
		f.willUse(e.Expr, Measured)
		if fn := f.d.Operators["#"]; fn != nil {
			f.operator(fn, to, line, e.Expr)
		} else {
			f.emit(lua.OP_LEN, to, f.operand(e.Expr), 0, line)
			f.works(1, e.Expr)
		}
	case *ast.ArithmeticOpExpr:
		if fn := f.d.Operators[e.Operator]; fn != nil {
			f.binary(fn, e.Operator, to, line, e.Lhs, e.Rhs)
		} else {
			a, b := f.operand(e.Lhs), f.operand(e.Rhs)
			f.emit(arithmetic[e.Operator], to, a, b, line)
			f.works(1, e.Lhs, e.Rhs)
		}
	}
	f.free = free
}

var arithmetic = map[string]int{"+": lua.OP_ADD, "-": lua.OP_SUB, "*": lua.OP_MUL, "/": lua.OP_DIV, "%": lua.OP_MOD, "^": lua.OP_POW}

// next compiles e into the next free register and reserves it.
func (f *function) next(e ast.Expr) int {
	f.value(e, f.free)
	return f.take(1, e.Line())
}

// register returns a register that holds e's value. A local variable is used in place, so,
// as in Lua 5.1, it is read only after the other operands have been evaluated. Any other
// expression is compiled into the next free register.
func (f *function) register(e ast.Expr) int {
	if id, ok := e.(*ast.IdentExpr); ok {
		if p, i := f.find(id.Value, e.Line()); p == local {
			return i
		}
	}
	return f.next(e)
}

// operand is like register, but returns a constant operand if possible.
func (f *function) operand(e ast.Expr) int {
	if v := f.constantOf(e); v != nil {
		if i := f.constant(v, e.Line()); i < constantBit {
			return i | constantBit
		}
	}
	return f.register(e)
}

// constantOf returns e's value if it is a compile-time constant, and otherwise nil.
func (f *function) constantOf(e ast.Expr) lua.LValue {
	switch e := e.(type) {
	case *literal:
		return e.value
	case *ast.NilExpr:
		return lua.LNil
	case *ast.TrueExpr:
		return lua.LTrue
	case *ast.FalseExpr:
		return lua.LFalse
	case *ast.StringExpr:
		return lua.LString(e.Value)
	case *ast.NumberExpr:
		n, ok := lualib.ParseNumber(e.Value)
		if !ok {
			f.fail(e.Line(), "malformed number near '%s'", stable.TrimSpace(e.Value))
		}
		if err := lualib.CheckInteger(e.Value); err != nil {
			f.fail(e.Line(), "%v", err)
		}
		return lua.LNumber(n)
	case *ast.UnaryMinusOpExpr:
		if n, ok := f.constantOf(e.Expr).(lua.LNumber); ok {
			return -n
		}
	case *ast.ArithmeticOpExpr:
		return f.fold(e)
	case *ast.IdentExpr:
		return f.knownAs("", e.Value, e.Line())
	case *ast.AttrGetExpr:
		object, ok := e.Object.(*ast.IdentExpr)
		name, isName := e.Key.(*ast.StringExpr)
		if ok && isName {
			return f.knownAs(object.Value, name.Value, e.Line())
		}
	}
	return nil
}

// knownAs returns the dialect's constant for a global name, unless a variable shadows it.
func (f *function) knownAs(table, name string, line int) lua.LValue {
	if f.d.Known == nil {
		return nil
	}
	v := f.d.Known(table, name)
	if v == nil {
		return nil
	}
	if table == "" {
		table = name
	}
	if p, _ := f.find(table, line); p != global {
		return nil
	}
	return v
}

// fold evaluates constant arithmetic, if the VM would compute the same result.
func (f *function) fold(e *ast.ArithmeticOpExpr) lua.LValue {
	if f.d.Operators[e.Operator] != nil {
		return nil
	}
	b, ok := f.constantOf(e.Rhs).(lua.LNumber) // check the right operand first: in a + b + c, the left one is a long chain
	if !ok {
		return nil
	}
	a, ok := f.constantOf(e.Lhs).(lua.LNumber)
	if !ok {
		return nil
	}
	var n lua.LNumber
	switch e.Operator {
	case "+":
		n = a + b
	case "-":
		n = a - b
	case "*":
		n = a * b
	case "/":
		n = a / b
	default:
		return nil
	}
	if n != n || (n == 0 && math.Signbit(float64(n))) { // a NaN's sign depends on the CPU, and the VM turns -0 into 0
		return nil
	}
	return n
}

// operator compiles a call to the dialect's function fn into the given register.
func (f *function) operator(fn lua.LValue, to, line int, operands ...ast.Expr) {
	base := f.take(1, line)
	f.load(fn, base, line)
	for _, e := range operands {
		f.next(e)
	}
	f.emit(lua.OP_CALL, base, len(operands)+1, 2, line)
	f.works(1, operands...)
	f.free = base
	f.move(to, base, line)
}

// pair compiles two operands into the next two registers. If the left operand is a local
// variable, it is copied only after the right operand has been evaluated. A binary
// instruction would read it at the same point.
func (f *function) pair(left, right ast.Expr, line int) {
	first := f.free
	a := f.register(left)
	if a < first {
		f.take(1, line)
	}
	f.next(right)
	if a < first {
		f.move(first, a, line)
	}
}

func (f *function) binary(fn lua.LValue, operator string, to, line int, left, right ast.Expr) {
	base := f.take(1, line)
	f.load(fn, base, line)
	f.pair(left, right, line)
	f.emit(lua.OP_CALL, base, 3, 2, line)
	if comparison[operator].swapped { // a > b compiles to b < a, and error messages show that order
		left, right = right, left
	}
	f.works(1, left, right)
	f.free = base
	f.move(to, base, line)
}

func (f *function) concat(e *ast.StringConcatOpExpr, to int) {
	operands := []ast.Expr{e.Lhs}
	right := e.Rhs
	for {
		c, ok := right.(*ast.StringConcatOpExpr)
		if !ok {
			break
		}
		operands = append(operands, c.Lhs)
		right = c.Rhs
	}
	f.operator(f.d.Concat, to, e.Line(), append(operands, right)...)
}

// comparison describes how to compile each comparison operator: the opcode, whether to swap
// the operands, and which result of the opcode means true.
var comparison = map[string]struct {
	op      int
	swapped bool
	holds   bool
}{
	"==": {lua.OP_EQ, false, true}, "~=": {lua.OP_EQ, false, false},
	"<": {lua.OP_LT, false, true}, "<=": {lua.OP_LE, false, true},
	">": {lua.OP_LT, true, true}, ">=": {lua.OP_LE, true, true},
}

// compared returns the dialect's function for comparison e, or nil to use an instruction.
func (f *function) compared(e *ast.RelationalOpExpr) lua.LValue {
	if short(e.Lhs) || short(e.Rhs) {
		return nil
	}
	if e.Operator == "~=" {
		return f.d.Operators["=="]
	}
	return f.d.Operators[e.Operator]
}

// short reports whether e can never evaluate to a long string.
func short(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.NumberExpr, *ast.NilExpr, *ast.TrueExpr, *ast.FalseExpr, *ast.UnaryLenOpExpr, *ast.UnaryNotOpExpr, *ast.RelationalOpExpr:
		return true
	case *ast.StringExpr:
		return len(e.Value) < shortText
	}
	return false
}

func (f *function) relation(e *ast.RelationalOpExpr, to int) {
	line := e.Line()
	if fn := f.compared(e); fn != nil {
		f.binary(fn, e.Operator, to, line, e.Lhs, e.Rhs)
		if e.Operator == "~=" {
			f.emit(lua.OP_NOT, to, to, 0, line)
		}
		return
	}
	holds := f.when(e, true)
	f.emit(lua.OP_LOADBOOL, to, 0, 1, line)
	f.link(holds...)
	f.emit(lua.OP_LOADBOOL, to, 1, 0, line)
}

func flag(b bool) int {
	if b {
		return 1
	}
	return 0
}

// when compiles e as a condition. It returns the jumps that are taken if the truth value of
// e equals the boolean argument.
func (f *function) when(e ast.Expr, is bool) []int {
	free := f.free
	defer func() { f.free = free }()
	line := e.Line()
	if v := f.constantOf(e); v != nil {
		if lua.LVAsBool(v) != is {
			return nil
		}
		return []int{f.jump(line)}
	}
	switch e := e.(type) {
	case *ast.UnaryNotOpExpr:
		return f.when(e.Expr, !is)
	case *ast.LogicalOpExpr:
		decides := e.Operator == "or" // the left value that short-circuits
		if is == decides {
			return append(f.when(e.Lhs, is), f.when(e.Rhs, is)...)
		}
		other := f.when(e.Lhs, decides)
		jumps := f.when(e.Rhs, is)
		f.link(other...)
		return jumps
	case *ast.RelationalOpExpr:
		if f.compared(e) != nil {
			break
		}
		a, b := f.operand(e.Lhs), f.operand(e.Rhs)
		c := comparison[e.Operator]
		left, right := e.Lhs, e.Rhs
		if c.swapped {
			a, b, left, right = b, a, right, left
		}
		f.emit(c.op, flag(is == c.holds), a, b, line)
		f.works(1, left, right)
		return []int{f.jump(line)}
	}
	f.emit(lua.OP_TEST, f.register(e), 0, flag(is), line)
	return []int{f.jump(line)}
}

// keep is like the when method, but the emitted code also stores e's value in the given
// register before it jumps.
func (f *function) keep(e ast.Expr, to int, is bool) []int {
	line := e.Line()
	if v := f.constantOf(e); v != nil {
		if lua.LVAsBool(v) != is {
			return nil
		}
		f.load(v, to, line)
		return []int{f.jump(line)}
	}
	switch e := e.(type) {
	case *ast.LogicalOpExpr:
		decides := e.Operator == "or"
		if is == decides {
			return append(f.keep(e.Lhs, to, is), f.keep(e.Rhs, to, is)...)
		}
		other := f.when(e.Lhs, decides)
		jumps := f.keep(e.Rhs, to, is)
		f.link(other...)
		return jumps
	case *ast.UnaryNotOpExpr, *ast.RelationalOpExpr:
		if c, ok := e.(*ast.RelationalOpExpr); ok && f.compared(c) != nil {
			break
		}
		other := f.when(e, !is)
		f.load(lua.LBool(is), to, line)
		jump := f.jump(line)
		f.link(other...)
		return []int{jump}
	}
	free := f.free
	from := f.register(e)
	f.free = free
	if from == to {
		f.emit(lua.OP_TEST, to, 0, flag(is), line)
	} else {
		f.emit(lua.OP_TESTSET, to, from, flag(is), line)
	}
	return []int{f.jump(line)}
}

// many reports whether e expands to multiple values at the end of a list.
func many(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return !e.AdjustRet
	case *ast.Comma3Expr:
		return !e.AdjustRet
	}
	return false
}

// all is the value count that selects every result of a call or of "...".
const all = -1

// some compiles a call or "..." so that it leaves n values in the first free registers.
func (f *function) some(e ast.Expr, n int) {
	if c, ok := e.(*ast.FuncCallExpr); ok {
		f.call(c, n)
	} else {
		f.varargs(e, n)
	}
}

func (f *function) varargs(e ast.Expr, n int) {
	if f.proto.IsVarArg == 0 {
		f.fail(e.Line(), "cannot use '...' outside a vararg function")
	}
	f.proto.IsVarArg &^= lua.VarArgNeedsArg
	f.reach(f.free+max(n, 1), e.Line())
	f.emit(lua.OP_VARARG, f.free, n+1, 0, e.Line())
}

// list compiles expressions into the next registers. It reports whether the last expression
// yields a variable number of values.
//
// The values of "..." are passed through Dialect.Rest, which can charge for copying them.
// If copied is true and the last expression is a call, its results are passed through too.
func (f *function) list(l []ast.Expr, copied bool) (open bool) {
	for i, e := range l {
		if i < len(l)-1 || !many(e) {
			f.next(e)
			continue
		}
		if _, call := e.(*ast.FuncCallExpr); f.d.Rest == nil || (call && !copied) {
			f.some(e, all)
		} else {
			f.rest(e)
		}
		return true
	}
	return false
}

func (f *function) rest(e ast.Expr) {
	line := e.Line()
	base := f.take(1, line)
	f.load(f.d.Rest, base, line)
	f.some(e, all)
	f.emit(lua.OP_CALL, base, 0, 0, line)
	f.free = base
}

// call compiles a call with n results, which are left in the first free registers.
func (f *function) call(e *ast.FuncCallExpr, n int) {
	line := e.Line()
	base := f.free
	given, name := 0, "?"
	if e.Func != nil {
		f.next(e.Func)
		if len(e.Args) > 0 {
			f.willUse(e.Args[0], Passed)
		}
		switch fn := e.Func.(type) {
		case *ast.IdentExpr:
			name = fn.Value
		case *ast.AttrGetExpr:
			if k, ok := fn.Key.(*ast.StringExpr); ok {
				name = k.Value
			}
		}
	} else {
		f.take(1, line)
		receiver := e.Receiver
		if f.d.Receiver != nil {
			receiver = passed(f.d.Receiver, receiver, e.Method)
		}
		f.next(receiver)
		key := f.operand(text(e.Method, line))
		f.emit(lua.OP_GETTABLE, base, base+1, key, line)
		f.works(1, e.Receiver)
		f.free = base + 2
		given, name = 1, e.Method
	}
	open := f.list(f.written(e), false)
	b := given + len(e.Args) + 1
	if open {
		b = 0
	}
	f.reach(base+max(n, 1), line)
	pc := f.emit(lua.OP_CALL, base, b, n+1, line)
	f.proto.DbgCalls = append(f.proto.DbgCalls, lua.DbgCall{Name: name, Pc: pc})
	if e.Func != nil {
		f.works(Called, e.Func)
	} else {
		f.operands = append(f.operands, newOperand(pc, Called, "method", quoted(e.Method), f.places.of(e)))
	}
	f.free = base
}

// written returns a call's arguments. If the callee is one of Writers, the first argument
// is wrapped in a Dialect.Target check, like the target of an assignment.
func (f *function) written(e *ast.FuncCallExpr) []ast.Expr {
	if f.d.Target == nil || e.Func == nil || len(e.Args) == 0 || !Writers[Path(e.Func)] {
		return e.Args
	}
	first := f.guarded(e.Args[0], e.Args[0])
	if id, ok := first.(*ast.IdentExpr); ok { // the variable may name an object
		first = passed(f.d.Target, id, id.Value)
	}
	return append([]ast.Expr{first}, e.Args[1:]...)
}

func text(s string, line int) ast.Expr {
	e := &ast.StringExpr{Value: s}
	e.SetLine(line)
	return e
}

// passed wraps e in the call fn(e, what).
func passed(fn lua.LValue, e ast.Expr, what string) ast.Expr {
	c := &ast.FuncCallExpr{Func: &literal{value: fn}, Args: []ast.Expr{e, text(what, e.Line())}, AdjustRet: true}
	c.SetLine(e.Line())
	return c
}

func (f *function) closure(e *ast.FunctionExpr, to int) {
	line := e.Line()
	child := newFunction(f, f.d, f.proto.SourceName)
	p := child.proto
	p.LineDefined, p.LastLineDefined = line, max(line, e.LastLine())
	child.take(len(e.ParList.Names), line)
	child.declare(e.ParList.Names...)
	p.NumParameters = uint8(len(e.ParList.Names))
	if e.ParList.HasVargs {
		p.IsVarArg = lua.VarArgIsVarArg
		if f.d.Arg {
			p.IsVarArg |= lua.VarArgHasArg | lua.VarArgNeedsArg
			child.take(1, line)
			child.declare("arg")
		}
	}
	child.body(e.Stmts, p.LastLineDefined)
	f.proto.FunctionPrototypes = append(f.proto.FunctionPrototypes, p)
	f.emitBx(lua.OP_CLOSURE, to, len(f.proto.FunctionPrototypes)-1, line)
	for _, u := range child.upvalues { // pseudo-instructions that list the captured variables
		op := lua.OP_GETUPVAL
		if u.local {
			op = lua.OP_MOVE
		}
		f.emit(op, 0, u.index, 0, line)
	}
	if f.d.Closure == nil {
		return
	}
	free := f.free
	f.free = max(free, to+1)
	base := f.take(2, line)
	f.load(f.d.Closure, base, line)
	f.move(base+1, to, line)
	f.emit(lua.OP_CALL, base, 2, 1, line)
	f.free = free
}

func (f *function) table(e *ast.TableExpr) {
	line := e.Line()
	result, items := f.free, 0
	fields := e.Fields
	for first := true; first || len(fields) > 0; first = false {
		part := fields[:min(len(fields), tableMax)]
		fields = fields[len(part):]
		layout := layoutOf(part, len(fields) == 0)
		base := f.take(1, line)
		if first {
			f.load(f.d.Table, base, line)
		} else {
			f.load(f.d.More, base, line)
			f.move(f.take(1, line), result, line)
			f.load(lua.LNumber(items), f.take(1, line), line)
		}
		f.load(lua.LString(layout), f.take(1, line), line)
		open := false
		for i, field := range part {
			switch layout[i] {
			case Pair:
				f.pair(field.Key, field.Value, line)
			case Rest:
				open = f.list([]ast.Expr{field.Value}, false)
			default:
				f.next(field.Value)
			}
		}
		items += strings.Count(layout, string(Item))
		given := f.free - base
		if open {
			given = 0
		}
		f.emit(lua.OP_CALL, base, given, 1+flag(first), line)
		f.free = result + 1
	}
}

// layoutOf returns the layout string for Dialect.Table, with one letter per field. The last
// argument is true if these are the constructor's final fields.
func layoutOf(fields []*ast.Field, last bool) string {
	layout := make([]byte, len(fields))
	for i, field := range fields {
		switch {
		case field.Key != nil:
			layout[i] = Pair
		case last && i == len(fields)-1 && many(field.Value):
			layout[i] = Rest
		default:
			layout[i] = Item
		}
	}
	return string(layout)
}
