package doctor

import "github.com/syncsh/syncsh/persist"

// freeBytes returns the free space of dir's file system, as a node measures it.
func freeBytes(dir string) (uint64, error) {
	free, err := persist.OSFS().Free(dir)
	return uint64(free), err
}
