package vm

import (
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// Host adapts a Thread to luastd.Host, for the library functions shared with client code.
type Host struct{ *Thread }

func hostOf(L *lua.LState) luastd.Host { return Host{ThreadOf(L)} }

// basics are the shared operators and basic functions; see luastd.Basics.
var basics = luastd.Basics(hostOf)

func (x *Thread) ToString(v lua.LValue) string { return luastd.ToString(Host{x}, x.L, v) }

// Notation says how numbers become strings. It is the cluster's rule and not a script's, or two scripts
// would spell one key differently.
func (l *Bounds) Notation() lualib.Notation {
	if l.Has(quirk.RoundedIntegers) {
		return lualib.FourteenDigits
	}
	return lualib.AllDigits
}

func (h Host) Quirks() luastd.Quirks {
	return luastd.Quirks{RoundedTimes: h.Bounds.Has(quirk.RoundedTimes), FindChargesRest: h.Bounds.Has(quirk.FindChargesRest)}
}

func (h Host) Notation() lualib.Notation        { return h.Bounds.Notation() }
func (h Host) Call(nargs, nresults int)         { h.Thread.Call(nargs, nresults) }
func (h Host) Place(level int) string           { return PlaceAt(h.Thread.Position(level)) }
func (h Host) Memory(n int) error               { return h.Thread.Memory(n) }
func (h Host) Must(err error)                   { h.Thread.Must(err) }
func (h Host) Raise(v lua.LValue)               { Throw(h.L, v) }
func (h Host) Throw(format string, args ...any) { Throwf(h.L, format, args...) }
func (h Host) Blame(operand int, format string, args ...any) {
	Blame(h.L, operand, format, args...)
}
func (h Host) BadArgument(n int, text string) { BadArgument(h.L, n, text) }
func (h Host) TypeName(v lua.LValue) string   { return TypeName(v) }
func (h Host) Iterator(f luastd.Function) lua.LValue {
	return Iterator(func(L *lua.LState) int { return f(hostOf(L), L) })
}

func (h Host) Metamethod(v lua.LValue, event string) lua.LValue { return h.Thread.Metamethod(v, event) }

// Show implements luastd.Host. It omits addresses, which differ between replicas.
func (h Host) Show(v lua.LValue) string {
	if b, ok := v.(lua.LBool); ok {
		return b.String()
	}
	return TypeName(v)
}

func (h Host) Index(t, k lua.LValue) lua.LValue {
	table, _ := state.TableOf(t)
	return h.Thread.index1(table, k)
}
