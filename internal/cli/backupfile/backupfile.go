// Package backupfile reads and writes the backup that a command line names: a file, a directory of
// backups or an S3 URL.
//
// Find selects a backup and downloads it if necessary. OpenDestination also gives access to the logs.
// SaveToFile and SaveToStore take a backup from a cluster, and never overwrite a file. Package backup has
// the stores and the schedule.
package backupfile

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/persist"
)

// OpenStore opens a directory or an S3 prefix. An invalid location is a usage error.
func OpenStore(location string) (backup.Store, error) {
	store, err := backup.Open(location)
	if err != nil {
		return nil, clierr.Usagef("%v", err)
	}
	return store, nil
}

// splitURL returns the store and the name of the backup that a URL names, if it ends in .snap.
// Otherwise it returns the URL and no name.
func splitURL(url string) (store, name string) {
	if i := strings.LastIndex(url, "/"); strings.HasSuffix(url, backup.Suffix) && i > strings.Index(url, "://")+2 {
		return url[:i], url[i+1:]
	}
	return url, ""
}

// openURL is like OpenStore, but the URL may also name a backup in the store.
func openURL(url string) (store backup.Store, name string, err error) {
	url, name = splitURL(url)
	store, err = OpenStore(url)
	return store, name, err
}

// storeError converts a store failure to a usage error, to match local file errors.
func storeError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return clierr.ErrInterrupted
	}
	return clierr.Usagef("%v", err)
}

// createScratch creates a temporary file in the first of dirs that is writable. In the
// container image, only the data directory is writable.
func createScratch(dirs ...string) (*os.File, error) {
	var failed error
	for _, dir := range dirs {
		f, err := os.CreateTemp(dir, persist.ScratchPattern)
		if err == nil {
			return f, nil
		}
		failed = cmp.Or(failed, err)
	}
	return nil, fmt.Errorf("can't create a temporary file (set TMPDIR to a writable directory): %w", failed)
}
