package backupfile

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/persist"
)

// download copies a file from a store to a temporary file in one of dirs.
func download(ctx context.Context, store backup.Store, name string, dirs []string, bar *tty.Bar) (path string, err error) {
	r, size, err := store.Open(ctx, name)
	if err != nil {
		return "", err
	}
	defer r.Close()
	f, err := createScratch(dirs...)
	if err != nil {
		return "", err
	}
	received, err := copyWithBar(f, r, size, bar)
	if err = errors.Join(err, f.Close()); err == nil {
		err = checkDownload(ctx, store, name, f.Name(), received)
	}
	if err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// copyWithBar copies a download of the given size, which is -1 if unknown. It stops early if the
// download is longer.
func copyWithBar(w io.Writer, r io.Reader, size int64, bar *tty.Bar) (done int64, err error) {
	for err == nil && (size < 0 || done <= size) {
		if size < 0 {
			bar.Show("download", -1, "of unknown size")
		} else {
			bar.Bytes("download", uint64(done), uint64(size))
		}
		var n int64
		n, err = io.CopyN(w, r, 1<<20)
		done += n
	}
	if err == io.EOF {
		return done, nil
	}
	return done, err
}

// checkDownload returns an error if the file at path would be reported as corrupt, although it is
// not what the store lists. A user who may not list can't have that check.
func checkDownload(ctx context.Context, store backup.Store, name, path string, received int64) error {
	listed, err := store.ListedSize(ctx, name)
	if err != nil || listed == received {
		return ctx.Err()
	}
	if _, err := persist.CheckSnapshotFile(path, nil); !errors.Is(err, persist.ErrDamage) {
		return nil // a service that compresses or encrypts may list another size
	}
	return backup.CompareSizes(received, listed)
}
