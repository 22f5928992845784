package deploy

import (
	"context"
	"slices"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/lint"
)

// DropRisks returns a diagnostic for each deployed script that would still use one of the objects
// after they are dropped. Unlike a dry run of the drop, it also works with a node of release 0.16.
func DropRisks(ctx context.Context, c Describer, objects ...string) ([]diag.Diagnostic, error) {
	d, err := c.Describe(ctx)
	if client.CodeOf(err) == client.CodeDenied { // whether the user may drop is for the cluster to say
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var existing []string
	remaining := slices.Clone(d.Scripts)
	for _, name := range objects {
		o, exists := d.Object(name)
		if !exists {
			continue
		}
		existing = append(existing, name)
		if o.Prototype == "" { // its script goes with it
			remaining = slices.DeleteFunc(remaining, func(s client.Script) bool { return s.Name == o.Script })
		}
	}
	var risks []diag.Diagnostic
	for _, name := range existing {
		risks = append(risks, lint.DropRisks(remaining, name)...)
	}
	return risks, nil
}
