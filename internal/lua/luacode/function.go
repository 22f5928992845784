package luacode

import (
	"fmt"
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// A function holds the compiler's state for one Lua function. Local variable i occupies
// register i while it is in scope, and temporaries follow the variables.
//
// Calls, "..." and loop iterations overwrite the registers above their results. They are
// therefore compiled into the first free registers, and their results are then moved.
type function struct {
	proto *lua.FunctionProto
	d     *Dialect
	outer *function

	vars     []variable
	free     int // first unused register
	upvalues []upvalue
	blocks   []block
	gotos    []jumpOut
	known    map[any]int // constant indexes, by value
	moves    int         // start of the last run of moves
	movesEnd int

	places   places
	operands []operand // in the order of their instructions
	uses     map[*ast.AttrGetExpr]Use

	unguarded map[ast.Expr]ast.Expr // what each call of Dialect.Target replaces, for error messages
}

type variable struct {
	name     string
	captured bool // captured by a closure, so it must be closed at the end of its block
	info     *lua.DbgLocalInfo
}

// An upvalue is a variable of an enclosing function.
type upvalue struct {
	local bool // if true, index is a register of the parent function; if false, one of its upvalues
	index int
}

func newFunction(outer *function, d *Dialect, name string) *function {
	f := &function{proto: &lua.FunctionProto{SourceName: name}, d: d, outer: outer, known: map[any]int{}}
	if outer != nil {
		f.places = outer.places
	}
	return f
}

func (f *function) fail(line int, format string, args ...any) {
	panic(&Error{max(line, 1), fmt.Sprintf(format, args...)})
}

// body compiles f's statements and finalises f. The parameters must already be declared.
func (f *function) body(chunk []ast.Stmt, last int) {
	f.blocks = []block{{}}
	f.statements(chunk, false)
	f.emit(lua.OP_RETURN, 0, 1, 0, last)
	f.forget()
	for _, g := range f.gotos {
		if g.name == breakName {
			f.fail(g.line, "no loop to break")
		}
		f.fail(g.line, "no visible label '%s' for goto", g.name)
	}
	f.shorten()
	p := f.proto
	p.NumUpvalues = uint8(len(f.upvalues))
	p.NumUsedRegisters++     // one spare, because gopher-lua's tail calls lose the last register
	if len(f.operands) > 0 { // store them as an unused constant, since FunctionProto has no field for them
		p.Constants = append(p.Constants, &lua.LUserData{Value: slices.Clone(f.operands)})
	}
	setNames(p)
}

// An instruction has 6 bits for the opcode, 8 for A, and 9 each for C and B. Bx is C and B
// combined. An operand with constantBit set refers to a constant.
const (
	opShift, aShift, cShift = 26, 18, 9
	bxMask                  = 1<<aShift - 1
	jumpZero                = 1<<17 - 1
	constantBit             = 1 << 8
)

// An Instruction is an element of lua.FunctionProto.Code.
type Instruction uint32

// Op returns the operation, such as lua.OP_MOVE.
func (i Instruction) Op() int { return int(i >> opShift) }

// A, B, C and Bx return the operands.
func (i Instruction) A() int  { return int(i >> aShift & 0xff) }
func (i Instruction) B() int  { return int(i & (1<<cShift - 1)) }
func (i Instruction) C() int  { return i.Bx() >> cShift }
func (i Instruction) Bx() int { return int(i & bxMask) }

// Jump returns the distance from the next instruction to the target of a jump.
func (i Instruction) Jump() int { return i.Bx() - jumpZero }

// Constant returns the index of the constant that an operand refers to, if it refers to
// one.
func Constant(operand int) (int, bool) { return operand &^ constantBit, operand&constantBit != 0 }

func (f *function) emit(op, a, b, c, line int) int {
	p := f.proto
	p.Code = append(p.Code, uint32(op)<<opShift|uint32(a)<<aShift|uint32(c)<<cShift|uint32(b))
	p.DbgSourcePositions = append(p.DbgSourcePositions, line)
	return len(p.Code) - 1
}

func (f *function) emitBx(op, a, bx, line int) int {
	return f.emit(op, a, bx&(1<<cShift-1), bx>>cShift, line)
}

func (f *function) here() int { return len(f.proto.Code) }

func (f *function) take(n, line int) int {
	r := f.free
	f.free += n
	f.reach(f.free, line)
	return r
}

// reach records that the function uses at least n registers.
func (f *function) reach(n, line int) {
	if n > RegistersMax {
		f.fail(line, "too many local variables and parts of an expression in one function, at most %d at a time", RegistersMax)
	}
	f.proto.NumUsedRegisters = max(f.proto.NumUsedRegisters, uint8(n))
}

// movesMax limits the moves that are merged into one instruction. The limit is small
// because the merged instruction is charged as a single step.
const movesMax = 16

// move copies a register. Consecutive moves are merged into one instruction.
func (f *function) move(to, from, line int) {
	if to == from {
		return
	}
	f.reach(to+1, line)
	pc := f.emit(lua.OP_MOVE, to, from, 0, line)
	if pc != f.movesEnd || pc == 0 || pc-f.moves == movesMax {
		f.moves, f.movesEnd = pc, pc+1
		return
	}
	f.movesEnd++
	first := &f.proto.Code[f.moves]
	*first = uint32(lua.OP_MOVEN)<<opShift | *first&(1<<opShift-1) + 1<<cShift
}

func (f *function) constant(v lua.LValue, line int) int {
	var key any = v
	if n, ok := v.(lua.LNumber); ok {
		key = math.Float64bits(float64(n)) // 0 and -0 compare equal but are distinct constants
	}
	i, ok := f.known[key]
	if !ok {
		i = len(f.proto.Constants)
		if i > bxMask {
			f.fail(line, "too many constants in one function")
		}
		f.known[key] = i
		f.proto.Constants = append(f.proto.Constants, v)
	}
	return i
}

func (f *function) load(v lua.LValue, to, line int) {
	f.reach(to+1, line)
	switch v {
	case lua.LNil:
		f.emit(lua.OP_LOADNIL, to, to, 0, line)
	case lua.LTrue:
		f.emit(lua.OP_LOADBOOL, to, 1, 0, line)
	case lua.LFalse:
		f.emit(lua.OP_LOADBOOL, to, 0, 0, line)
	default:
		f.emitBx(lua.OP_LOADK, to, f.constant(v, line), line)
	}
}

// declare turns the most recently reserved registers into variables.
func (f *function) declare(names ...string) {
	for _, n := range names {
		info := &lua.DbgLocalInfo{Name: n, StartPc: f.here()}
		f.proto.DbgLocals = append(f.proto.DbgLocals, info)
		f.vars = append(f.vars, variable{name: n, info: info})
	}
}

// A place is where a variable is stored.
type place uint8

const (
	global place = iota
	local
	outer
)

// find resolves a name to its place and its register or upvalue index.
func (f *function) find(name string, line int) (place, int) {
	for i := len(f.vars) - 1; i >= 0; i-- {
		if f.vars[i].name == name {
			return local, i
		}
	}
	if f.outer == nil {
		return global, 0
	}
	p, i := f.outer.find(name, line)
	if p == global {
		return global, 0
	}
	if p == local {
		f.outer.vars[i].captured = true
	}
	u := upvalue{p == local, i}
	if i := slices.Index(f.upvalues, u); i >= 0 {
		return outer, i
	}
	if len(f.upvalues) == UpvaluesMax {
		f.fail(f.proto.LineDefined, "function with more than %d variables of outer functions", UpvaluesMax)
	}
	f.upvalues = append(f.upvalues, u)
	f.proto.DbgUpvalues = append(f.proto.DbgUpvalues, name)
	return outer, len(f.upvalues) - 1
}

type block struct {
	vars   int // number of variables in the enclosing scopes
	gotos  int // number of unresolved gotos at the start of the block
	labels []label
}

// A label is the target of a goto. Its vars field counts the variables in scope there.
type label struct {
	name           string
	pc, line, vars int
}

// breakName is the implicit label after each loop.
const breakName = "break"

// A jumpOut is a goto whose label has not been resolved yet. It reserves two instructions:
// one to close the captured variables that go out of scope, and one to jump. The compiler
// cannot tell whether the first is needed until the label's block ends.
type jumpOut struct {
	name     string
	pc, line int
	vars     int  // variables in scope, in the blocks that are still open
	captured bool // a variable in a block that has ended was captured
}

func (f *function) jumpTo(name string, line int) {
	f.gotos = append(f.gotos, jumpOut{name, f.emit(lua.OP_NOP, 0, 0, 0, line), line, len(f.vars), false})
	f.emit(lua.OP_NOP, 0, 0, 0, line)
}

// land resolves the pending gotos that target l. It considers only f.gotos[first:].
func (f *function) land(first int, l label) {
	rest := f.gotos[:first]
	for _, g := range f.gotos[first:] {
		if g.name != l.name {
			rest = append(rest, g)
			continue
		}
		if l.vars > g.vars {
			f.fail(g.line, "goto %s jumps into the scope of local '%s'", l.name, f.vars[g.vars].name)
		}
		pc := g.pc
		if g.captured || f.captures(l.vars, g.vars) {
			f.proto.Code[pc] = uint32(lua.OP_CLOSE)<<opShift | uint32(l.vars)<<aShift
			pc++
		}
		f.jumpAt(pc, l.pc)
	}
	f.gotos = rest
}

// captures reports whether a closure has captured any of the variables [first, end).
func (f *function) captures(first, end int) bool {
	return slices.ContainsFunc(f.vars[first:end], func(v variable) bool { return v.captured })
}

func (f *function) open() {
	f.blocks = append(f.blocks, block{vars: len(f.vars), gotos: len(f.gotos)})
}

// close ends the innermost block, closing its captured variables.
func (f *function) close(line int) {
	f.closeCaptured(line)
	f.forget()
}

func (f *function) closeCaptured(line int) {
	if first := f.blocks[len(f.blocks)-1].vars; f.captures(first, len(f.vars)) {
		f.emit(lua.OP_CLOSE, first, 0, 0, line)
	}
}

// forget ends the innermost block without closing its variables.
func (f *function) forget() {
	b := f.blocks[len(f.blocks)-1]
	for _, l := range b.labels {
		f.land(b.gotos, l)
	}
	for i := range f.gotos[b.gotos:] {
		if g := &f.gotos[b.gotos+i]; g.vars > b.vars {
			g.captured = g.captured || f.captures(b.vars, g.vars)
			g.vars = b.vars
		}
	}
	for _, v := range f.vars[b.vars:] {
		v.info.EndPc = f.here()
	}
	f.vars = f.vars[:b.vars]
	f.free = b.vars
	f.blocks = f.blocks[:len(f.blocks)-1]
}

// jump emits a jump without a target. The link method sets the target later.
func (f *function) jump(line int) int { return f.emitBx(lua.OP_JMP, 0, jumpZero, line) }

// link makes the given jumps target the next instruction.
func (f *function) link(jumps ...int) {
	for _, pc := range jumps {
		f.jumpAt(pc, f.here())
	}
}

func (f *function) jumpAt(pc, to int) { f.aim(pc, lua.OP_JMP, 0, to) }

// aim sets the opcode, operand A and jump target of the instruction at pc.
func (f *function) aim(pc, op, a, to int) {
	far := to - pc - 1
	if far > jumpMax || far < -jumpMax {
		f.fail(f.proto.DbgSourcePositions[pc], "the function is too long")
	}
	f.proto.Code[pc] = uint32(op)<<opShift | uint32(a)<<aShift | uint32(far+jumpZero)
}

// shorten performs jump threading: a jump to a jump goes straight to the final target.
func (f *function) shorten() {
	const hops = 8 // enough for an elseif chain; bounded because jumps may form a cycle
	code := f.proto.Code
	target := func(pc int) int { return pc + 1 + int(code[pc]&bxMask) - jumpZero }
	for pc := range code {
		if int(code[pc]>>opShift) != lua.OP_JMP {
			continue
		}
		to := target(pc)
		for range hops {
			if int(code[to]>>opShift) != lua.OP_JMP {
				break
			}
			to = target(to)
		}
		f.jumpAt(pc, to)
	}
}
