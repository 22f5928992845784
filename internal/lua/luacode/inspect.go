package luacode

import lua "github.com/yuin/gopher-lua"

// Written returns how many arguments are written in the call that the Lua function at the
// given stack level is making. A last argument that may yield several values counts as one.
// It returns false if there is no such function or it is not making a call.
func Written(L *lua.LState, level int) (n int, ok bool) {
	dbg, ok := L.GetStack(level)
	if !ok {
		return 0, false
	}
	v, err := L.GetInfo("f", dbg, lua.LNil)
	f, ok := v.(*lua.LFunction)
	if err != nil || !ok || f.IsG {
		return 0, false
	}
	pc := pcOf(dbg) - 1
	call := Instruction(f.Proto.Code[pc])
	if call.Op() != lua.OP_CALL && call.Op() != lua.OP_TAILCALL {
		return 0, false
	}
	if call.B() != 0 {
		return call.B() - 1, true
	}
	// The previous instruction put the values of the last argument at its register A.
	return Instruction(f.Proto.Code[pc-1]).A() - call.A(), true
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
