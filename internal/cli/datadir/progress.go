package datadir

import (
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/persist"
)

// ProgressFS returns a file system that updates bar as files are read, or nil if bar is nil. The
// progress is an estimate, based on the size of the file or data directory at path.
// logPasses and snapshotPasses are the number of times the caller reads each log segment
// and snapshot.
func ProgressFS(bar *tty.Bar, what, path string, logPasses, snapshotPasses uint64) persist.FS {
	if bar == nil {
		return nil
	}
	files := []string{path}
	if !IsFile(path) {
		files, _ = filepath.Glob(filepath.Join(path, "*")) // errors are reported when the files are read
	}
	size, toRead := uint64(0), uint64(0)
	for _, file := range files {
		st, err := os.Stat(file)
		if err != nil { // the error is reported when the file is read
			continue
		}
		n := uint64(st.Size())
		switch {
		case filepath.Ext(file) == ".wal":
			size, toRead = size+n, toRead+logPasses*n
		case filepath.Ext(file) == ".snap" || file == path:
			size, toRead = size+n, toRead+snapshotPasses*n
		}
	}
	var done atomic.Uint64
	return persist.Counted(persist.OSFS(), func(bytes int) {
		share := float64(done.Add(uint64(bytes))) / float64(max(toRead, 1))
		bar.Bytes(what, uint64(min(share, 1)*float64(size)), size)
	})
}
