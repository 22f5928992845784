package signature

import (
	"cmp"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// A Definition is a script's call of the Lua function "object".
type Definition struct {
	Object string
	Place
	Schema string // the class that its option names, or ""
}

// UncheckedClass begins the fault of a class that describes an object without a schema.
const UncheckedClass = "nothing checks the fields of "

// condition matches a remark that begins with a comparison with a literal.
var condition = lazyregexp.New(`^\(?\s*(?:[<>]=?|[~!=]=|≤|≥|≠)\s*[-\d"']`)

// IdleRules reports the annotations that look like rules for the state or for arguments, but that nothing enforces. It
// reads only those that a schema or a method uses, so the annotations of helpers and libraries may say anything.
func IdleRules(scripts []command.Script, functions []Method, definitions []Definition) []Fault {
	c := &checker{resolver: newResolver(readProject(PlainScripts(scripts)))}
	var ofState, ofArguments []reference
	for _, d := range definitions {
		if s := c.byName[d.Script]; s != nil && d.Schema != "" {
			ofState = append(ofState, reference{s, d.Schema})
		}
	}
	for _, f := range functions {
		if s := c.byName[f.Script]; s != nil && f.Line != 0 && isEnforced(f) {
			ofArguments = append(ofArguments, c.idleParams(s, f)...)
		}
	}
	for _, d := range c.reachable(slices.Concat(ofState, ofArguments)) {
		c.idleCondition(d.script, d.annotation)
		for _, member := range d.members {
			c.idleCondition(d.script, member)
		}
	}
	for _, d := range c.reachable(ofState) {
		c.idleVisibility(d)
	}
	for _, d := range definitions {
		if s := c.byName[d.Script]; s != nil && d.Schema == "" {
			c.idleClass(s, d)
		}
	}
	slices.SortFunc(c.faults, func(a, b Fault) int { return cmp.Or(cmp.Compare(a.Script, b.Script), a.Line-b.Line) })
	return slices.Compact(c.faults)
}

// A reference is the name of a type in a script.
type reference struct {
	script *script
	name   string
}

func referencesIn(s *script, a *annotation) (list []reference) {
	for _, u := range a.used {
		list = append(list, reference{s, u.name})
	}
	return list
}

// reachable returns the declarations that some names lead to.
func (c *checker) reachable(todo []reference) (found []*declaration) {
	seen := map[reference]bool{}
	for ; len(todo) > 0 && c.lookups <= lookupsMax; todo = todo[1:] {
		if seen[todo[0]] {
			continue
		}
		seen[todo[0]] = true
		for _, d := range c.declarations(c.scopeOf(todo[0].script), todo[0].name) {
			found = append(found, d)
			todo = append(todo, referencesIn(todo[0].script, d.annotation)...)
			for _, member := range d.members {
				todo = append(todo, referencesIn(todo[0].script, member)...)
			}
		}
	}
	return found
}

// idleParams checks the parameters of a method, and returns the names of their types.
func (c *checker) idleParams(s *script, f Method) (used []reference) {
	for _, r := range s.groups[f.Line] {
		for i := range r.annotations {
			if a := &r.annotations[i]; isParam(a.tag) && r.attached(a) {
				c.idleCondition(s, a)
				used = append(used, referencesIn(s, a)...)
			}
		}
	}
	return used
}

func (c *checker) idleCondition(s *script, a *annotation) {
	if condition.MatchString(a.aside) {
		c.report(s, a.position, "@%s: only the type is checked, not '%.40s'; test that in the method, and write # before the remark", a.tag, a.aside)
	}
}

func (c *checker) idleVisibility(d *declaration) {
	for _, a := range d.members {
		if a.visibility != "" && a.visibility != "public" {
			c.report(d.script, a.position, "@field: '%s' hides nothing from those who may read the object; remove the word, and keep secrets in an object of their own", a.visibility)
		}
	}
}

// idleClass reports the class that describes the state of an object without a schema. That is the last one above its
// definition, if it has the editors' parent or the name of the definition's variable.
func (c *checker) idleClass(s *script, object Definition) {
	for _, r := range s.groups[object.Line] {
		var class *annotation
		hasFields := false
		for i := range r.annotations {
			switch a := &r.annotations[i]; a.tag {
			case "class":
				class, hasFields = a, false
			case "field":
				hasFields = true
			}
		}
		if class == nil || !hasFields {
			continue
		}
		isNamesake := r.attached(class) && slices.Contains(words(s.codeAt(object.Line)), class.name)
		if isNamesake || slices.ContainsFunc(class.parents, isEditorParent) {
			c.report(s, class.position, UncheckedClass+`%s; give the object %s the option schema = "%[1]s"`, class.name, object.Object)
		}
	}
}
