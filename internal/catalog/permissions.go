package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
)

// IdlePermissions returns a warning for each name in rights that allows nothing among the
// described objects, and one if rights only allow acting for others.
func IdlePermissions(d *command.Description, rights access.Rights) (warnings []string) {
	for _, g := range rights {
		warnings = append(warnings, idleObjects(d, g)...)
	}
	return append(warnings, idleActing(rights)...)
}

// idleObjects returns a warning for each name in g that allows nothing among the described objects.
func idleObjects(d *command.Description, g access.Grant) (warnings []string) {
	for _, pattern := range g.Objects {
		if why := whyIdle(d, g.Right, pattern); why != "" {
			warnings = append(warnings, fmt.Sprintf("%s:%s allows nothing at present: %s", g.Right, pattern, why))
		}
	}
	return warnings
}

// idleActing returns a warning if rights have no other permission than to act for others.
func idleActing(rights access.Rights) (warnings []string) {
	if len(rights) > 0 && !slices.ContainsFunc(rights, func(g access.Grant) bool { return len(g.Names) == 0 }) {
		warnings = append(warnings, "as: allows nothing by itself; the user also needs a permission such as call:OBJECTS")
	}
	return warnings
}

// whyIdle explains why a permission for OBJECT or OBJECT.METHOD allows nothing, or returns "".
// It accepts any wildcard for objects, since that is meant for instances created later.
func whyIdle(d *command.Description, right access.Right, pattern string) string {
	name, method, ofPrototype, ofMethod := access.ObjectOf(pattern)
	if strings.HasSuffix(name, "*") {
		return ""
	}
	object, exists := d.Object(name)
	if !exists {
		var objects []string
		for _, o := range d.Objects {
			objects = append(objects, o.Name)
		}
		return fmt.Sprintf("there is no object '%s'%s", name, Suggest(name, objects))
	}
	if ofPrototype && object.Prototype != "" {
		return fmt.Sprintf("%s is an instance; its prototype is @%s", name, object.Prototype)
	}
	if !ofMethod {
		return ""
	}
	var methods []string
	var kinds []command.MethodKind // of the methods that match
	for _, m := range object.Methods {
		methods = append(methods, m.Name)
		if access.Matches(method, m.Name) {
			kinds = append(kinds, m.Kind)
		}
	}
	switch {
	case len(kinds) == 0:
		return fmt.Sprintf("%s has no method '%s'%s", name, method, Suggest(method, methods))
	case slices.Contains(kinds, command.QueryOnly):
		return ""
	case !slices.Contains(kinds, command.Replicated):
		return "a local method runs in the client; name the methods that it calls instead"
	case right == access.Read:
		return "a replicated method requires call:" + pattern
	}
	return ""
}
