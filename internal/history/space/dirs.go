package space

import (
	"cmp"
	"os"
	"slices"

	"github.com/syncsh/syncsh/persist"
)

// preferred is set by Prefer.
var preferred []string

// Prefer puts directories ahead of the system's, for a command that needs the space for a state there anyway.
// It must be called before the first state is built.
func Prefer(dirs ...string) { preferred = dirs }

// Dirs returns the directories for large temporary files, the best first. That is TMPDIR, if it is set and writable.
// Otherwise a directory on a disk precedes one in memory, as /tmp often is.
func Dirs() []string {
	system := []string{os.TempDir(), "/var/tmp"}
	chosen := os.Getenv("TMPDIR")
	if chosen != "" {
		system = nil
	}
	// In the container image, only the data directory is writable.
	dirs := slices.Concat([]string{chosen}, preferred, system, []string{os.Getenv("SYNCSH_DATA")})
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return dir == "" })
	rank := func(dir string) int {
		switch {
		case !isWritable(dir):
			return 2
		case dir != chosen && persist.InMemory(dir):
			return 1
		}
		return 0
	}
	slices.SortStableFunc(dirs, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	return dirs
}
