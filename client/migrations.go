package client

import (
	"context"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Migrations lists the stepwise migrations that have not finished. Deploy starts such
// migrations but does not wait for them.
func (c *Client) Migrations(ctx context.Context) (MigrationList, error) {
	return execOne(ctx, c, wire.OpQuery, Linearizable, command.AppendListMigrations(nil), command.DecodeMigrationList)
}

// MigrationWarning returns a warning if one of the latest stepwise migrations returned nil and a reason,
// and yet counts as finished, as it does under the rules before machine version 15. Otherwise it
// returns "". Call it once Migrations lists none.
func (c *Client) MigrationWarning(ctx context.Context) (string, error) {
	return execOne(ctx, c, wire.OpQuery, Linearizable, command.AppendMigrationWarning(nil), (*codec.Decoder).String)
}
