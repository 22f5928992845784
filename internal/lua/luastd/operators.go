package luastd

import (
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/lualib"
)

func concat(h Host, l *lua.LState) int {
	n := l.GetTop()
	total, numbers := 0, 0
	for i := 1; i <= n; i++ {
		switch v := l.Get(i).(type) {
		case lua.LString:
			total += len(v)
		case lua.LNumber:
			total += NumberTextMax
			numbers++
		default:
			return concatValues(h, l, n)
		}
	}
	h.Must(ChargeConcat(h, total, numbers))
	buf := slices.Grow(make([]byte, 0, 128), total) // short results stay on the stack
	for i := 1; i <= n; i++ {
		switch v := l.Get(i).(type) {
		case lua.LString:
			buf = append(buf, v...)
		case lua.LNumber:
			buf = h.Notation().Append(buf, float64(v))
		}
	}
	return Push(l, lua.LString(buf))
}

// ChargeConcat charges for concatenating strings and numbers into at most size bytes. A
// number costs less here than in tostring, because no separate string is allocated for it.
func ChargeConcat(m lualib.Meter, size, numbers int) error {
	if err := m.Steps(TextSteps / 2 * numbers); err != nil {
		return err
	}
	return m.Bytes(size)
}

// concatValues concatenates from right to left, using __concat where necessary.
func concatValues(h Host, l *lua.LState, n int) int {
	right := l.Get(n)
	for i := n - 1; i >= 1; i-- {
		left := l.Get(i)
		h.Must(h.Steps(2 * TextSteps))
		a, okA := Text(h.Notation(), left)
		b, okB := Text(h.Notation(), right)
		if okA && okB {
			h.Must(h.Bytes(len(a) + len(b)))
			right = lua.LString(a + b)
			continue
		}
		f := binary(h, left, right, "__concat")
		if f == lua.LNil {
			wrong := i
			if okA {
				left, wrong = right, i+1
			}
			h.Blame(wrong, "attempt to concatenate a %s value", h.TypeName(left))
		}
		call(h, l, f, left, right)
		right = Pop(l)
	}
	return Push(l, right)
}

func binary(h Host, a, b lua.LValue, event string) lua.LValue {
	if f := h.Metamethod(a, event); f != lua.LNil {
		return f
	}
	return h.Metamethod(b, event)
}

// arithmetic returns a binary operator that costs the given number of steps.
func arithmetic(event string, steps int, calculate func(a, b float64) float64) Function {
	return func(h Host, l *lua.LState) int {
		a, b := l.Get(1), l.Get(2)
		if m, ok := a.(lua.LNumber); ok && steps == 0 {
			if n, ok := b.(lua.LNumber); ok {
				return Push(l, lua.LNumber(calculate(float64(m), float64(n))))
			}
		}
		m, okA := Operand(h, a)
		n, okB := Operand(h, b)
		if okA && okB {
			h.Must(h.Steps(steps))
			return Push(l, lua.LNumber(calculate(m, n)))
		}
		f := binary(h, a, b, event)
		if f == lua.LNil {
			wrong := 1
			if okA {
				a, wrong = b, 2
			}
			h.Blame(wrong, "attempt to perform arithmetic on a %s value", h.TypeName(a))
		}
		call(h, l, f, a, b)
		return 1
	}
}

func negate(h Host, l *lua.LState) int {
	v := l.Get(1)
	if n, ok := Operand(h, v); ok {
		return Push(l, lua.LNumber(-n))
	}
	f := h.Metamethod(v, "__unm")
	if f == lua.LNil {
		h.Blame(1, "attempt to perform arithmetic on a %s value", h.TypeName(v))
	}
	call(h, l, f, v, v)
	return 1
}

// bound converts a "for" loop's bound, which may be a numeric string, to a number.
func bound(h Host, l *lua.LState) int {
	n, ok := Operand(h, l.Get(1))
	if !ok {
		h.Blame(1, "'for' %s must be a number", l.Get(2).String())
	}
	return Push(l, lua.LNumber(n))
}

// ComparedNil returns which operand (1 or 2) was nil, given gopher-lua's error message for
// a comparison. It returns 0 for other messages.
func ComparedNil(text string) int {
	left, right, ok := strings.Cut(text, " with ")
	switch {
	case !ok || !strings.HasPrefix(left, "attempt to compare "):
		return 0
	case right == "nil":
		return 2
	case strings.HasSuffix(left, " nil"):
		return 1
	}
	return 0
}
