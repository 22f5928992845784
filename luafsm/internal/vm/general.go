package vm

import (
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm/internal/charge"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// general is the slow path: it executes an instruction with any operands, and returns the
// next one. It may call Lua code, which may reallocate the stack.
func (m *interp) general(f *frame, in *instruction) *instruction {
	a := f.base + int(in.a)
	b, c := in.operands((*[window]value)(m.stack[f.base:]))
	var result lua.LValue
	switch in.op {
	case opGetGlobal:
		result = m.L.GetTable(f.fn.Env, b.ref)
	case opSetGlobal:
		m.L.SetTable(f.fn.Env, b.ref, m.box(&m.stack[a]))
	case opGetTable, opGetField, opGetGeneral:
		if t, ok := state.TableOf(b.ref); ok {
			result = m.index1(t, m.box(c))
		} else {
			result = m.L.GetTable(m.box(b), m.box(c))
		}
	case opSetTable, opSetField, opSetGeneral:
		if t, ok := state.TableOf(m.stack[a].ref); ok {
			m.setIndex(t, m.box(b), m.box(c))
		} else {
			m.L.SetTable(m.box(&m.stack[a]), m.box(b), m.box(c))
		}
	case opEqual, opLess, opLessEqual:
		return in.branch(m.compare(in.op, m.box(b), m.box(c)) == (in.a != 0))
	case opClose:
		m.closeVariables(a)
	case opClosure:
		p := f.fn.Proto
		result = m.closure(f, p.FunctionPrototypes[luacode.Instruction(p.Code[f.pc-1]).Bx()])
	case opNegate, opLen:
		result = m.operator(operatorFunctions[in.op], m.box(b), lua.LNil)
	default:
		result = m.operator(operatorFunctions[in.op], m.box(b), m.box(c))
	}
	if result != nil {
		m.stack[a].set(result)
	}
	return in.next
}

// operatorFunctions implement the arithmetic instructions for operands that need a conversion, a
// metamethod or an error.
var operatorFunctions [opNop]*lua.LFunction

func init() {
	for op, name := range map[uint8]string{opAdd: "add", opSub: "sub", opMul: "mul", opDiv: "div", opMod: "%", opPow: "^", opNegate: "unm"} {
		operatorFunctions[op] = internalFunction(basics[name])
	}
	operatorFunctions[opLen] = internalFunction(BadLen)
}

func (m *interp) operator(fn *lua.LFunction, a, b lua.LValue) lua.LValue {
	at := m.top
	m.reserve(at + 3)
	m.stack[at+1].set(a)
	m.stack[at+2].set(b)
	m.callGo(fn, at, 2)
	return m.box(&m.stack[at])
}

// freeCompareBytes is the length below which comparing strings costs a single step. Earlier
// machine versions apply the same threshold to comparisons with a string literal.
const freeCompareBytes = 256

func (m *interp) compare(op uint8, a, b lua.LValue) bool {
	s, isString := a.(lua.LString)
	t, bothStrings := b.(lua.LString)
	if bothStrings = bothStrings && isString; bothStrings && min(len(s), len(t)) >= freeCompareBytes {
		m.comparing(a, b)
	}
	switch {
	case op == opEqual && bothStrings:
		return s == t
	case op == opEqual:
		return state.Same(a, b) || m.L.Equal(a, b)
	case op == opLess && bothStrings:
		return s < t
	case op == opLess:
		return m.lessThan(a, b)
	case bothStrings:
		return s <= t
	}
	m.checkComparable(a, b)
	return lua.LVAsBool(m.operator(lessEqualMeta, a, b))
}

// closure creates a Lua function from p. The current instruction is followed by one
// pseudo-instruction per upvalue, which names the variable to capture.
func (m *interp) closure(f *frame, p *lua.FunctionProto) *lua.LFunction {
	const allocationSteps = 2
	fn := &lua.LFunction{Env: f.fn.Env, Proto: p, Upvalues: make([]*lua.Upvalue, p.NumUpvalues)}
	for i := range fn.Upvalues {
		if w := luacode.Instruction(f.fn.Proto.Code[f.pc+i]); w.Op() == lua.OP_MOVE {
			fn.Upvalues[i] = m.share(f.base + w.B())
		} else {
			fn.Upvalues[i] = f.fn.Upvalues[w.B()]
		}
	}
	m.chargeClosure(len(fn.Upvalues), len(m.open)-m.openFloor, allocationSteps)
	return fn
}

// iterate advances a generic "for" loop, and reports whether the loop continues. The loop's
// iterator, state and control variable start at m.stack[at], followed by the n loop
// variables that iterate sets.
func (m *interp) iterate(at, n int) bool {
	s := m.stack[at : at+6]
	generator, _ := s[0].ref.(*lua.LFunction)
	mayShortcut := generator != nil && n <= 2 && m.stepsLeft >= charge.IterSteps
	if t, ok := state.TableOf(s[1].ref); ok && mayShortcut && !m.noFastPaths() {
		if generator == ipairsNext && s[2].ref == nil {
			switch v := t.Item(m.View, s[2].n+1); {
			case v != nil && !isNil(v):
				m.stepsLeft -= charge.LookupSteps
				s[2].n++
				s[3].setNumber(s[2].n)
				s[4].set(v)
				return true
			case v != nil && m.takesShortcuts():
				m.stepsLeft -= charge.LookupSteps
				return false
			}
		} else if it := traversalOf(generator); it != nil && it.table == t && s[2].is(it.last) && !it.ended {
			m.Key(it.last)
			v, more := it.advance(m.Thread)
			s[2].set(it.last)
			s[3] = s[2]
			s[4].set(v)
			return more
		}
	}
	copy(s[3:], s)
	for i := m.invoke(at+3, 2); i < n; i++ {
		m.stack[at+3+i].ref = lua.LNil
	}
	if m.stack[at+3].isNil() {
		return false
	}
	m.stack[at+2] = m.stack[at+3]
	return true
}

// is reports whether v equals w, without metamethods.
func (v *value) is(w lua.LValue) bool {
	if n, ok := w.(lua.LNumber); ok {
		return v.ref == nil && v.n == float64(n)
	}
	if s, ok := w.(lua.LString); ok {
		text, ok := v.ref.(lua.LString)
		return ok && text == s
	}
	return v.ref == w
}
