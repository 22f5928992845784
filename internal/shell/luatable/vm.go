package luatable

import (
	"unsafe"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luacode"
)

// gopher-lua's VM calls the methods of lua.LTable directly, so the two instructions for t[k] are
// wrapped. Compiling t[k] to a function call, or hiding a metatable in each table, would add a Lua
// call to the use of every list.
//
// The wrappers only read and write entries. They leave metamethod calls and errors to gopher-lua,
// along with everything in a state that is not enabled, such as one that replays old log entries.

// A handler executes one instruction. It returns 0 to continue with the next.
type handler func(l *lua.LState, instruction luacode.Instruction, baseFrame unsafe.Pointer) int

// handlers is the VM's dispatch table. The linker does not check its type, so compare it with
// gopher-lua's vm.go when upgrading that. TestGopherLuaVersion in internal/test/arch fails until then.
//
//go:linkname handlers github.com/yuin/gopher-lua.jumpTable
var handlers [lua.OP_NOP + 1]handler

var originalGet, originalSet handler

func init() {
	originalGet = handlers[lua.OP_GETTABLE]
	originalSet = handlers[lua.OP_SETTABLE]
	if originalGet == nil || originalSet == nil {
		panic("luatable: this version of gopher-lua has no jumpTable")
	}
	handlers[lua.OP_GETTABLE] = getTable
	handlers[lua.OP_SETTABLE] = setTable
}

// mark is the empty metatable that the registry of an enabled state has.
var mark = &lua.LTable{Metatable: lua.LNil}

// Enable makes the code of a Lua state, and of its threads, index tables through this package.
func Enable(l *lua.LState) { l.G.Registry.Metatable = mark }

func enabled(l *lua.LState) bool { return l.G.Registry.Metatable == mark }

func operand(frame luacode.Frame, registers []lua.LValue, n int) lua.LValue {
	if i, ok := luacode.Constant(n); ok {
		return frame.Function().Proto.Constants[i]
	}
	return registers[n]
}

func getTable(l *lua.LState, instruction luacode.Instruction, baseFrame unsafe.Pointer) int {
	if enabled(l) {
		frame := luacode.Running(l)
		registers := frame.Registers()
		k := operand(frame, registers, instruction.C())
		if i := smallInteger(k); i > 0 { // gopher-lua finds all other keys
			if t := holder(l, registers[instruction.B()], k, "__index"); t != nil {
				frame.SetRegister(instruction.A(), open(t).integer(i))
				return 0
			}
		}
	}
	return originalGet(l, instruction, baseFrame)
}

func setTable(l *lua.LState, instruction luacode.Instruction, baseFrame unsafe.Pointer) int {
	if enabled(l) {
		frame := luacode.Running(l)
		registers := frame.Registers()
		k := operand(frame, registers, instruction.B())
		if t := holder(l, registers[instruction.A()], k, "__newindex"); t != nil && ValidKey(k) {
			Set(t, k, operand(frame, registers, instruction.C()))
			return 0
		}
	}
	return originalSet(l, instruction, baseFrame)
}

// Index returns v[k] as Lua code would, with metamethods.
func Index(l *lua.LState, v, k lua.LValue) lua.LValue {
	if t := holder(l, v, k, "__index"); t != nil {
		return Get(t, k)
	}
	return l.GetTable(v, k)
}

// holder follows the metatable field event from v, and returns the table that v[k] refers to. It
// returns nil if the chain ends in a function or an error. No table on the way has the key then, so
// gopher-lua arrives at the same end.
func holder(l *lua.LState, v, k lua.LValue, event string) *lua.LTable {
	for range lua.MaxTableGetLoop {
		t, isTable := v.(*lua.LTable)
		if isTable && (isNil(t.Metatable) || !isNil(Get(t, k))) {
			return t
		}
		v = l.GetMetaField(v, event)
		switch v.Type() {
		case lua.LTNil:
			return t
		case lua.LTFunction:
			return nil
		}
	}
	return nil
}
