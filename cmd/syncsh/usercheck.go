package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/command"
)

// idlePermissions returns a warning for each name in rights that allows nothing at present.
// These are not errors, because users are often created before the scripts are deployed.
func idlePermissions(ctx context.Context, c *client.Client, rights access.Rights) (warnings []string, err error) {
	query := func(q []byte) (client.Result, error) { return c.Exec(ctx, client.OpQuery, client.Linearizable, q) }
	for _, g := range rights { // one at a time, because a catalog query takes only as many names as a permission has
		var names []string
		for _, pattern := range g.Objects {
			if object, _, _ := strings.Cut(pattern, "."); !strings.HasSuffix(object, "*") {
				names = append(names, object)
			}
		}
		if len(names) == 0 {
			continue
		}
		catalog, err := api.ReadCatalog(query, names...)
		if err != nil {
			return nil, err
		}
		for _, pattern := range g.Objects {
			if why := whyIdle(&catalog.Description, g.Right, pattern); why != "" {
				warnings = append(warnings, fmt.Sprintf("%s:%s allows nothing at present: %s", g.Right, pattern, why))
			}
		}
	}
	return warnings, nil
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
		return fmt.Sprintf("there is no object '%s'%s", name, api.Suggest(name, objects))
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
		return fmt.Sprintf("%s has no method '%s'%s", name, method, api.Suggest(method, methods))
	case slices.Contains(kinds, command.QueryOnly):
		return ""
	case !slices.Contains(kinds, command.Replicated):
		return "a local method runs in the client; name the methods that it calls instead"
	case right == access.Read:
		return "a replicated method requires call:" + pattern
	}
	return ""
}
