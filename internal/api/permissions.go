package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
)

// IdlePermissions returns a warning for each name in rights that allows nothing among the
// described objects, and for each likely mistake in the permissions to act for others.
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

// idleActing returns a warning for each name to act for that is probably not meant as written,
// and one if there is no other permission. Any text is a valid name, so these are not errors.
func idleActing(rights access.Rights) (warnings []string) {
	for _, g := range rights {
		for i, name := range g.Names {
			switch trimmed := strings.TrimSpace(name); {
			case hidesPermission(trimmed, i > 0):
				warnings = append(warnings, fmt.Sprintf("the permission as takes '%s' for a name; pass each permission as an argument of its own", name))
			case trimmed != name: // a name may contain spaces, but these probably belong to the list
				warnings = append(warnings, fmt.Sprintf("the permission as does not match '%s', because the spaces around '%s' are part of the name", trimmed, name))
			case strings.HasSuffix(name, ":"):
				warnings = append(warnings, fmt.Sprintf("the permission as matches only the exact name '%s'; did you mean '%[1]s*'?", name))
			}
		}
	}
	if len(rights) > 0 && !slices.ContainsFunc(rights, func(g access.Grant) bool { return g.Right != access.None }) {
		warnings = append(warnings, "as: allows nothing by itself; the user also needs a permission such as call:OBJECTS")
	}
	return warnings
}

// hidesPermission reports whether a name to act for reads like a further permission, after a
// comma or a space. After a space that takes a colon, since "site admin" is a plausible name.
func hidesPermission(name string, afterComma bool) bool {
	for i, word := range strings.Fields(name) {
		if _, err := access.ParseGrant(word); err == nil && (i == 0 && afterComma || i > 0 && strings.Contains(word, ":")) {
			return true
		}
	}
	return false
}

// whyIdle explains why a permission for OBJECT or OBJECT.METHOD allows nothing, or returns "".
// It accepts any wildcard for objects, since that is meant for instances created later.
func whyIdle(d *command.Description, right access.Right, pattern string) string {
	name, method, ofMethod := strings.Cut(pattern, ".")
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
