package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// FindObject looks up an object. If there is none, the error suggests an alternative.
func FindObject(d *command.Description, name string) (command.Object, error) {
	return FindObjectAs("", d, name)
}

// FindObjectAs is FindObject for a description that was read by a user, or with the cluster key
// if user is "".
func FindObjectAs(user string, d *command.Description, name string) (command.Object, error) {
	o, ok := d.Object(name)
	if !ok {
		return o, NotFound("no object '%s'%s%s", name, OrHiddenFrom(user), SuggestObject(name, d.ObjectNames()))
	}
	return o, nil
}

// OrHiddenFrom returns the clause that must follow "no object" for a user, whose descriptions
// omit the objects that the user has no permission for. It returns "" if user is "".
func OrHiddenFrom(user string) string {
	if user == "" {
		return ""
	}
	return ", or user " + user + " has no permission for it"
}

// FindMethod looks up a method. If there is none, the error suggests alternatives.
func FindMethod(d *command.Description, name, method string) (command.Method, error) {
	return FindMethodAs("", d, name, method)
}

// FindMethodAs is FindMethod for a description that was read by a user; see FindObjectAs.
func FindMethodAs(user string, d *command.Description, name, method string) (command.Method, error) {
	o, err := FindObjectAs(user, d, name)
	if err != nil {
		return command.Method{}, err
	}
	m, ok := o.Method(method)
	if ok {
		return m, nil
	}
	names := o.MethodNames()
	hint := Suggest(method, names)
	if hint == "" && len(names) > 0 {
		hint = "; it has " + strings.Join(names, ", ")
	}
	return m, NotFound("no method '%s' in %s%s", method, name, hint)
}

// NotFound returns an error with the code command.CodeNotFound.
func NotFound(format string, args ...any) error {
	return &command.Error{Code: command.CodeNotFound, Message: fmt.Sprintf(format, args...)}
}

// SurplusWarning returns a warning if a call passes a value for which m has no parameter, and
// otherwise "".
func SurplusWarning(object string, m command.Method, args []any) string {
	if len(args) <= len(m.Params) || slices.Contains(m.Params, "...") {
		return ""
	}
	for i := len(m.Params); i < len(args); i++ {
		if args[i] != nil {
			name := object + ":" + m.Name
			return fmt.Sprintf("%s: argument #%d has no parameter; the usage is %s(%s)", name, i+1, name, strings.Join(m.Params, ", "))
		}
	}
	return ""
}

// MethodPathWarning returns a warning if a path into an object's state starts with the name of a
// method, which no field can have, and otherwise "".
func MethodPathWarning(o command.Object, path []any) string {
	if len(path) == 0 {
		return ""
	}
	field, _ := path[0].(string)
	m, isMethod := o.Method(field)
	if !isMethod {
		return ""
	}
	text := fmt.Sprintf("%s.%s is a method, not a field, so this path never changes", o.Name, field)
	if m.Kind == command.QueryOnly {
		text += fmt.Sprintf("; to follow its result, watch '%s:%s(%s)'", o.Name, field, strings.Join(m.Params, ", "))
	}
	return text
}
