package luafsm

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// This file finds the protected calls that replicated code can reach. Loaded code is frozen, so those are in the
// functions that its methods capture. Only dry runs ask, so none of this is part of the machine version.

// A pcallFinder searches one program.
type pcallFinder struct {
	prog    *program
	methods map[string][]*lua.LFunction // by script: those that may write
	// barren has the tables and functions that lead to no pcall, so that data which scripts share is read once.
	barren map[lua.LValue]bool
	naming map[*lua.FunctionProto]bool // caches namesPcall

	// These are for the present script.
	seen  map[lua.LValue]bool
	found reachedPcalls
}

// reachedPcalls are those of one script.
type reachedPcalls struct {
	files    map[string]bool // in which a function may call pcall or xpcall
	captured bool            // one of those is in a variable, which may have been assigned in another file
	stored   bool            // one of those is in a table, so any file may call it
}

func newPcallFinder(p *program) *pcallFinder {
	f := &pcallFinder{prog: p, methods: map[string][]*lua.LFunction{}, barren: map[lua.LValue]bool{}, naming: map[*lua.FunctionProto]bool{}}
	for _, d := range p.defs {
		for _, m := range d.servedMethods() {
			if m.kind != kindQuery {
				f.methods[d.script] = append(f.methods[d.script], m.fn)
			}
		}
	}
	return f
}

// find returns what a script reaches.
func (f *pcallFinder) find(script string) reachedPcalls {
	f.seen = map[lua.LValue]bool{}
	f.found = reachedPcalls{files: map[string]bool{}}
	for _, fn := range f.methods[script] {
		f.visit(fn)
	}
	if f.found.stored {
		maps.Copy(f.found.files, f.prog.filesOf(script))
	}
	return f.found
}

// visit reports whether a value may lead to a pcall. It can't rule that out within a cycle.
func (f *pcallFinder) visit(v lua.LValue) (leads bool) {
	fn, isFunction := v.(*lua.LFunction)
	t, isTable := state.TableOf(v)
	switch {
	case isPcall(v):
		f.found.stored = true
		return true
	case !isTable && (!isFunction || fn.IsG), f.barren[v]:
		return false
	case f.seen[v]:
		return true
	}
	f.seen[v] = true
	if isTable {
		leads = f.visitTable(t)
	} else {
		leads = f.visitFunction(fn)
	}
	if !leads {
		delete(f.seen, v)
		f.barren[v] = true
	}
	return leads
}

func (f *pcallFinder) visitTable(t *state.Table) (leads bool) {
	if meta := t.Metatable(); meta != nil {
		leads = f.visit(meta)
	}
	t.Each(nil, func(k, v lua.LValue) bool {
		leads = f.visit(k) || leads
		leads = f.visit(v) || leads
		return true
	})
	return leads
}

func (f *pcallFinder) visitFunction(fn *lua.LFunction) (leads bool) {
	calls := f.namesPcall(fn.Proto)
	for _, upvalue := range fn.Upvalues {
		if v := upvalue.Value(); isPcall(v) {
			calls = true
			f.found.captured = true
		} else {
			leads = f.visit(v) || leads
		}
	}
	if calls {
		f.found.files[fn.Proto.SourceName] = true
	}
	return calls || leads
}

// namesPcall reports whether a function, or one within it, has pcall or xpcall as a global or as a field's name.
func (f *pcallFinder) namesPcall(proto *lua.FunctionProto) bool {
	names, known := f.naming[proto]
	if !known {
		names = slices.ContainsFunc(proto.FunctionPrototypes, f.namesPcall) || slices.ContainsFunc(proto.Constants, func(v lua.LValue) bool {
			return isPcall(v) || v == lua.LString("pcall") || v == lua.LString("xpcall")
		})
		f.naming[proto] = names
	}
	return names
}

func isPcall(v lua.LValue) bool {
	fn, ok := v.(*lua.LFunction)
	return ok && fn.IsG && (fn == sharedFunctions["pcall"] || fn == sharedFunctions["xpcall"])
}

// checkModuleRules returns an error if a script's pcall would change once modules have no rules of their own.
// Built-in objects are right either way.
func (p *program) checkModuleRules() error {
	finder := newPcallFinder(p)
	reached := map[string]map[string]bool{} // by script
	mixed := map[string]bool{}              // the files whose pcall would change
	for script := range p.users.scripts {
		if p.isBuiltIn(script) {
			continue
		}
		reached[script] = finder.find(script).files
		for file := range reached[script] {
			if p.savepointsIn(script, file) != p.savepointsIn(script, script) {
				mixed[file] = true
			}
		}
	}
	if len(mixed) == 0 {
		return nil
	}
	return fmt.Errorf("pcall in %s would change, because it has other rules than a script that uses it; deploy these together, even unchanged: %s",
		strings.Join(slices.Sorted(maps.Keys(mixed)), ", "), strings.Join(p.toRenewTogether(reached, mixed), " "))
}

// toRenewTogether returns the sorted names of a deploy after which no file is mixed. A deploy renews the modules of its
// scripts, so it needs the scripts that reach a pcall in those too.
func (p *program) toRenewTogether(reached map[string]map[string]bool, mixed map[string]bool) []string {
	named := map[string]bool{}
	carried := map[string]bool{} // the named scripts and their modules
	for count := -1; count != len(named); {
		count = len(named)
		for script, files := range reached {
			for file := range files {
				changes := mixed[file] || (carried[file] && !p.savepointsIn(script, file))
				if changes && !named[script] && (!p.savepointsIn(script, script) || !p.savepointsIn(script, file)) {
					named[script] = true
					p.modules.addRequired(carried, script)
				}
			}
		}
	}
	for _, script := range slices.Collect(maps.Keys(named)) {
		for file := range reached[script] {
			if !carried[file] { // it has added its function without being required
				named[file] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(named))
}
