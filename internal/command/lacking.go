package command

import (
	"slices"
	"strings"
)

// Lacking returns those of some built-in scripts that a deploy would add without replacing anything:
// the cluster has neither a script of that name, nor the object that it is named after.
func Lacking(d *Description, builtIn []Script) []Script {
	return slices.DeleteFunc(slices.Clone(builtIn), func(s Script) bool {
		_, exists := d.Object(strings.TrimSuffix(s.Name, ".lua"))
		return exists || slices.ContainsFunc(d.Scripts, func(deployed Script) bool { return deployed.Name == s.Name })
	})
}
