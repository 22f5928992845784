package api

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

// PageWarning returns the warning for a call of m whose arguments give a shorter page than its
// caller probably expects, or "". The number function returns the argument at a position, if that
// is a number. Only built-in scripts get a warning, because another may give -1 or 0 a meaning.
func PageWarning(describe func() *command.Description, object string, m command.Method, number func(i int) (float64, bool)) string {
	if m.Kind != command.QueryOnly || !slices.Contains(m.Params, "limit") {
		return ""
	}
	var text string
	for i, param := range m.Params {
		switch n, ok := number(i); {
		case ok && param == "limit" && n < 0:
			text = `a negative limit gives an empty page; it does not mean "no limit"`
		case ok && param == "from" && n == 0:
			text = "positions count from 1, so a page from 0 is one value short"
		}
	}
	if text == "" || !isBuiltin(describe(), object) {
		return ""
	}
	return object + ":" + m.Name + ": " + text
}

// isBuiltin reports whether an object runs one of this release's built-in scripts.
func isBuiltin(d *command.Description, object string) bool {
	o, _ := d.Object(object)
	if prototype, ok := d.Object(o.Prototype); ok {
		o = prototype
	}
	builtin, ok := scripts.Get(o.Script)
	return ok && slices.Contains(d.Scripts, builtin)
}
