package client

import (
	"context"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Migrations lists the stepwise migrations that have not finished. Deploy returns as soon as
// they have begun.
func (c *Client) Migrations(ctx context.Context) (MigrationList, error) {
	res, err := c.Exec(ctx, wire.OpQuery, Linearizable, command.AppendListMigrations(nil))
	if err != nil {
		return MigrationList{}, err
	}
	return decodeOne(res, command.DecodeMigrationList)
}
