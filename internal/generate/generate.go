// Package generate writes what other programs need to call the objects of a cluster: typed
// clients in TypeScript, Python and Go, and an OpenAPI document of their methods. It works on a
// description and does no I/O, so that a node can answer with the same text that syncsh
// generate prints.
//
// client.go has what the clients have in common. They begin with the modules in python/ or
// typescript/, which internal/test/e2e tests against real nodes. Go wrappers need only package
// client.
package generate

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// instancesMax is how many instances get classes of their own. A few are like objects that the
// program knows by name; more are data, and use the classes of their prototypes.
const instancesMax = 20

// Classes selects the objects that a client has classes for unless the user names them.
func Classes(objects []command.Object) []command.Object {
	if defined := prototypes(objects); len(objects)-len(defined) > instancesMax {
		return defined
	}
	return objects
}

// prototypes are the objects that are no instances.
func prototypes(objects []command.Object) (defined []command.Object) {
	for _, o := range objects {
		if o.Prototype == "" {
			defined = append(defined, o)
		}
	}
	return defined
}

// methods of an object that can be called from outside.
func methods(o command.Object) []command.Method {
	return slices.DeleteFunc(slices.Clone(o.Methods), func(m command.Method) bool { return m.Kind == command.Local })
}
