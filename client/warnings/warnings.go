// Package warnings gives a Go program the warnings that the syncsh command prints for exec, drop
// and user add. They are about operations that succeed, but may not do what their author meant.
//
// The functions change nothing, so call them before the operation. They are separate from
// package client because they need the Lua parser.
package warnings

import (
	"context"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/lua/lint"
)

// ExecLua returns the warnings about [client.Client.ExecLua] and its variants: arguments and
// options that have no effect, and code that does nothing. Syntax errors are left to the cluster.
func ExecLua(ctx context.Context, c *client.Client, source string, args ...any) ([]string, error) {
	d, err := c.Describe(ctx)
	if err != nil {
		return nil, err
	}
	warnings := lint.ChunkWarnings(source, len(args) > 0, d.Scripts)
	if flag := lint.CommentedFlag(source); flag != "" {
		warnings = append(warnings, flag+" inside the source is only a Lua comment; use ExecLuaDryRun or ExecLuaReadOnly")
	}
	return warnings, nil
}

// Drop returns a warning for each script that would still use the object after
// [client.Client.Drop].
func Drop(ctx context.Context, c *client.Client, object string) ([]string, error) {
	d, err := c.Describe(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := api.FindObject(&d, object); err != nil {
		return nil, err
	}
	return lint.DropWarnings(d.Scripts, object), nil
}

// AddUser returns the warnings about [client.Client.AddUser] or [client.Client.SetPermissions]:
// permissions that allow nothing at present, names that two users could share, and a cluster
// without a key.
func AddUser(ctx context.Context, c *client.Client, name string, rights ...string) ([]string, error) {
	parsed, err := access.ParseRights(rights)
	if err != nil {
		return nil, err
	}
	warnings, err := api.PermissionWarnings(ctx, c, name, parsed)
	if err != nil {
		return nil, err
	}
	status, err := c.NodeStatus(ctx)
	if err != nil {
		return nil, err
	}
	return append(warnings, api.KeyWarnings(status, name)...), nil
}
