package backuptest

import (
	"context"

	"github.com/syncsh/syncsh/internal/server/backup"
)

// List returns a destination as the commands see it.
func List(ctx context.Context, root backup.Store) (*backup.Listing, error) {
	files, err := root.List(ctx)
	if err != nil {
		return nil, err
	}
	return backup.ListLogs(ctx, root, files)
}
