package client

import (
	"context"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Migrations lists the stepwise migrations that have not finished. Deploy returns as soon as
// they have begun.
func (c *Client) Migrations(ctx context.Context) (MigrationList, error) {
	return execOne(ctx, c, wire.OpQuery, Linearizable, command.AppendListMigrations(nil), command.DecodeMigrationList)
}
