package model

import (
	"fmt"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// hasSchemas reports whether a machine version has the option "schema".
func hasSchemas(version int) bool { return version >= command.Suspend.Since() }

// enforcedClasses returns the class that each object must match, if any.
func enforcedClasses(m *luafsm.Machine) map[string]string {
	classes := map[string]string{}
	for _, name := range objects {
		for _, s := range must(command.DecodeSchemas(query(m, command.AppendListSchemas(nil, name)).Values)) {
			if !s.Suspended {
				classes[name] = s.Class
			}
		}
	}
	return classes
}

// checkSchemas checks that every available object has a mark that its class allows, after each entry.
func checkSchemas(r *run) error {
	m := newMachine()
	for _, e := range r.entries {
		apply(m, e.Entry, nil)
		for name, class := range enforcedClasses(m) {
			mark, _ := objectPath{name, []any{"mark"}}.valueAfter(r.steps[e.Index])
			_, isString := mark.(string)
			_, isBoolean := mark.(bool)
			if isBoolean || (isString && class == "Tight") {
				return fmt.Errorf("index %d: %s has the class %s, and the mark %#v", e.Index, name, class, mark)
			}
		}
	}
	return nil
}
