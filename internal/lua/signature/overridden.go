package signature

import "slices"

// overrides warns of the parts of well-formed types that another part overrides, so that a
// strict object does not enforce them. Its linker and its comparison serve all scripts, which
// bounds the work.
type overrides struct {
	*checker
	linker     *linker
	comparison comparison
}

func newOverrides(c *checker) *overrides {
	l := newLinker(c.resolver)
	return &overrides{checker: c, linker: l, comparison: comparison{was: l.types, is: l.types}}
}

func (o *overrides) exhausted() bool {
	return !o.linker.spend(1) || o.comparison.steps > comparisonStepsMax
}

// A site is an annotation, with the values of the type parameters around it.
type site struct {
	script *script
	*annotation
	bound bindings
}

func (o *overrides) resolve(at site, t Type) Type {
	return o.linker.resolve(o.scopeOf(at.script), t, at.bound)
}

func (o *overrides) run(s *script, r *run) {
	bound := bindings{}
	var generic []string // the names that @generic has declared
	for i := range r.annotations {
		a := &r.annotations[i]
		if a.fault != nil || a.tag == "return" {
			continue
		}
		at := site{s, a, bound}
		var own []string
		for _, f := range a.generics {
			if slices.Contains(own, f.Name) || a.tag == "generic" && slices.Contains(generic, f.Name) {
				o.report(s, a.position, "@%s: type parameter '%s' is declared twice; only the last counts", a.tag, f.Name)
			}
			if o.exhausted() {
				return
			}
			own, bound[f.Name] = append(own, f.Name), o.linker.argument(o.scopeOf(s), f.Type, bound)
		}
		if a.tag == "generic" {
			generic = append(generic, own...)
		}
		if a.tag == "class" {
			o.class(at)
		}
		o.parts(at, Type{Kind: Tuple, Of: slices.Concat(a.others, a.parents, []Type{a.typ}), Fields: slices.Concat(a.fields, a.generics)})
	}
}

// class checks the key types of a class declaration, which follow those of its earlier ones.
func (o *overrides) class(at site) {
	var pairs []Type
	for _, d := range o.declarations(o.scopeOf(at.script), at.name) {
		for _, member := range d.members {
			if pairs = append(pairs, member.others...); d.annotation == at.annotation && len(member.others) > 0 && member.fault == nil {
				o.lastKey(site{at.script, member, at.bound}, pairs)
			}
		}
	}
}

// parts checks a type as it is written, and the types in it.
func (o *overrides) parts(at site, t Type) {
	switch t = exact(t); {
	case t.Kind == Named && len(t.Of) > 0:
		o.arguments(at, t)
	case t.Kind == Record:
		for n := 2; n <= len(t.Of); n += 2 {
			o.lastKey(at, t.Of[:n])
		}
	}
	for _, part := range t.Of {
		o.parts(at, part)
	}
	for _, f := range t.Fields {
		o.parts(at, f.Type)
	}
}

// lastKey reports the last of a table's pairs of key and value types if an earlier pair takes
// all its keys.
func (o *overrides) lastKey(at site, pairs []Type) {
	last := len(pairs) - 2
	for i := 0; i < last && !o.exhausted(); i += 2 {
		if !o.comparison.fits(o.resolve(at, pairs[last]), o.resolve(at, pairs[i])) {
			continue
		}
		if pairs[i+1].String() != pairs[last+1].String() && !o.exhausted() {
			o.report(at.script, at.position, "@%s: the type of [%s] is not enforced, because the earlier [%s] applies to all its keys", at.tag, pairs[last], pairs[i])
		}
		return
	}
}

// arguments reports a type argument that its parameter's constraint does not allow.
func (o *overrides) arguments(at site, t Type) {
	if o.exhausted() {
		return
	}
	home, arguments := o.linker.lookUp(o.scopeOf(at.script), t, at.bound)
	if home == nil {
		return
	}
	o.comparison.extends = true
	defer func() { o.comparison.extends = false }()
	for _, d := range o.declarations(home, t.Text) {
		bound := o.linker.bind(home, d, arguments)
		for i, f := range d.generics[:min(len(d.generics), len(arguments))] {
			if constraint := o.linker.resolve(home, f.Type, bound); !o.comparison.fits(arguments[i].Type, constraint) && !o.exhausted() {
				o.report(at.script, at.position, "@%s: %s does not meet the constraint %s: %s of %s, and replaces it", at.tag, t.Of[i], f.Name, f.Type, t.Text)
			}
		}
	}
}
