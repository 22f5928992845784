package signature

import (
	"github.com/syncsh/syncsh/internal/command"
)

// Strict reads the annotations of the strict objects in one script. It rejects any mistake
// that would silently leave an argument unchecked or a private method public. Its errors are
// of type *Fault.
type Strict struct {
	// Types holds the types that the contracts returned so far refer to.
	Types Types

	checker checker
	linker  *linker
}

// A Contract is what a strict object's method requires of its callers.
type Contract struct {
	Params  []Field // in order, annotated or not; "..." is Optional only if its values may be nil
	Private bool
}

// ReadStrict reads the annotations of a script and its modules, and checks their
// declarations.
func ReadStrict(scripts []command.Script) (*Strict, error) {
	r := newClosedResolver(readProject(scripts))
	s := &Strict{checker: checker{resolver: r, strict: true}, linker: newLinker(r)}
	s.Types = s.linker.types
	for _, script := range r.scripts {
		for _, run := range script.runs {
			s.checker.run(script, run, declares)
		}
	}
	return s, s.err()
}

func (s *Strict) err() error {
	if len(s.checker.faults) == 0 {
		return nil
	}
	return &s.checker.faults[0]
}

// Steps returns a measure of the work done since ReadStrict, in instructions.
func (s *Strict) Steps() int { return s.linker.work + (s.checker.read+s.linker.lookups)/8 }

// Contract reads the comments above a method of a strict object.
func (s *Strict) Contract(method Method) (Contract, error) {
	claims := s.checker.function(method)
	c := Contract{Private: claims.private, Params: make([]Field, len(method.Params))}
	script := s.checker.byName[method.Script]
	var bound bindings
	for i, a := range claims.params {
		if c.Params[i] = (Field{Name: method.Params[i], Optional: true}); a == nil || s.err() != nil {
			continue
		}
		in := s.linker.scopeOf(script)
		if bound == nil {
			bound = s.linker.constraints(in, claims.run)
		}
		c.Params[i] = a.fields[0]
		c.Params[i].Optional = a.nilable
		if c.Params[i].Type = s.linker.resolve(in, a.fields[0].Type, bound); s.linker.flaw != "" {
			s.checker.report(script, a.typeAt, "@%s: %s", a.tag, s.linker.flaw)
		}
	}
	return c, s.err()
}

// Names reports whether the code on a line gives a function a name. A function that is known
// by another name was passed around as a value.
func (s *Strict) Names(script string, line int, name string) bool {
	return s.checker.names(script, line, name)
}

// Strays returns an error if a @param or @private annotation seems to be meant for a method
// in the script or one of the modules, but applies to none. The methods of all objects must be given. The wrapped
// functions are those that methods received as values, and presumably call.
func (s *Strict) Strays(script string, modules []string, methods, wrapped []Method) error {
	c := &s.checker
	index := c.indexMethods(methods)
	c.strays(c.byName[script], index, false)
	for _, module := range modules {
		if in := c.byName[module]; in != nil {
			c.strays(in, index, true)
		}
	}
	claimed := map[place]bool{}
	for _, m := range methods {
		claimed[place{m.Script, m.Line}] = true
	}
	for _, f := range wrapped {
		if in := c.byName[f.Script]; in != nil && !claimed[place{f.Script, f.Line}] {
			claimed[place{f.Script, f.Line}] = true
			c.reportStrays(in, f.Line, func(string, bool) bool { return true })
		}
	}
	return s.err()
}
