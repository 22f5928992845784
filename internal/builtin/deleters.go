package builtin

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// ValueParam is the parameter for which DeletesForNil holds.
const ValueParam = "value"

// deleters lists the methods that delete if their value is nil. It is frozen by the machine version,
// which is why it doesn't use the fingerprints.
var deleters = []struct {
	evidence []string // methods of every release, which identify the object under any name
	methods  []string
}{
	{names("contains get pop set setdefault update"), names("set")},    // dict
	{names("get keys len pop set swap"), names("put put_if set swap")}, // kv
	{names("attach grant prolong revoke"), names("attach")},            // lease
	{names("get set set_version swap"), names("set set_version swap")}, // value
}

// DeletesForNil reports whether a method of a built-in object, or of a copy under any name, deletes if its
// parameter ValueParam is nil. A client may not omit that argument.
func DeletesForNil(method string, has Methods) bool {
	for _, d := range deleters {
		if slices.Contains(d.methods, method) && has.all(d.evidence) {
			return true
		}
	}
	return false
}

// RequiredValue returns the position of m's parameter ValueParam if DeletesForNil holds, and otherwise -1.
// The first argument has all methods of m's object.
func RequiredValue(methods []command.Method, m command.Method) int {
	at := slices.Index(m.Params, ValueParam)
	has := func(name string) bool {
		return slices.ContainsFunc(methods, func(other command.Method) bool { return other.Name == name })
	}
	if at < 0 || !DeletesForNil(m.Name, has) {
		return -1
	}
	return at
}
