// Package generate produces typed TypeScript, Python and Go clients and an OpenAPI document
// for a cluster's objects. It does no I/O, so a node can serve what `syncsh generate`
// prints.
//
// client.go contains the shared logic. A client either starts with the runtime in sdk/python or
// sdk/typescript, which internal/test/suite/clients tests against real nodes, or imports it from a package
// (packages.go). The Go wrappers depend only on package client.
package generate

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// instancesMax limits the instances that get their own classes. With more instances,
// programs are unlikely to refer to them by name, so only prototypes get classes.
const instancesMax = 20

// Classes returns the objects that get classes when the user does not name any.
func Classes(objects []command.Object) []command.Object {
	if defined := prototypes(objects); len(objects)-len(defined) > instancesMax {
		return defined
	}
	return objects
}

func prototypes(objects []command.Object) []command.Object {
	return slices.DeleteFunc(slices.Clone(objects), func(o command.Object) bool { return o.Prototype != "" })
}

// methods returns the methods of o that run in the cluster, omitting client-side ones.
func methods(o command.Object) []command.Method {
	return slices.DeleteFunc(slices.Clone(o.Methods), func(m command.Method) bool { return m.Kind == command.Local })
}
