package signature

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// ParamsOf returns the signature of one of a description's methods, and the types that its parameters
// name. Unlike Read, it reads only the scripts that decide what those mean. The results may stay unresolved.
func ParamsOf(d *command.Description, object string, m command.Method) (Signature, Types) {
	written := Of(m)
	if !namesType(Type{Fields: written.Params}) {
		return written, nil
	}
	o, listed := d.Object(object)
	if listed && o.Prototype != "" {
		o, listed = d.Object(o.Prototype)
	}
	if own := withModules(d.Scripts, o.Script); listed && readProject(PlainScripts(own)).declaresAll() {
		s := Read(&command.Description{Scripts: own})
		return s.In(o.Script, m), s.Types
	}
	s := Read(d)
	return s.Of(object, m), s.Types
}

// withModules returns the named script and those that it requires, directly or not.
func withModules(scripts []command.Script, name string) []command.Script {
	find := func(name string) (command.Script, bool) { return command.FindScript(scripts, name) }
	s, ok := find(name)
	if !ok {
		return nil
	}
	return command.AppendModules([]command.Script{s}, s, requiredModules, find)
}

func requiredModules(s command.Script) []string {
	code, _ := split(s.Source)
	return (&script{code: code}).arguments("require")
}

// declaresAll reports whether p declares every name that its annotations use, so that no other script can affect them.
func (p *project) declaresAll() bool {
	for _, s := range p.scripts {
		for _, r := range s.runs {
			for _, a := range r.annotations {
				if slices.ContainsFunc(a.used, func(u use) bool { return p.declared[u.name] == nil }) {
					return false
				}
			}
		}
	}
	return true
}
