package lint

import (
	"slices"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// objectsAtLoad reports the objects that scripts use while they load, when every object is nil.
// These are only warnings, because a script works as long as it doesn't depend on the value.
func objectsAtLoad(scripts []command.Script, isObject func(name string) bool, cache scriptCache) (out []luafsm.Finding) {
	var all []*checker
	defined := map[string]bool{}
	for _, s := range scripts {
		if c := cache.walked(s); c != nil {
			all = append(all, c)
			for name := range c.objects {
				defined[name] = true
			}
		}
	}
	for _, c := range all {
		loading := c.calledAtLoad()
		for _, r := range c.reaching {
			if r.member == "" && loading[r.fn] && !luafsm.IsGlobal(r.object) && (defined[r.object] || isObject(r.object)) {
				out = append(out, r.finding(c.src, r.object+" is nil here: objects are not available while the script is loaded; use it in a method"))
			}
		}
	}
	return limited(out, findingsMax)
}

// Unresolved reports the methods and names that don't exist once the scripts are loaded, and the
// mistakes in the methods that modules have added by then.
func Unresolved(scripts []command.Script, loaded luafsm.Outline) []luafsm.Finding {
	cache := scriptCache{}
	all, _ := definitions(scripts, cache)
	return append(unresolved(scripts, all, loaded, cache), addedMethods(scripts, loaded, cache)...)
}

func unresolved(scripts []command.Script, all []defined, loaded luafsm.Outline, cache scriptCache) []luafsm.Finding {
	return slices.Concat(
		undefinedMethods(all, loaded),
		unknownToClients(scripts, loaded, cache),
		replacedSpecials(scripts, all, loaded),
		nilOptions(scripts, loaded, cache),
	)
}

// nilOptions reports each option of an object that is taken from a variable or a field which turns
// out to be nil, as in {strict = config.stict}.
func nilOptions(scripts []command.Script, loaded luafsm.Outline, cache scriptCache) (out []luafsm.Finding) {
	for _, s := range scripts {
		c := cache.walked(s)
		if c == nil || !slices.Contains(loaded.Scripts(), s) {
			continue
		}
		for _, name := range loaded.Defined(s.Name) {
			o := c.objects[name]
			for _, option := range []string{"stepwise", "strict", "version"} {
				if o != nil && rootName(o.options[option]) != "" && loaded.LacksOption(name, option) {
					line := o.options[option].Line()
					text := "object " + name + ": the value of " + option + " is nil, so the option is not set"
					out = append(out, luafsm.Finding{File: s.Name, Line: line, Col: c.src.Column(option, line, 0), Text: text})
				}
			}
		}
	}
	return limited(out, findingsMax)
}

// undefinedMethods reports the methods that the scripts define inside a function, and that don't exist
// once they are loaded. The usual cause is a misplaced "end". A definition that the top level
// skips is taken to be deliberate.
func undefinedMethods(all []defined, loaded luafsm.Outline) (out []luafsm.Finding) {
	for _, d := range all {
		if d.nested && d.object != nil && d.kind != 0 && loaded.Lacks(d.object.name, d.name) {
			out = append(out, d.neverDefined())
		}
	}
	return limited(out, findingsMax)
}

func (d defined) neverDefined() luafsm.Finding {
	return d.finding("%s:%s is never defined: it is inside a function that does not run while the script is loaded; check for a misplaced 'end' above it", d.object.name, d.name)
}

// calledAtLoad returns the chunk and the functions that it evidently calls. It leaves out those
// that methods use too, since they may take other branches then. The walk must be complete.
func (c *checker) calledAtLoad() map[*checkedFunc]bool {
	called, used := map[*checkedFunc]bool{}, c.methodUse()
	for todo := []*checkedFunc{c.fn}; len(todo) > 0; todo = todo[1:] {
		if f := todo[0]; !called[f] && used[f] == nil {
			called[f], todo = true, append(todo, f.invokes...)
		}
	}
	return called
}

// noteInvoked records that the current function calls f, which the walk must have passed.
func (c *checker) noteInvoked(f ast.Expr) {
	if body := c.bodies[f]; body != nil {
		c.fn.invokes = append(c.fn.invokes, body)
	}
}
