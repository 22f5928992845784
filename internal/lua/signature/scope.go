package signature

import (
	"maps"
	"slices"
	"strings"
)

// A scope is a script and its modules. As in LuaLS, a class that they declare twice has the
// fields of both declarations.
type scope struct {
	script *script
	has    []bool // by script index
}

// A resolver finds the declarations that a name refers to. A script's own scope comes first.
// Any other name is looked up in the remaining scripts, and must have one meaning there.
type resolver struct {
	*project
	scopes   []*scope    // by script index; made on demand
	requires [][]*script // by script index
	shared   map[string]*scope
	equal    map[meaning]bool // see sameMeaning
	lookups  int              // declarations and names examined
}

// lookupsMax bounds the time that a resolver takes to compare scopes. Beyond it, names that
// several scopes declare count as different.
const lookupsMax = 5_000_000

func newResolver(p *project) *resolver {
	r := &resolver{project: p, scopes: make([]*scope, len(p.scripts)), requires: make([][]*script, len(p.scripts)), shared: map[string]*scope{}}
	for i, s := range p.scripts {
		for _, module := range slices.Compact(slices.Sorted(slices.Values(s.arguments("require")))) {
			if m := p.byName[module+".lua"]; m != nil {
				r.requires[i] = append(r.requires[i], m)
			}
		}
	}
	return r
}

// newClosedResolver returns a resolver for a project that is a single scope.
func newClosedResolver(p *project) *resolver {
	all := &scope{has: slices.Repeat([]bool{true}, len(p.scripts))}
	return &resolver{project: p, scopes: slices.Repeat([]*scope{all}, len(p.scripts))}
}

func (r *resolver) scopeOf(s *script) *scope {
	if r.scopes[s.index] == nil {
		in := &scope{script: s, has: make([]bool, len(r.scripts))}
		for todo := []*script{s}; len(todo) > 0; todo = todo[1:] {
			if i := todo[0].index; !in.has[i] {
				in.has[i], todo = true, append(todo, r.requires[i]...)
			}
		}
		r.scopes[s.index] = in
	}
	return r.scopes[s.index]
}

// declarations returns the declarations of a name in a scope.
func (r *resolver) declarations(in *scope, name string) (list []*declaration) {
	r.lookups += 1 + len(r.declared[name])
	for _, d := range r.declared[name] {
		if in.has[d.script.index] {
			list = append(list, d)
		}
	}
	return list
}

// home returns the scope that gives a name its meaning, or nil if there is no single one.
func (r *resolver) home(in *scope, name string) *scope {
	all := r.declared[name]
	for _, d := range all {
		r.lookups++
		if in.has[d.script.index] {
			return in
		}
	}
	if home, known := r.shared[name]; known || len(all) == 0 {
		return home
	}
	first := r.scopeOf(all[0].script)
	r.shared[name] = first // before comparing, which may come back to this name
	if slices.ContainsFunc(all, func(d *declaration) bool { return !r.same(first, r.scopeOf(d.script), name, map[meaning]bool{}) }) {
		r.shared[name] = nil
	}
	return r.shared[name]
}

// A meaning is a name in two scopes.
type meaning struct {
	a, b *scope
	name string
}

// equalMax bounds the memory of resolver.equal.
const equalMax = 1 << 16

// sameMeaning reports whether a name means the same in two scopes. It remembers the names that it has found
// to, since each use of a module's class would otherwise compare all that the class reaches.
func (r *resolver) sameMeaning(a, b *scope, name string) bool {
	if a == b || r.equal[meaning{a, b, name}] {
		return true
	}
	assumed := map[meaning]bool{}
	if !r.same(a, b, name, assumed) {
		return false
	}
	if r.equal == nil || len(r.equal) > equalMax {
		r.equal = map[meaning]bool{}
	}
	maps.Copy(r.equal, assumed)
	return true
}

// same reports whether a name means the same in two scopes. It skips the comparisons in
// assumed, which are finished or in progress, since types may be recursive.
func (r *resolver) same(a, b *scope, name string, assumed map[meaning]bool) bool {
	if a == b || r.lookups > lookupsMax {
		return a == b
	}
	a, b = r.home(a, name), r.home(b, name)
	switch {
	case a == b, assumed[meaning{a, b, name}], r.equal[meaning{a, b, name}]:
		return true
	case a == nil, b == nil:
		return false
	}
	assumed[meaning{a, b, name}] = true
	return slices.EqualFunc(r.lines(a, name), r.lines(b, name), func(x, y *annotation) bool {
		r.lookups += len(x.used) + len(x.text)/64
		return x.text == y.text && x.enumText() == y.enumText() && !slices.ContainsFunc(x.used, func(u use) bool { return !r.same(a, b, u.name, assumed) })
	})
}

// lines returns all annotations that make up a name's declarations in a scope.
func (r *resolver) lines(in *scope, name string) (list []*annotation) {
	for _, d := range r.declarations(in, name) {
		list = append(append(list, d.annotation), d.members...)
	}
	r.lookups += len(list)
	return list
}

// declarers returns the first scripts that declare a name, for a message.
func (r *resolver) declarers(name string) string {
	var names []string
	for _, d := range r.declared[name][:min(len(r.declared[name]), 5)] {
		names = append(names, d.script.name)
	}
	return strings.Join(slices.Compact(names), ", ")
}
