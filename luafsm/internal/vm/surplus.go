package vm

import (
	"slices"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	lua "github.com/yuin/gopher-lua"
)

// A chunk is typed by a person, and no linter reads it. If it passes a method more arguments than that takes,
// as in ledger:reverse("sale", 40), the method would do something other than what was meant.

// refuseSurplus aborts a chunk that is about to call a strict object's method, directly or through pcall, with
// an argument that the method would drop. The function is at m.stack[at], and its last argument at m.stack[last].
func (m *interp) refuseSurplus(f *frame, at, last int) {
	if m.Bounds.Has(quirk.SurplusInChunks) {
		return
	}
	last = f.lastWrittenArgument(last)
	callee, _ := m.stack[at].ref.(*lua.LFunction)
	for callee == Standard["pcall"] && at < last {
		at++
		callee, _ = m.stack[at].ref.(*lua.LFunction)
	}
	if callee == nil || callee.IsG || callee.Proto.IsVarArg != 0 {
		return
	}
	surplus := m.stack[min(at+int(callee.Proto.NumParameters), last)+1 : last+1]
	if !slices.ContainsFunc(surplus, func(v value) bool { return !v.isNil() }) {
		return
	}
	m.Objects.CheckSurplus(callee, m.box(&m.stack[at+1]))
}

// lastWrittenArgument returns the stack position of the last argument that counts for the call which f is making,
// given that of its last value. If the last expression is a call, as in kv:set(k, s:gsub(a, b)), only its first
// result counts. All values of "..." count.
func (f *frame) lastWrittenArgument(last int) int {
	before := func(n int) luacode.Instruction { return luacode.Instruction(f.fn.Proto.Code[f.pc-1-n]) }
	isOpen := before(0).B() == 0
	if !isOpen || before(2).Op() == lua.OP_VARARG { // before(1) is then the call of Dialect.Rest
		return last
	}
	return min(last, f.base+before(1).A())
}
