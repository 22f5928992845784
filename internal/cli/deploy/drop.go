package deploy

import (
	"context"
	"fmt"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/lua/lint"
)

// DropWarnings returns a warning for each deployed script that would still use an object after
// it is dropped.
func DropWarnings(ctx context.Context, c Describer, object string) (warnings []string, err error) {
	d, err := c.Describe(ctx)
	if client.CodeOf(err) == client.CodeDenied { // whether the user may drop is for the cluster to say
		return []string{fmt.Sprintf("could not check whether other scripts use %s: %v", object, err)}, nil
	}
	if _, exists := d.Object(object); err != nil || !exists {
		return nil, err
	}
	return lint.DropWarnings(d.Scripts, object), nil
}
