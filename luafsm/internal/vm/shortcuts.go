package vm

import (
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A shortcut runs a library function in the registers, which saves copying its arguments and results through
// gopher-lua's stack. Unlike an intrinsic, it has the function's frame, so it raises the same errors. A site
// finds it when it first calls the function, which may come from any variable or field.
type shortcut struct {
	fn  *lua.LFunction
	run shortcutFunc
}

// A shortcutFunc gets the call's registers: the function, followed by its arguments. It overwrites them with the
// results, and returns their number. For unusual arguments it has no effect, and returns declined.
type shortcutFunc func(m *interp, call []value) int

const (
	declined = -1
	// A shortcut gets at most shortcutArgsMax arguments, and room for shortcutResultsMax results or for its arguments.
	shortcutArgsMax    = 4
	shortcutResultsMax = 3
)

// shortcuts is written only while packages are initialised.
var shortcuts = map[*lua.LFunction]*shortcut{}

func addShortcut(fn *lua.LFunction, run shortcutFunc) { shortcuts[fn] = &shortcut{fn, run} }

func init() {
	for name, run := range map[string]shortcutFunc{
		"assert":       (*interp).assert,
		"getmetatable": (*interp).getMetatable,
		"ipairs":       (*interp).ipairs,
		"setmetatable": (*interp).setMetatable,
		"tostring":     (*interp).toString,
		"type":         (*interp).typeName,
		"math.abs":     math1(lualib.Abs),
		"math.ceil":    math1(lualib.Ceil),
		"math.floor":   math1(lualib.Floor),
		"math.sqrt":    math1(lualib.Sqrt),
		"math.max":     extreme(lualib.Max),
		"math.min":     extreme(lualib.Min),
		"string.byte":  (*interp).stringByte,
		"string.sub":   (*interp).stringSub,
		"table.insert": (*interp).tableAppend,
		"table.remove": (*interp).tablePop,
	} {
		addShortcut(Standard[name], run)
	}
}

// AddBit32Shortcuts makes the interpreter recognize the functions of the module bit32. Call it only from an init function.
func AddBit32Shortcuts(bit32 luastd.Module) {
	for name, run := range map[string]shortcutFunc{
		"band":   bitwise(2, func(a, b uint32) uint32 { return a & b }),
		"bor":    bitwise(2, func(a, b uint32) uint32 { return a | b }),
		"bxor":   bitwise(2, func(a, b uint32) uint32 { return a ^ b }),
		"lshift": bitwise(1, func(a, n uint32) uint32 { return a << n }),
		"rshift": bitwise(1, func(a, n uint32) uint32 { return a >> n }),
	} {
		addShortcut(bit32[name].(*lua.LFunction), run)
	}
}

// callBuiltIn is like callGo, but takes the function's shortcut if the site has one.
func (m *interp) callBuiltIn(s *site, fn *lua.LFunction, at, nargs int) int {
	if !s.hasCalled {
		s.hasCalled = true
		s.shortcut = shortcuts[fn]
	}
	fits := nargs <= shortcutArgsMax && at+shortcutResultsMax <= RegistersMax
	if s.shortcut == nil || s.shortcut.fn != fn || !fits || !m.takesShortcuts() {
		return m.callGo(fn, at, nargs)
	}
	m.reserve(at + shortcutResultsMax)
	m.pushGo(fn)
	n := s.shortcut.run(m, m.stack[at:at+1+nargs])
	m.calls--
	if n == declined {
		return m.callGo(fn, at, nargs)
	}
	return n
}

// areNumbers reports whether all the values are numbers.
func areNumbers(values []value) bool {
	for i := range values {
		if values[i].ref != nil {
			return false
		}
	}
	return true
}

func math1(f func(float64) float64) shortcutFunc {
	return func(m *interp, call []value) int {
		if len(call) != 2 || call[1].ref != nil {
			return declined
		}
		m.Must(m.Steps(luastd.MathSteps))
		call[0].setNumber(f(call[1].n))
		return 1
	}
}

func extreme(f func(a, b float64) float64) shortcutFunc {
	return func(_ *interp, call []value) int {
		if len(call) != 3 || !areNumbers(call[1:]) {
			return declined
		}
		call[0].setNumber(f(call[1].n, call[2].n))
		return 1
	}
}

// bitwise returns the shortcut for a function of bit32, with two arguments that need no conversion.
func bitwise(steps int, f func(a, b uint32) uint32) shortcutFunc {
	return func(m *interp, call []value) int {
		if len(call) != 3 || !call[1].isWord() || !call[2].isWord() {
			return declined
		}
		m.Must(m.Steps(steps))
		call[0].setNumber(float64(f(uint32(call[1].n), uint32(call[2].n))))
		return 1
	}
}

// isWord reports whether v is an unsigned integer of 32 bits. It checks the range first, because converting any
// other number gives a result that depends on the CPU.
func (v *value) isWord() bool {
	return v.ref == nil && v.n >= 0 && v.n < 1<<32 && float64(uint32(v.n)) == v.n
}

func (m *interp) assert(call []value) int {
	if len(call) < 2 || !call[1].isTrue() {
		return declined
	}
	m.Must(m.Steps(len(call) - 1))
	return copy(call, call[1:])
}

func (m *interp) typeName(call []value) int {
	if len(call) < 2 {
		return declined
	}
	call[0].ref = call[1].typeName()
	return 1
}

func (m *interp) toString(call []value) int {
	if len(call) != 2 {
		return declined
	}
	if _, isString := call[1].ref.(lua.LString); !isString && call[1].ref != nil {
		return declined
	}
	m.Must(m.Steps(luastd.TextSteps))
	if call[1].ref == nil {
		call[0].ref = lua.LString(m.Bounds.Notation().Format(call[1].n))
	} else {
		call[0] = call[1]
	}
	return 1
}

// tableArgument returns the first argument if it is a table and the call has exactly nargs arguments. Otherwise it
// returns nil.
func tableArgument(call []value, nargs int) *state.Table {
	if len(call) != 1+nargs {
		return nil
	}
	t, _ := state.TableOf(call[1].ref)
	return t
}

func (m *interp) ipairs(call []value) int {
	if tableArgument(call, 1) == nil {
		return declined
	}
	results := call[:3]
	results[0].ref = ipairsNext
	results[2].setNumber(0)
	return len(results)
}

func (m *interp) getMetatable(call []value) int {
	t := tableArgument(call, 1)
	if t == nil {
		return declined
	}
	switch meta := m.metatable(t); {
	case meta == nil:
		call[0].ref = lua.LNil
	case meta.Lacks(m.View, protectedEvent):
		call[0].ref = meta
	default:
		return declined
	}
	return 1
}

func (m *interp) setMetatable(call []value) int {
	t := tableArgument(call, 2)
	if t == nil || t.Store() != m.Store || t.Metatable() != nil {
		return declined
	}
	meta, ok := state.TableOf(call[2].ref)
	if !ok {
		return declined
	}
	m.Must(t.SetMetatable(meta))
	call[0] = call[1]
	return 1
}

func (m *interp) tableAppend(call []value) int {
	t := tableArgument(call, 2)
	if t == nil || t.Store() != m.Store {
		return declined
	}
	m.written(t.SetItem(float64(t.Len(m.View)+1), call[2].stored()))
	return 0
}

func (m *interp) tablePop(call []value) int {
	t := tableArgument(call, 1)
	if t == nil || t.Store() != m.Store || t.InState() || t.Len(m.View) == 0 {
		return declined
	}
	v, err := t.Remove(t.Len(m.View))
	m.written(err)
	call[0].set(v)
	return 1
}

func (m *interp) stringByte(call []value) int {
	if len(call) != 3 || call[2].ref != nil {
		return declined
	}
	s, ok := call[1].ref.(lua.LString)
	i := lualib.ClampInt(call[2].n)
	if !ok || i < 1 || i > int64(len(s)) {
		return declined
	}
	m.Must(m.Steps(1))
	call[0].setNumber(float64(s[i-1]))
	return 1
}

// characters holds the strings of one byte, since converting a string to a lua.LValue allocates.
var characters = func() (out [256]lua.LValue) {
	for c := range out {
		out[c] = lua.LString([]byte{byte(c)})
	}
	return out
}()

func (m *interp) stringSub(call []value) int {
	if len(call) < 3 || !areNumbers(call[2:]) {
		return declined
	}
	s, ok := call[1].ref.(lua.LString)
	if !ok {
		return declined
	}
	last := int64(-1)
	if len(call) > 3 {
		last = lualib.ClampInt(call[3].n)
	}
	part, err := lualib.Sub(m.Thread, string(s), lualib.ClampInt(call[2].n), last)
	m.Must(err)
	if len(part) == 1 {
		call[0].ref = characters[part[0]]
	} else {
		call[0].ref = lua.LString(part)
	}
	return 1
}
