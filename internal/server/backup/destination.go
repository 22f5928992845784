package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/persist"
)

var (
	// remotePath matches HOST:PATH, as scp and rsync take it. A single letter is a drive.
	remotePath = regexp.MustCompile(`^[^/\\:]{2,}:`)
	// timedName matches a file name whose first colon is part of a time of day.
	timedName = regexp.MustCompile(`^[^:]*\d\d:\d\d`)
)

// DestinationWarning explains why backups to location probably won't end up where the user
// expects, or returns "". data is the node's data directory, if any.
func DestinationWarning(location, data string) string {
	path, err := filepath.Abs(location)
	switch {
	case strings.Contains(location, "://") || err != nil:
		return ""
	case strings.HasPrefix(location, "~"):
		return fmt.Sprintf("the backup destination %s is %s, because only a shell expands ~; write the full path", location, path)
	case remotePath.MatchString(location) && !timedName.MatchString(location):
		return fmt.Sprintf("the backup destination %s is the local path %s; to reach another host, use a mounted directory or s3://BUCKET/PREFIX", location, path)
	case slices.Contains([]string{".gz", ".tgz", ".zip", ".zst", ".xz", ".bz2"}, filepath.Ext(location)):
		return fmt.Sprintf("the backup destination %s is named like an archive, but backups are not compressed", location)
	case data != "" && isWithin(path, data):
		return fmt.Sprintf("the backup destination %s is inside the data directory, so the backups would be lost with it", location)
	case inDataDirectory(resolve(path)):
		return fmt.Sprintf("the backup destination %s is inside a node's data directory, so the backups would be lost with it", location)
	}
	return ""
}

// inDataDirectory reports whether the absolute path is any node's data directory or lies below one.
func inDataDirectory(path string) bool {
	has := func(name string) bool {
		info, err := os.Stat(filepath.Join(path, name))
		return err == nil && info.Mode().IsRegular()
	}
	parent := filepath.Dir(path)
	return has(persist.IdentityFile) && has("lock") || parent != path && inDataDirectory(parent)
}

// isWithin reports whether the absolute path is dir or lies below it.
func isWithin(path, dir string) bool {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return false
	}
	rel, err := filepath.Rel(resolve(dir), resolve(path))
	return err == nil && filepath.IsLocal(rel)
}

// resolve follows the symbolic links in the part of an absolute path that exists.
func resolve(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
	return path
}
