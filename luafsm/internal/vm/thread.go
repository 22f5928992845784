package vm

import (
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A Thread is one Lua state with its budget. It is installed as the Lua state's context.Context, so that Go
// functions can find it (see ThreadOf). gopher-lua's interpreter calls Done once per
// instruction, which is how its instructions are counted.
type Thread struct {
	interpreter
	L       *lua.LState
	Objects objectHost
	Store   *state.Store   // creates tables; tables of other stores are read-only
	View    *state.Version // nil for the current state
	Bounds  *Bounds
	Mode    Mode

	Names       map[string]bool           // all method names, to rule out ordinary fields quickly
	MethodNames map[*lua.LFunction]string // for tracebacks
	Broken      bool                      // the Lua state may differ from other replicas' and must be renewed

	reserve  int               // steps that a query may still be granted, in portions, by calling yield
	Yield    func() error      // see Querier.Yield
	credit   int               // bytes that a query may still borrow through lend
	Lend     func(n int) error // see Querier.Lend
	Remedy   string            // advice to add to an "instruction limit reached" error
	withheld int               // steps of the budget that lie outside the current portion

	stepsLeft   int                                // steps remaining; negative once the call is aborted
	bytesLeft   int                                // bytes remaining
	writtenMax  int                                // the limit of state.Store.TablesWritten
	given       struct{ stepsLeft, bytesLeft int } // the budget that remained when fold was last called
	Spent       *Charges                           // nil if usage is not recorded
	fatal       *Failure
	HoldsValues bool // see objectHost.HoldValues
	depth       int  // number of pcalls in progress

	Scripted bool // a script is reading; the machine's own reads may depend on its caches
	Blanked  bool // the script has got an empty string in place of a copy, and so must fail

	Trace    string
	body     func() // run by guardFunction
	Sample   KeySample
	Observer Observer // nil except for a trace or coverage

	traversals spareTraversals
}

// An objectHost answers the interpreter's questions about objects and scripts.
type objectHost interface {
	// MethodOf returns the method of the object whose state is t, or nil.
	MethodOf(t *state.Table, name string) lua.LValue
	// CheckField raises an error if a field of t would hide a method.
	CheckField(t *state.Table, name string)
	// CheckSurplus may raise an error for a chunk's call that has more arguments than callee takes.
	CheckSurplus(callee *lua.LFunction, self lua.LValue)
	// Require returns a module.
	Require(name lua.LValue) lua.LValue
	// TryCall runs the function of a pcall, perhaps in a savepoint.
	TryCall(nargs int) *Raised
	// HoldValues follows each charge for memory while holdsValues is set.
	HoldValues() error

	// The remaining methods serve only traces.
	ObjectWith(t *state.Table) string
	MethodCalled(a Activation, as string) string
	ScriptSource(script string) (source string, builtIn bool)
}

// Bounds are the limits that the interpreter reads.
type Bounds struct {
	Version     int // machine version in effect
	StringBytes int // length of one string
	CallBytes   int // bytes of strings and tables allocated by one call
	Nesting     int // depth of arguments, results and JSON
	WrittenMax  int // tables of the state that one call writes to
}

// Has reports whether the machine version in effect has a quirk.
func (l *Bounds) Has(q quirk.Quirk) bool { return l.Version < int(q) }

func ThreadOf(L *lua.LState) *Thread { return L.Context().(*Thread) }

// open gives x a new Lua state.
func (x *Thread) OpenState() {
	if err := luacode.Incompatible(); err != nil {
		panic(err)
	}
	calls, values := x.Bounds.goStack()
	L := lua.NewState(lua.Options{CallStackSize: calls, RegistrySize: values, SkipOpenLibs: true})
	L.G.MainThread, L.G.CurrentThread = L, L
	L.Panic = onPanic
	L.SetContext(x)
	x.L = L
	if x.Bounds.Has(quirk.GopherVM) {
		x.interpreter = &gopherVM{Thread: x}
	} else {
		x.interpreter = &interp{Thread: x, goCallsMax: calls, routines: map[*lua.FunctionProto]*routine{}}
	}
}

// SetOperators installs the metatables that implement the operators.
func (x *Thread) SetOperators() {
	for _, v := range []lua.LValue{lua.LNil, lua.LTrue, lua.LNumber(0), Standard["type"]} {
		x.L.SetMetatable(v, otherMeta)
	}
	x.L.SetMetatable(lua.LString(""), stringMeta)
	x.L.SetMetatable((*state.Table)(nil), tableMeta)
}

// ForgetRoutines drops the functions that the interpreter has decoded. It decodes them again
// when they are next called.
func (x *Thread) ForgetRoutines() {
	if m, ok := x.interpreter.(*interp); ok {
		clear(m.routines)
	}
}

// Observe sets the observer, which may be nil. No Lua function may be running.
func (x *Thread) Observe(o Observer) {
	x.Observer = o
	x.ForgetRoutines()
}

// RunningScript returns the script of the innermost Lua function. ok is false if there is none.
// It must not be called under quirk.GopherVM.
func (x *Thread) RunningScript() (script string, ok bool) {
	if f := x.interpreter.(*interp).innermost(); f != nil {
		return f.fn.Proto.SourceName, true
	}
	return "", false
}

func (x *Thread) IsGopher() bool {
	_, is := x.interpreter.(*gopherVM)
	return is
}

// These limits are fixed by the machine version.
const (
	CallDepthMax   = 1000       // nested calls of Lua and library functions
	RegistersMax   = 32 << 10   // values on the stack of one call
	headroomCalls  = 2          // further frames that only built-in functions may use; see interp.pushGo
	HeadroomValues = 2 * window // further values on gopher-lua's stack for those functions
	metaDepthMax   = 16         // length of an __index or __newindex chain
	NameBytesMax   = 64         // name of an object, method or script
)

// goStack returns the number of frames and values that built-in functions may use.
func (l *Bounds) goStack() (calls, values int) {
	if l.Has(quirk.NoHeadroom) {
		return CallDepthMax, RegistersMax
	}
	return CallDepthMax + headroomCalls, RegistersMax + HeadroomValues
}
