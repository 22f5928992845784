package backup

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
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
	case data != "" && isWithin(path, data):
		return fmt.Sprintf("the backup destination %s is inside the data directory, so the backups would be lost with it", location)
	}
	return ""
}

// isWithin reports whether the absolute path is dir or lies below it. It ignores symbolic links.
func isWithin(path, dir string) bool {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return false
	}
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}
