package catalog

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// FindObjectAs looks up an object in a description that was read by a user, or with the cluster key
// if user is "". If there is none, the error suggests an alternative.
func FindObjectAs(user string, d *command.Description, name string) (command.Object, error) {
	o, ok := d.Object(name)
	if !ok {
		return o, NoObject(user, name, d.ObjectNames())
	}
	return o, nil
}

// NoObject returns the error of FindObjectAs. It may reorder the candidates.
func NoObject(user, name string, candidates []string) error {
	return NotFound("no object '%s'%s%s", name, OrHiddenFrom(user), SuggestObject(name, candidates))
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
	if !ok {
		return m, NoMethod(o, method)
	}
	return m, nil
}

// NoMethod returns the error of FindMethod for an object that exists.
func NoMethod(o command.Object, method string) error {
	names := o.MethodNames()
	hint := Suggest(method, names)
	if hint == "" && len(names) > 0 {
		hint = "; it has " + strings.Join(names, ", ")
	}
	return NotFound("no method '%s' in %s%s", method, o.Name, hint)
}

// NotFound returns an error with the code command.CodeNotFound.
func NotFound(format string, args ...any) error {
	return &command.Error{Code: command.CodeNotFound, Message: fmt.Sprintf(format, args...)}
}
