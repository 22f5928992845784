package past

import (
	"cmp"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
)

// withDependents returns the names of the given scripts, and of the deployed scripts that
// require them, directly or indirectly.
func withDependents(deployed, given []command.Script) map[string]bool {
	requiredBy := map[string][]string{}
	for _, s := range deployed {
		for _, r := range lint.Requires(s) {
			requiredBy[r.Module+".lua"] = append(requiredBy[r.Module+".lua"], s.Name)
		}
	}
	names := map[string]bool{}
	var add func(name string)
	add = func(name string) {
		if !names[name] {
			names[name] = true
			for _, dependent := range requiredBy[name] {
				add(dependent)
			}
		}
	}
	for _, s := range given {
		add(s.Name)
	}
	return names
}

// uncalled returns the replicated methods in d that the named scripts define, except those of
// which a call was compared, on the object or on one of its instances.
func uncalled(d *command.Description, scripts map[string]bool, compared map[string]*Method) (names []string) {
	called := map[string]bool{}
	for _, o := range d.Objects {
		for _, m := range o.Methods {
			if compared[o.Name+":"+m.Name] != nil {
				called[cmp.Or(o.Prototype, o.Name)+":"+m.Name] = true
			}
		}
	}
	for _, o := range d.Objects {
		if o.Prototype != "" || !scripts[o.Script] {
			continue
		}
		for _, m := range o.Methods {
			if name := o.Name + ":" + m.Name; m.Kind == command.Replicated && !called[name] {
				names = append(names, name)
			}
		}
	}
	return names
}

// unreached returns the given scripts for which no compared call went to an object that the
// script defines, or that a script which requires it defines.
func unreached(d *command.Description, given []command.Script, compared map[string]*Method) (names []string) {
	called := map[string]bool{} // by script
	for name := range compared {
		object, _, isCall := strings.Cut(name, ":")
		if o, ok := d.Object(object); ok && isCall {
			prototype, _ := d.Object(o.Prototype)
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
