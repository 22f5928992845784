package deploy

import (
	"context"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/lint"
)

// DropRisks returns a diagnostic for each deployed script that would still use an object after
// it is dropped.
func DropRisks(ctx context.Context, c Describer, object string) ([]diag.Diagnostic, error) {
	d, err := c.Describe(ctx)
	if client.CodeOf(err) == client.CodeDenied { // whether the user may drop is for the cluster to say
		return []diag.Diagnostic{diag.New(diag.ObjectInUse, "could not check whether other scripts use %s: %v", object, err)}, nil
	}
	if _, exists := d.Object(object); err != nil || !exists {
		return nil, err
	}
	return lint.DropRisks(d.Scripts, object), nil
}
