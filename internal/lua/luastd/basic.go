package luastd

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/lualib"
)

// levelsMax limits the level passed to Lua's error(), since walking the stack takes time.
const levelsMax = 1000

// raise implements error(v [, level]). Only a string is prefixed with its position.
func raise(h Host, l *lua.LState) int {
	v, level := l.Get(1), OptInt(h, l, 2, 1)
	if s, ok := v.(lua.LString); ok && level > 0 && level <= levelsMax {
		at := h.Place(int(level))
		h.Must(h.Bytes(len(at) + len(s)))
		v = lua.LString(at) + s
	}
	h.Raise(v)
	return 0
}

func assert(h Host, l *lua.LState) int {
	if lua.LVAsBool(Any(h, l, 1)) {
		h.Must(h.Steps(l.GetTop()))
		return l.GetTop()
	}
	if l.GetTop() < 2 {
		h.Throw("assertion failed!")
	}
	h.Raise(l.Get(2))
	return 0
}

// choose implements select(n, ...).
func choose(h Host, l *lua.LState) int {
	n := int64(l.GetTop())
	if l.Get(1) == lua.LString("#") {
		return Push(l, lua.LNumber(n-1))
	}
	i := Int(h, l, 1)
	if i < 0 {
		i += n
	}
	if i < 1 {
		h.BadArgument(1, "index out of range")
	}
	left := max(int(n-min(i, n)), 0)
	h.Must(h.Steps(left))
	return left
}

func toString(h Host, l *lua.LState) int {
	h.Must(h.Steps(TextSteps))
	return Push(l, lua.LString(ToString(h, l, Any(h, l, 1))))
}

// ToString implements tostring(v).
func ToString(h Host, l *lua.LState, v lua.LValue) string {
	if s, ok := Text(h.Notation(), v); ok {
		return s
	}
	f := h.Metamethod(v, "__tostring")
	if f == lua.LNil {
		return h.Show(v)
	}
	call(h, l, f, v)
	s, ok := Pop(l).(lua.LString)
	if !ok {
		h.Throw("'tostring' must return a string")
	}
	return string(s)
}

func toNumber(h Host, l *lua.LState) int {
	v := Any(h, l, 1)
	base := OptInt(h, l, 2, 10)
	if base < 2 || base > 36 {
		h.BadArgument(2, "base out of range")
	}
	var n float64
	var ok bool
	if base == 10 {
		n, ok = Operand(h, v)
	} else {
		s := String(h, l, 1)
		h.Must(h.Steps(TextSteps + len(s)/TextBytes))
		n, ok = lualib.ParseBase(s, int(base))
	}
	if !ok {
		return Push(l, lua.LNil)
	}
	return Push(l, lua.LNumber(n))
}
