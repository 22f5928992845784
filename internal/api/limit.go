package api

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

// LimitIndex returns the position of the parameter that limits a query's page, or -1.
func LimitIndex(m command.Method) int {
	if m.Kind != command.QueryOnly {
		return -1
	}
	return slices.Index(m.Params, "limit")
}

// NegativeLimitWarning returns the warning for a call of m with a negative limit. It returns ""
// unless the object runs a built-in script, because another script may give -1 a meaning.
func NegativeLimitWarning(d *command.Description, object string, m command.Method) string {
	o, _ := d.Object(object)
	if prototype, ok := d.Object(o.Prototype); ok {
		o = prototype
	}
	if builtin, ok := scripts.Get(o.Script); !ok || !slices.Contains(d.Scripts, builtin) {
		return ""
	}
	return object + ":" + m.Name + ": a negative limit gives an empty page; it does not mean \"no limit\""
}
