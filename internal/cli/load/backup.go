package load

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/syncsh/syncsh/internal/cli/backupfile"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/datadir"
	"github.com/syncsh/syncsh/internal/cli/startup"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/persist"
)

// ReadBackup reads the objects that match the patterns from the backup.
func ReadBackup(ctx context.Context, b backupfile.Found, patterns []string, bar *tty.Bar) (*Load, error) {
	if info, err := os.Stat(b.Path); err != nil {
		return nil, clierr.Usagef("%v", err)
	} else if info.IsDir() {
		return nil, clierr.Usagef("%s has no backups; to read the history in a data directory, pass --at", b.Location)
	}
	l, err := Read(ctx, b.Path, datadir.ProgressFS(bar, "read", b.Path, 0, 1), patterns)
	if errors.Is(err, persist.ErrDamage) {
		return nil, fmt.Errorf("%s is corrupt: %w", b.Location, err)
	}
	return l, startup.Error(err)
}
