package client

import (
	"context"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Migrations lists the stepwise migrations that have not finished. Deploy starts such
// migrations but does not wait for them.
func (c *Client) Migrations(ctx context.Context) (MigrationList, error) {
	return execOne(ctx, c, wire.OpQuery, Linearizable, command.AppendListMigrations(nil), command.DecodeMigrationList)
}
