package luacode

import lua "github.com/yuin/gopher-lua"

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
