package dialect

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// Host adapts a client Lua state to luastd.Host. It charges for work only if the session
// has an instruction budget.
type Host struct{ *lua.LState }

// HostOf returns the host for a Lua state.
func HostOf(l *lua.LState) luastd.Host { return Host{l} }

// Basics are the operators and basic functions; see luastd.Basics.
var Basics = luastd.Basics(HostOf)

// Steps charges n instructions. It also checks for an interrupt, so that Ctrl-C can stop a
// slow library function such as a pattern match.
func (h Host) Steps(n int) error {
	ctx := h.Context()
	if c, ok := ctx.(Wrapper); ok {
		ctx = c.Unwrap()
	}
	if m, ok := ctx.(metered); ok && m.spend(n) {
		return ErrInstructions
	}
	if ctx != nil && ctx.Err() != nil {
		return clierr.ErrInterrupted
	}
	return nil
}

func (h Host) Bytes(n int) error  { return h.Steps(n / bytesPerStep) }
func (h Host) Memory(n int) error { return h.Bytes(n) }

func (h Host) Must(err error) {
	if err != nil {
		h.RaiseError("%s", err.Error())
	}
}

// Place implements luastd.Host.
func (h Host) Place(level int) string { return h.Position(level).String() }

// Position returns the line that the function at a stack level is running. An operator does not
// count as a level, since it has no frame in Lua.
func (h Host) Position(level int) Position {
	var dbg *lua.Debug
	for i := 0; i <= level; i++ {
		var ok bool
		if dbg, ok = h.GetStack(i); !ok {
			return Position{}
		}
		if f, err := h.GetInfo("f", dbg, lua.LNil); err == nil && f.(*lua.LFunction).Env == operatorEnv {
			level++
		}
	}
	if _, err := h.GetInfo("Sl", dbg, lua.LNil); err != nil || dbg.CurrentLine <= 0 {
		return Position{}
	}
	return Position{dbg.Source, dbg.CurrentLine}
}

func (h Host) Raise(v lua.LValue)               { h.Error(v, 0) }
func (h Host) Throw(format string, args ...any) { h.RaiseError(format, args...) }
func (h Host) Blame(operand int, format string, args ...any) {
	at, what := luacode.Operand(h.LState, operand)
	h.Error(lua.LString(cmp.Or(at, h.Where(1)+" ")+fmt.Sprintf(format, args...)+what), 0)
}
func (h Host) BadArgument(n int, text string)   { h.ArgError(n, text) }
func (h Host) TypeName(v lua.LValue) string     { return luatext.TypeName(v) }
func (h Host) Quirks() luastd.Quirks            { return luastd.Quirks{} }
func (h Host) Notation() lualib.Notation        { return lualib.AllDigits }
func (h Host) Show(v lua.LValue) string         { return v.String() }
func (h Host) Index(t, k lua.LValue) lua.LValue { return luatable.Index(h.LState, t, k) }

func (h Host) Metamethod(v lua.LValue, event string) lua.LValue {
	if v.Type() == lua.LTString { // string metamethods call the operators, so using them would recurse forever
		return lua.LNil
	}
	return h.GetMetaField(v, event)
}

func (h Host) Iterator(f luastd.Function) lua.LValue {
	return h.NewFunction(func(l *lua.LState) int { return f(HostOf(l), l) })
}

// A Position is a line of client code. The zero value stands for an unknown one.
type Position struct {
	File string
	Line int
}

// String returns the prefix of an error message, such as "app.lua:12: ".
func (p Position) String() string {
	if p.Line == 0 {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", p.File, p.Line)
}

// Diagnostic returns a diagnostic about this line.
func (p Position) Diagnostic(code diag.Code, format string, args ...any) diag.Diagnostic {
	return diag.New(code, format, args...).At(p.File, p.Line, 0)
}

// Modules are the built-in modules; see luastd.Modules.
var Modules = luastd.Modules(func(l *lua.LState) luastd.ModuleHost { return Host{l} })

// Record implements luastd.ModuleHost.
func (h Host) Record(fields []luastd.Field) lua.LValue {
	t := h.NewTable()
	for _, f := range fields {
		t.RawSetString(f.Name, lua.LNumber(f.Value))
	}
	return t
}

// Random implements luastd.ModuleHost. It avoids math.random, which would return the same
// values in processes that set the same seed.
func (h Host) Random() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}

// IgnoresZones implements luastd.ModuleHost. Client code has no quirks.
func (Host) IgnoresZones() bool { return false }

// NowMs implements luastd.ModuleHost with the session's now().
func (h Host) NowMs() int64 {
	h.Push(h.GetGlobal("now"))
	h.Call(0, 1)
	return int64(math.Round(float64(lua.LVAsNumber(luastd.Pop(h.LState))) * 1000))
}
