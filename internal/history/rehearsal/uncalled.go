package rehearsal

import (
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lint"
)

// withDependents returns the names of the given scripts, and of the deployed scripts that
// require them, directly or indirectly.
func withDependents(deployed, given []command.Script) map[string]bool {
	modules := func(s command.Script) (names []string) {
		for _, r := range lint.Requires(s) {
			names = append(names, r.Module+".lua")
		}
		return names
	}
	var names []string
	for _, s := range given {
		names = append(names, s.Name)
	}
	return command.Requirers(deployed, modules, names...)
}

// listUntested sorts the methods that the named scripts define, but that the rehearsal has not seen
// at work, into Uncalled, Predating, Skipped, Failing and Unlogged.
// A call to an instance counts for its prototype.
func (r *Rehearsal) listUntested(scripts map[string]bool, compared map[string]*Method, skipped map[string]skipReason) {
	succeeded := map[string]bool{} // has an entry if the method was called
	for _, m := range compared {
		_, method, _ := strings.Cut(m.Name, ":")
		name := m.definition + ":" + method
		succeeded[name] = succeeded[name] || m.succeeded
	}
	for _, o := range r.Deployed.Objects {
		if o.Prototype != "" || !scripts[o.Script] {
			continue
		}
		for _, m := range o.Methods {
			name := o.Name + ":" + m.Name
			switch ok, called := succeeded[name]; {
			case ok:
			case called:
				r.Failing = append(r.Failing, name)
			case skipped[name] == predates:
				r.Predating = append(r.Predating, name)
			case skipped[name] == obstructed:
				r.Skipped = append(r.Skipped, name)
			case m.Kind == command.Replicated:
				r.Uncalled = append(r.Uncalled, name)
			default:
				r.Unlogged = append(r.Unlogged, name)
			}
		}
	}
}

// unreached returns the given scripts for which no compared call went to an object that the
// script defines, or that a script which requires it defines.
func unreached(d *command.Description, given []command.Script, compared map[string]*Method) (names []string) {
	called := map[string]bool{} // by script
	for _, m := range compared {
		if prototype, ok := d.Object(m.definition); ok {
			object, _, _ := strings.Cut(m.Name, ":")
			o, _ := d.Object(object)
			called[o.Script], called[prototype.Script] = true, true
		}
	}
	for _, s := range given {
		reached := false
		for name := range withDependents(d.Scripts, []command.Script{s}) {
			reached = reached || called[name]
		}
		if !reached {
			names = append(names, s.Name)
		}
	}
	return names
}
