package vm

import (
	"slices"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// interp is the interpreter from machine version 3 on. It runs luacode's bytecode on a stack
// that holds numbers unboxed, and accesses package state's tables directly.
//
// This file implements the stack and calls. code.go decodes functions, loop.go executes
// them, general.go has the instructions' slow paths, and frames.go inspects the call stack.
// access.go, intrinsics.go and shortcuts.go have fast paths. probe.go lets traces and coverage observe it.
//
// Only one goroutine may use an interp. No result or charge may depend on its caches: each fast
// path charges the same as the slow path, and falls back to it to raise errors. A fast path
// takes no frame where the slow path calls a Go function, so the limits of the stack are
// checked when Lua code is entered, and leave headroom for such a function.
// TestWarmAgainstCold checks all this at the edge of every limit.
type interp struct {
	*Thread
	routines map[*lua.FunctionProto]*routine
	boxes    luacode.Boxes

	stack []value // invariant: len(stack) >= used + window
	used  int     // high-water mark: only stack[:used] may have been written
	top   int     // first stack position that is free for a call from Go

	frames     [CallDepthMax + headroomCalls]frame
	calls      int          // frames in use
	goCallsMax int          // limit of calls for pushGo
	replaced   []Activation // calls replaced by tail calls, outermost first

	open      []*openVariable // open upvalues, sorted by register
	openFloor int             // length of open when the innermost protected call began
}

// A value is a Lua value in a register.
type value struct {
	ref lua.LValue // nil if the value is the number n
	n   float64
}

func (v *value) set(to lua.LValue) {
	if n, ok := to.(lua.LNumber); ok {
		v.setNumber(float64(n))
	} else {
		v.ref = to
	}
}

func (v *value) setNumber(n float64) {
	v.n = n
	if v.ref != nil { // avoids a write barrier
		v.ref = nil
	}
}

// box converts v to a lua.LValue.
func (m *interp) box(v *value) lua.LValue {
	if v.ref != nil {
		return v.ref
	}
	return m.boxes.Number(v.n)
}

// stored converts v to the form in which tables store it, where -0 becomes 0.
func (v *value) stored() lua.LValue {
	if v.ref != nil {
		return v.ref
	}
	return state.Number(v.n)
}

func (v *value) isNil() bool { return isNil(v.ref) }

func isNil(v lua.LValue) bool {
	_, is := v.(*lua.LNilType)
	return is
}

func (v *value) isTrue() bool {
	b, isBool := v.ref.(lua.LBool)
	return bool(b) || (!isBool && !v.isNil())
}

// window is the number of registers that an instruction can address.
const window = 256

// A frame is an active function call. Calls to Go functions have frames too, because the
// level argument of Lua's error function counts them.
type frame struct {
	fn       *lua.LFunction
	pc       int // index of the next instruction
	base     int // stack position of its registers
	tails    int // tail calls that have reused the frame
	replaced int // start of this frame's entries in interp.replaced
	probed   int // the instruction that an observer saw last, or atEntry
}

// goFrame is a placeholder for the function in a frame. It stands for Go code, such as an
// operator, that calls Lua but was not itself called as a Lua function.
var goFrame = internalFunction(nil)

// pushGo adds a frame for a Go function, which may use the headroom beyond CallDepthMax.
func (m *interp) pushGo(fn *lua.LFunction) {
	if m.calls >= m.goCallsMax {
		m.Raise(ErrStack)
	}
	m.push(fn)
}

// push adds a frame. The caller has checked the limit.
func (m *interp) push(fn *lua.LFunction) *frame {
	f := &m.frames[m.calls]
	m.calls++
	f.fn = fn
	f.tails = 0
	f.replaced = len(m.replaced)
	return f
}

// reserve makes m.stack[:end] usable. It may reallocate the stack.
func (m *interp) reserve(end int) {
	if end > m.used {
		m.grow(end)
	}
}

func (m *interp) grow(end int) {
	if end > RegistersMax {
		m.Raise(ErrStack)
	}
	m.used = end
	if len(m.stack) < end+window {
		m.stack = append(m.stack, make([]value, min(2*end, RegistersMax)+window-len(m.stack))...)
	}
}

// runtimeError implements interpreter. It passes level 0 because gopher-lua would otherwise
// search its stack for a Lua function, which takes quadratic time and finds none.
func (m *interp) runtimeError(text string) { m.L.Error(lua.LString(text), 0) }

// A checkpoint is the state that an interp restores when a protected call ends.
type checkpoint struct{ calls, top, replaced, openFloor int }

func (m *interp) guard() checkpoint {
	c := checkpoint{m.calls, m.top, len(m.replaced), m.openFloor}
	m.pushGo(goFrame)
	m.openFloor = len(m.open)
	return c
}

func (m *interp) release(c checkpoint) {
	m.closeVariables(c.top)
	m.forgetReplaced(c.replaced)
	m.calls = c.calls
	m.top = c.top
	m.openFloor = c.openFloor
	if m.calls == 0 {
		m.forgetCalls()
	}
}

func (m *interp) forgetCalls() {
	clear(m.stack[:m.used])
	m.used = 0
	for i := m.calls; i < len(m.frames) && m.frames[i].fn != nil; i++ {
		m.frames[i].fn = nil
	}
}

func (m *interp) forgetReplaced(from int) {
	for i := from; i < len(m.replaced); i++ {
		m.replaced[i] = Activation{}
	}
	m.replaced = m.replaced[:from]
}

// Call implements interpreter. Library functions expect only their own arguments on L's
// stack, so if the caller has other values there, the call runs in a new gopher-lua frame.
func (m *interp) Call(nargs, nresults int) {
	L := m.L
	if L.GetTop() > nargs+1 {
		L.Insert(inNewFrame, L.GetTop()-nargs)
		L.Call(nargs+1, nresults)
		return
	}
	at, calls := m.top, m.calls
	if !m.frames[calls-1].fn.IsG {
		m.pushGo(goFrame)
	}
	m.reserve(at + 1 + nargs)
	m.takeValues(at, nargs+1)
	m.keepHeadroom()
	outer := m.Scripted
	m.Scripted = true
	n := m.invoke(at, nargs)
	m.Scripted = outer
	if m.Blanked { // no result may be made of empty strings
		m.Raise(m.fatal)
	}
	if m.Observer != nil {
		m.Observer.paused(nil)
	}
	for i := range n {
		L.Push(m.box(&m.stack[at+i]))
	}
	if nresults != lua.MultRet {
		L.SetTop(nresults)
	}
	m.top, m.calls = at, calls
}

// keepHeadroom raises an error if the values that callers have left on L's stack reach into
// its headroom. Go code calls it before it calls back.
func (m *interp) keepHeadroom() {
	if luacode.Height(m.L) > RegistersMax {
		m.Raise(ErrStack)
	}
}

var inNewFrame = GoFunction(func(L *lua.LState) int {
	ThreadOf(L).Call(L.GetTop()-1, lua.MultRet)
	return L.GetTop()
})

// takeValues moves the top n values of L's stack to m.stack[at:], and empties L's stack.
func (m *interp) takeValues(at, n int) {
	for i := range n {
		m.stack[at+i].set(m.L.Get(i - n))
	}
	m.L.SetTop(0)
}

func (m *interp) comparator(f lua.LValue) func(a, b lua.LValue) bool {
	m.L.SetTop(0)
	at, fn := m.top, f.(*lua.LFunction)
	m.reserve(at + 3)
	var code *routine
	if !fn.IsG {
		code = m.routine(fn.Proto)
	}
	return func(a, b lua.LValue) bool {
		s := m.stack[at : at+3]
		s[0].ref = f
		s[1].set(a)
		s[2].set(b)
		if code == nil {
			return m.callGo(fn, at, 2) > 0 && m.stack[at].isTrue()
		}
		return m.execute(fn, code, at, 2) > 0 && m.stack[at].isTrue()
	}
}

// invoke calls m.stack[at] with the nargs values that follow it. It leaves the results at
// m.stack[at:] and returns their number.
func (m *interp) invoke(at, nargs int) int {
	fn, ok := m.stack[at].ref.(*lua.LFunction)
	switch {
	case !ok:
		m.reserve(at + nargs + 2)
		copy(m.stack[at+1:], m.stack[at:at+1+nargs])
		return m.callGo(callNonFunction, at, nargs+1)
	case fn.IsG:
		return m.callGo(fn, at, nargs)
	}
	return m.execute(fn, m.routine(fn.Proto), at, nargs)
}

var callNonFunction = internalFunction(callValue)

// callHandler replaces the value at m.stack[at] with its __call metamethod, if that is a Lua
// function, and inserts the value as the first argument. A tail call can then reuse its
// frame. callHandler returns the function, or nil, and the new number of arguments.
func (m *interp) callHandler(at, nargs int) (*lua.LFunction, int) {
	h, ok := m.Metamethod(m.stack[at].ref, "__call").(*lua.LFunction)
	if !ok || h.IsG || m.Bounds.Has(quirk.CallableNotTail) {
		return nil, nargs
	}
	m.Must(m.Steps(nargs + 1))
	m.reserve(at + nargs + 2)
	copy(m.stack[at+1:], m.stack[at:at+1+nargs])
	m.stack[at].ref = h
	return h, nargs + 1
}

// callGo is like invoke, for a Go function.
func (m *interp) callGo(fn *lua.LFunction, at, nargs int) int {
	m.pushGo(fn)
	for i := range nargs {
		m.L.Push(m.box(&m.stack[at+1+i]))
	}
	m.top = at
	n := fn.GFunction(m.L)
	m.reserve(at + n)
	m.takeValues(at, n)
	m.calls--
	return n
}

// enter sets up the registers for a call to the function at m.stack[at], and returns the
// stack position of the first register. Variable arguments (...) stay below that position.
func (m *interp) enter(code *routine, at, nargs int) (base int) {
	base = at + 1
	if code.variadic {
		base += nargs
	}
	m.reserve(base + code.registers)
	if code.variadic {
		copy(m.stack[base:], m.stack[at+1:at+1+min(nargs, code.params)])
	}
	for i := nargs; i < code.params; i++ {
		m.stack[base+i].ref = lua.LNil
	}
	return base
}

// replace records the call in frame f before a tail call reuses the frame, so that
// Thread.owner can still find the call.
func (m *interp) replace(f *frame) {
	f.tails++
	if f.tails == 1 {
		m.replaced = append(m.replaced, m.activation(f))
		return
	}
	own := m.replaced[f.replaced:]
	i := slices.IndexFunc(own, func(a Activation) bool { return a.Fn.Proto == f.fn.Proto })
	if i >= 0 || len(own) == replacedMax {
		i = f.replaced + max(i, 0)
		m.replaced = slices.Delete(m.replaced, i, i+1)
	}
	m.replaced = append(m.replaced, m.activation(f))
}

// An openVariable is a local variable that closures share with the function that declares
// it. While that function is running, the upvalue holds the openVariable itself, which
// refers to the variable's register.
type openVariable struct {
	upvalue lua.Upvalue
	at      int
}

func (*openVariable) String() string       { return "variable" }
func (*openVariable) Type() lua.LValueType { return lua.LTUserData }

// share returns the open upvalue for m.stack[at], creating it if necessary.
func (m *interp) share(at int) *lua.Upvalue {
	i, found := slices.BinarySearchFunc(m.open, at, func(v *openVariable, at int) int { return v.at - at })
	if !found {
		v := &openVariable{at: at}
		v.upvalue.SetValue(v)
		m.open = slices.Insert(m.open, i, v)
	}
	return &m.open[i].upvalue
}

// closeVariables closes the open upvalues at or above the given stack position, by copying
// their values out of the registers.
func (m *interp) closeVariables(from int) {
	for n := len(m.open); n > 0 && m.open[n-1].at >= from; n-- {
		v := m.open[n-1]
		v.upvalue.SetValue(m.box(&m.stack[v.at]))
		m.open[n-1], m.open = nil, m.open[:n-1]
	}
}
