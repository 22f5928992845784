package signature

import "maps"

// uses collects the names that a linker resolves in a single scope.
type uses struct {
	seen      map[string]bool
	unchecked []string
}

// add records a name. It does nothing if u is nil.
func (u *uses) add(name string) {
	if u != nil && !u.seen[name] {
		u.seen[name] = true
		u.unchecked = append(u.unchecked, name)
	}
}

// checkUsed checks the declarations that the linker has used since the last call, if it collects them.
func (s *reader) checkUsed() {
	u := s.linker.uses
	if u == nil {
		return
	}
	for _, name := range u.unchecked {
		all := s.checker.declared[name]
		for _, d := range all {
			parameters := d.run.typeParameters()
			s.checker.read += 8 * (len(d.run.annotations) + len(d.members))
			s.checker.annotation(d.script, d.annotation, parameters)
			for _, member := range d.members {
				s.checker.annotation(d.script, member, parameters)
			}
		}
		s.checker.rivalClasses(all)
	}
	u.unchecked = nil
}

// A classIn is what one script says a class consists of.
type classIn struct {
	first *declaration
	parts map[string]bool // the texts of the fields and parents
}

// rivalClasses reports a class that two scripts define differently. LuaLS would merge the two, and so give
// a class the fields of an unrelated one in a module. The declarations are in the order of their scripts.
func (c *checker) rivalClasses(all []*declaration) {
	if len(all) < 2 {
		return
	}
	var classes []classIn
	for _, d := range all {
		if d.tag != "class" || d.partial || len(d.members)+len(d.parents) == 0 {
			continue
		}
		if len(classes) == 0 || classes[len(classes)-1].first.script != d.script {
			classes = append(classes, classIn{d, map[string]bool{}})
		}
		parts := classes[len(classes)-1].parts
		for _, member := range d.members {
			parts[member.text] = true
		}
		for _, parent := range d.parents {
			parts[parent.Escaped()] = true
		}
	}
	for _, class := range classes {
		d, other := class.first, classes[0].first
		if !maps.Equal(class.parts, classes[0].parts) {
			c.report(d.script, d.position, "@class: %s is defined differently at %s:%d; rename one, or write ---@class (partial) %[1]s to add fields to the other",
				d.name, other.script.name, other.line)
		}
	}
}
