package luafsm

import (
	"fmt"
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/internal/vm"
	"github.com/syncsh/syncsh/luafsm/state"
)

// A freezer makes everything that methods share between calls immutable. It freezes the
// tables that they can reach, and rejects stateful iterators and functions that assign to
// upvalues. A library may have such a function that nobody calls, so a module's is only disabled.
type freezer struct {
	p    *program
	at   *lua.FunctionProto // the function whose upvalues are being examined
	seen map[*lua.LFunction]bool
	done map[*state.Table]bool
	sets map[*lua.FunctionProto]map[int]bool // cache for assigned
	err  error

	libraries map[string]bool         // the modules that define no object; empty under quirk.ModuleVariablesRefused
	assigning []*lua.LFunction        // their functions that assign to upvalues
	held      map[*lua.LFunction]bool // the upvalues of the functions of all other files
}

func newFreezer(p *program) *freezer {
	z := &freezer{
		p: p, seen: map[*lua.LFunction]bool{}, done: map[*state.Table]bool{}, sets: map[*lua.FunctionProto]map[int]bool{},
		libraries: map[string]bool{}, held: map[*lua.LFunction]bool{},
	}
	if p.code.latestRules(p.x.limits.Version).Has(quirk.ModuleVariablesRefused) {
		return z
	}
	for _, modules := range p.modules.required {
		for _, module := range modules {
			z.libraries[module] = true
		}
	}
	for _, d := range p.defs {
		delete(z.libraries, d.script)
	}
	return z
}

// finish disables the libraries' functions that assign to upvalues. It refuses one that is a method, or that a script
// keeps in a variable, since that script means to call it.
func (z *freezer) finish() error {
	if z.err != nil {
		return z.err
	}
	for _, f := range z.assigning {
		if z.held[f] || z.p.isMethod(f) {
			return z.refusal(f.Proto)
		}
		reason := fmt.Sprintf("the function at %s:%d %s", f.Proto.SourceName, f.Proto.LineDefined, z.assignment(f.Proto))
		*f = *vm.GoFunction(func(L *lua.LState) int {
			vm.Throwf(L, "%s", reason)
			return 0
		})
		if z.p.disabled == nil {
			z.p.disabled = map[*lua.LFunction]string{}
		}
		z.p.disabled[f] = reason
	}
	return nil
}

func (z *freezer) refusal(p *lua.FunctionProto) error {
	return vm.Fail(command.CodeBadArgument, fmt.Sprintf("%s:%d:1: the function %s", p.SourceName, p.LineDefined, z.assignment(p)))
}

// assignment describes what a function does wrong. It names the upvalue with the lowest index: the text is a
// replicated result, so it must not depend on map order.
func (z *freezer) assignment(p *lua.FunctionProto) string {
	name := "?"
	if i := slices.Min(slices.Collect(maps.Keys(z.assigned(p)))); i < len(p.DbgUpvalues) {
		name = p.DbgUpvalues[i]
	}
	return "changes " + name + ", a variable that would live on between calls; keep data in self"
}

func (z *freezer) function(f *lua.LFunction) {
	if f.IsG {
		if vm.IsIterator(f) && z.err == nil {
			z.err = vm.Fail(command.CodeBadArgument, fmt.Sprintf("%s:%d:1: the function uses an iterator that gmatch made when the script was loaded, and that would go on from call to call; call gmatch in the method",
				z.at.SourceName, z.at.LineDefined))
		}
		return
	}
	if z.seen[f] {
		return
	}
	z.seen[f] = true
	outer := z.at
	z.at = f.Proto
	defer func() { z.at = outer }()
	inLibrary := z.libraries[f.Proto.SourceName]
	switch {
	case len(z.assigned(f.Proto)) == 0:
	case inLibrary:
		z.assigning = append(z.assigning, f)
	case z.err == nil:
		z.err = z.refusal(f.Proto)
	}
	for i := range f.Upvalues {
		_, v := z.p.x.L.GetUpvalue(f, i+1)
		if held, ok := v.(*lua.LFunction); ok && !inLibrary && len(z.libraries) > 0 {
			z.held[held] = true
		}
		z.value(v)
	}
}

func (z *freezer) value(v lua.LValue) {
	if f, ok := v.(*lua.LFunction); ok {
		z.function(f)
		return
	}
	t, ok := state.TableOf(v)
	if !ok || z.done[t] {
		return
	}
	z.done[t] = true
	t.Freeze()
	if m := t.Metatable(); m != nil {
		z.value(m)
	}
	t.Each(nil, func(k, v lua.LValue) bool {
		z.value(k)
		z.value(v)
		return true
	})
}

// assigned returns the indexes of the upvalues that are assigned in p or in a function
// nested in p. Each prototype is scanned once, however many closures share it.
func (z *freezer) assigned(p *lua.FunctionProto) map[int]bool {
	if out, ok := z.sets[p]; ok {
		return out
	}
	out := map[int]bool{}
	z.sets[p] = out
	for pc := 0; pc < len(p.Code); pc++ {
		inst := luacode.Instruction(p.Code[pc])
		switch inst.Op() {
		case lua.OP_SETUPVAL:
			out[inst.B()] = true
		case lua.OP_CLOSURE:
			child := p.FunctionPrototypes[inst.Bx()]
			inner := z.assigned(child)
			for i := range len(child.DbgUpvalues) { // one pseudo-instruction per captured variable
				pc++
				inst := luacode.Instruction(p.Code[pc])
				if inst.Op() == lua.OP_GETUPVAL && inner[i] {
					out[inst.B()] = true
				}
			}
		}
	}
	return out
}
