package luacode

import lua "github.com/yuin/gopher-lua"

// A CallSite is the instruction with which a Lua function is making a call.
type CallSite struct {
	proto *lua.FunctionProto
	pc    int
}

// CallAt returns the call that the Lua function at the given stack level is making. It returns
// false if there is no such function or it is not making a call.
func CallAt(L *lua.LState, level int) (c CallSite, ok bool) {
	dbg, ok := L.GetStack(level)
	if !ok {
		return c, false
	}
	v, err := L.GetInfo("f", dbg, lua.LNil)
	f, ok := v.(*lua.LFunction)
	if err != nil || !ok || f.IsG {
		return c, false
	}
	c = CallSite{f.Proto, pcOf(dbg) - 1}
	op := c.instruction(0).Op()
	return c, op == lua.OP_CALL || op == lua.OP_TAILCALL
}

// instruction returns the instruction that is the given distance before the call.
func (c CallSite) instruction(back int) Instruction { return Instruction(c.proto.Code[c.pc-back]) }

// Written returns how many arguments are written in the call. A last argument that may yield
// several values counts as one.
func (c CallSite) Written() int {
	call := c.instruction(0)
	if call.B() != 0 {
		return call.B() - 1
	}
	// The previous instruction put the values of the last argument at its register A.
	return c.instruction(1).A() - call.A()
}

// Spreads reports whether the last argument is "..." or a call of the global unpack.
func (c CallSite) Spreads() bool {
	if c.instruction(0).B() != 0 {
		return false
	}
	last := c.instruction(1)
	if last.Op() == lua.OP_VARARG {
		return true
	}
	callee, ok := c.lastLoad(last.A(), 2)
	return ok && callee.Op() == lua.OP_GETGLOBAL && c.proto.Constants[callee.Bx()] == lua.LString("unpack")
}

// IsLiteral reports whether argument n, counted from 1, is a literal string or number, or an
// expression of "and" and "or" that ends in one.
func (c CallSite) IsLiteral(n int) bool {
	load, ok := c.lastLoad(c.instruction(0).A()+n, 1)
	return ok && load.Op() == lua.OP_LOADK
}

// lastLoad returns the nearest instruction, at least the given distance before the call, whose
// operand A is the register. That is the one that has filled an argument, since the later ones use
// higher registers.
func (c CallSite) lastLoad(register, back int) (Instruction, bool) {
	for ; back <= c.pc; back++ {
		if i := c.instruction(back); i.A() == register {
			return i, true
		}
	}
	return 0, false
}

// Written is CallSite.Written for the call that CallAt returns.
func Written(L *lua.LState, level int) (n int, ok bool) {
	c, ok := CallAt(L, level)
	if !ok {
		return 0, false
	}
	return c.Written(), true
}

// Globals returns the global variables that a chunk reads, and those that it assigns.
func Globals(chunk *lua.FunctionProto) (read, assigned map[string]bool) {
	read, assigned = map[string]bool{}, map[string]bool{}
	var visit func(p *lua.FunctionProto)
	visit = func(p *lua.FunctionProto) {
		for _, code := range p.Code {
			switch i := Instruction(code); i.Op() {
			case lua.OP_GETGLOBAL:
				read[p.Constants[i.Bx()].String()] = true
			case lua.OP_SETGLOBAL:
				assigned[p.Constants[i.Bx()].String()] = true
			}
		}
		for _, inner := range p.FunctionPrototypes {
			visit(inner)
		}
	}
	visit(chunk)
	return read, assigned
}
