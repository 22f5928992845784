package client

import (
	"context"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/wire"
)

// Ignoring returns a context whose deploys and drops accept the risks with the given codes, such as
// "broken-timer". Any other risk makes them fail with CodeBadArgument, and change nothing.
func Ignoring(ctx context.Context, codes ...string) context.Context {
	ignored := make([]diag.Code, len(codes))
	for i, code := range codes {
		ignored[i] = diag.Code(code)
	}
	return catalog.Ignoring(ctx, ignored...)
}

// ignoredBy returns the value of wire.Request.Ignore.
func ignoredBy(ctx context.Context, op Op) string {
	if op != wire.OpDeploy {
		return ""
	}
	return diag.Join(catalog.Ignored(ctx))
}
