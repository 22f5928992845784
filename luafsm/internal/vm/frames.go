package vm

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	lua "github.com/yuin/gopher-lua"
)

func (f *frame) position() (script string, line int) {
	if f.fn.IsG {
		return "", -1
	}
	return f.fn.Proto.SourceName, f.fn.Proto.DbgSourcePositions[f.pc-1]
}

// callName returns the name of the function that f is calling, or "" if it is unknown.
func (f *frame) callName() string {
	if f.fn.IsG {
		return ""
	}
	calls := f.fn.Proto.DbgCalls
	if i, ok := slices.BinarySearchFunc(calls, f.pc-1, func(c lua.DbgCall, pc int) int { return c.Pc - pc }); ok {
		return calls[i].Name
	}
	return ""
}

func (m *interp) innermost() *frame {
	for i := m.calls - 1; i >= 0; i-- {
		if !m.frames[i].fn.IsG {
			return &m.frames[i]
		}
	}
	return nil
}

// Position implements interpreter. A function that a tail call has replaced still counts as
// a level, but has no position. An internal function does not count.
func (m *interp) Position(level int) (script string, line int) {
	countInternal := m.Bounds.Has(quirk.InternalLevels)
	for i := m.calls - 1; i >= 0 && level >= 0; i-- {
		switch f := &m.frames[i]; {
		case f.fn.Env == internalEnv && !countInternal:
		case level == 0:
			return f.position()
		default:
			level -= 1 + f.tails
		}
	}
	return "", -1
}

func (m *interp) Where() string {
	if f := m.innermost(); f != nil {
		return PlaceAt(f.position())
	}
	return ""
}

func (m *interp) Operand(n int) (place, what string) {
	f := m.innermost()
	if f == nil || (n == luacode.Called && f != &m.frames[m.calls-2]) { // Go code made the call
		return "", ""
	}
	return luacode.OperandAt(f.fn.Proto, f.pc-1, n)
}

func (m *interp) calledAs() string {
	if m.calls < 2 {
		return ""
	}
	return m.frames[m.calls-2].callName()
}

// Discarded reports whether a script called the running library function as a statement.
func (x *Thread) Discarded() bool {
	m, ok := x.interpreter.(*interp)
	if !ok || m.calls < 2 || m.innermost() != &m.frames[m.calls-2] {
		return false
	}
	f := &m.frames[m.calls-2]
	in := luacode.Instruction(f.fn.Proto.Code[f.pc-1])
	return in.Op() == lua.OP_CALL && in.C() == 1
}

func (m *interp) traceback() string {
	var lines []string
	for i := m.calls - 1; i > 0 && len(lines) < tracebackLinesMax; i-- { // skip frame 0, which belongs to guard
		f, name := &m.frames[i], ""
		if f.tails == 0 {
			name = m.frames[i-1].callName()
		}
		if name == "" && !m.Bounds.Has(quirk.UnnamedMethods) {
			name = m.MethodNames[f.fn]
		}
		if script, line := f.position(); line > 0 {
			lines = append(lines, tracebackLine(script, line, f.fn.Proto.LineDefined, name))
		}
	}
	return strings.Join(lines, "\n")
}

func (m *interp) activation(f *frame) Activation {
	if f.fn.Proto.NumParameters == 0 || m.stack[f.base].ref == nil {
		return Activation{f.fn, lua.LNil}
	}
	return Activation{f.fn, m.stack[f.base].ref}
}

func (m *interp) Walk(c stackReader) {
	replaced := m.replaced
	for i := m.calls - 1; i >= 0 && c.More(); i-- {
		f := &m.frames[i]
		if !f.fn.IsG {
			c.Note(m.activation(f))
		}
		for _, a := range slices.Backward(replaced[f.replaced:]) {
			c.Note(a)
		}
		replaced = replaced[:f.replaced]
	}
}
