package main

import (
	"context"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/api"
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
		warnings = append(warnings, api.IdlePermissions(&catalog.Description, access.Rights{g})...)
	}
	return warnings, nil
}
