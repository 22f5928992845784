package luafsm

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm/state"
)

// An Outline describes what deployed scripts offer each other. It reads nothing that the machine
// changes, so one other goroutine may use it.
type Outline struct {
	code       *code
	prog       *program
	roots      *roots
	signatures *signature.Lazy
}

func newOutline(c *code, p *program, r *roots) Outline {
	return Outline{c, p, r, &signature.Lazy{Scripts: c.scripts}}
}

func (m *Machine) outline() Outline { return newOutline(m.code, m.prog, m.roots) }

// Scripts returns the scripts, which the caller must not modify.
func (o Outline) Scripts() []command.Script { return o.code.scripts }

// Modules returns the names of the modules that a script required directly while it was loaded.
// The caller must not modify them.
func (o Outline) Modules(script string) []string { return o.prog.modules.required[script] }

// requirers returns the given scripts, and those that required one while they were loaded.
func (o Outline) requirers(scripts ...string) map[string]bool {
	return command.Requirers(o.Scripts(), func(s command.Script) []string { return o.Modules(s.Name) }, scripts...)
}

// Prototype returns the name of the definition that supplies an object's methods, or "" if there
// is none.
func (o Outline) Prototype(object string) string {
	if found := o.roots.named(object); found != nil && o.prog.class(found) != nil {
		return o.prog.class(found).name
	}
	return ""
}

// Created reports whether an object exists although no script declares it.
func (o Outline) Created(object string) bool {
	return o.roots.named(object) != nil && o.prog.defs[object] == nil
}

// Methods returns an object's methods and the script that defines them. The map is nil if
// there is no such object, and empty if no script defines it any more.
func (o Outline) Methods(object string) (methods map[string]command.MethodKind, script string) {
	found := o.roots.named(object)
	if found == nil {
		return nil, ""
	}
	methods = map[string]command.MethodKind{}
	if d := o.prog.class(found); d != nil {
		for name, mt := range d.methods {
			methods[name] = mt.kind
		}
		script = d.script
	}
	return methods, script
}

// Export returns the type of the value at a path in a module's table. The known result is false
// if an __index function may supply the value, or if the path leads through a string or false.
func (o Outline) Export(script string, path []string) (kind lua.LValueType, known bool) {
	v := o.export(script, path)
	if v == nil {
		return lua.LTNil, false
	}
	if _, isTable := state.TableOf(v); isTable {
		return lua.LTTable, true
	}
	return v.Type(), true
}

// Disabled returns why every call of the function at a path in a module's table fails, or "".
func (o Outline) Disabled(script string, path []string) string {
	f, _ := o.export(script, path).(*lua.LFunction)
	return o.prog.disabled[f]
}

// export returns the value at a path in a module's table, or Go's nil if it is unknown.
func (o Outline) export(script string, path []string) lua.LValue {
	v := o.prog.modules.results[script]
	for _, field := range path {
		t, isTable := state.TableOf(v)
		switch {
		case isTable:
			v = inherited(t, field)
		case v == nil || v == lua.LFalse || v.Type() == lua.LTString: // false often stands for an optional table
			return nil
		default:
			return lua.LNil
		}
	}
	return v
}

// inherited returns a field of t or of the tables that it inherits from. It returns Go's nil if
// that would take running code.
func inherited(t *state.Table, field string) lua.LValue {
	const depthMax = 100 // __index may form a cycle
	for range depthMax {
		v := t.GetString(nil, field)
		if v != lua.LNil || t.Metatable() == nil {
			return v
		}
		index := t.Metatable().GetString(nil, "__index")
		if index == lua.LNil {
			return lua.LNil
		}
		var isTable bool
		if t, isTable = state.TableOf(index); !isTable {
			return nil
		}
	}
	return nil
}

// Private reports whether an object has a private method of the given name.
func (o Outline) Private(object, method string) bool {
	m := o.method(object, method)
	return m != nil && m.private()
}

// Required returns the number of arguments that a method's annotations require.
func (o Outline) Required(object, method string) int {
	m := o.method(object, method)
	if m == nil {
		return 0
	}
	return o.required(m)
}

func (o Outline) required(m *method) int {
	if m.contract != nil {
		return m.contract.types.Required(m.contract.Params)
	}
	s, types := o.signature(m)
	return types.Required(s.Params)
}

// signature returns what a method's annotations declare, and the types that they name.
func (o Outline) signature(m *method) (signature.Signature, signature.Types) {
	return o.signatures.Of(m.script, command.Method{Params: m.passed(), Doc: m.doc, Line: m.line})
}

// Params returns the names of a method's parameters, which the caller must not modify. The last
// may be "...".
func (o Outline) Params(object, method string) []string {
	if m := o.method(object, method); m != nil {
		return m.passed()
	}
	return nil
}

// Strict reports whether a method checks the arguments of clients' calls.
func (o Outline) Strict(object, method string) bool {
	m := o.method(object, method)
	return m != nil && m.contract != nil
}

func (o Outline) method(object, name string) *method {
	if found := o.roots.named(object); found != nil && o.prog.class(found) != nil {
		return o.prog.class(found).methods[name]
	}
	return nil
}
