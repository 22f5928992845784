package vm

import (
	"strings"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/internal/charge"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// dialect is the Lua dialect of replicated code. It uses the tables of package state, and
// compiles potentially slow operations to metered calls. It is set in init to avoid an
// initialisation cycle.
var dialect luacode.Dialect

func init() {
	dialect = luacode.Dialect{
		Table: GoFunction(makeTable), More: GoFunction(growTable),
		Concat: internalFunction(basics[".."]), Bound: GoFunction(basics["for"]),
		Rest: GoFunction(rest),
	}
	setIntrinsics()
}

// Dialect returns the dialect that the interpreter of l's machine version runs.
func (l *Bounds) Dialect() luacode.Dialect {
	d := dialect
	if l.Has(quirk.GopherVM) {
		gopherDialect(&d, l)
	}
	return d
}

// chargeClosure charges for creating a function with n upvalues. The argument open is the
// total number of open upvalues.
func (x *Thread) chargeClosure(n, open, extraSteps int) {
	const closureSteps = 2
	x.Must(x.Memory(charge.TableBytes + charge.SlotBytes*n))
	if open > OpenUpvaluesMax {
		x.Raise(ErrUpvalues)
	}
	x.Must(x.Steps(closureSteps + n + extraSteps))
}

// OpenUpvaluesMax limits the number of open upvalues, which are searched linearly.
const OpenUpvaluesMax = 200

// rest implements Dialect.Rest: it charges for its arguments and returns them.
func rest(L *lua.LState) int {
	x := ThreadOf(L)
	n := L.GetTop()
	x.Must(x.Steps(n))
	return n
}

// makeTable implements luacode.Dialect.Table: it builds a table from the layout string and
// the field values that it receives as Lua arguments.
func makeTable(L *lua.LState) int {
	x := ThreadOf(L)
	layout := string(L.Get(1).(lua.LString))
	fields := strings.Count(layout, string(luacode.Pair))
	t := x.NewTable(len(layout)-fields, fields)
	x.fillTable(t, 0, layout, 2)
	return luastd.Push(L, t)
}

// growTable implements luacode.Dialect.More: it adds further fields to the table of a long
// constructor.
func growTable(L *lua.LState) int {
	t, _ := state.TableOf(L.Get(1))
	ThreadOf(L).fillTable(t, int(L.Get(2).(lua.LNumber)), string(L.Get(3).(lua.LString)), 4)
	return 0
}

// fillTable sets t's fields from the values on the stack, starting at position arg.
func (x *Thread) fillTable(t *state.Table, items int, layout string, arg int) {
	L := x.L
	for i := range len(layout) {
		switch layout[i] {
		case luacode.Pair:
			x.Must(t.Set(L.Get(arg), L.Get(arg+1)))
			arg += 2
		case luacode.Item:
			items++
			x.Must(t.SetIndex(items, L.Get(arg)))
			arg++
		case luacode.Rest:
			for n := L.GetTop(); arg <= n; arg++ {
				items++
				x.Must(t.SetIndex(items, L.Get(arg)))
			}
		}
	}
	x.chargeFields(arg)
}

// chargeFields charges for a constructor that has set its fields from n values.
func (x *Thread) chargeFields(n int) {
	x.Must(x.Steps(n))
	x.Must(x.Settle())
}
