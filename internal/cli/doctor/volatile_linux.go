package doctor

import "golang.org/x/sys/unix"

// inMemory reports whether dir is on a file system that a reboot erases.
func inMemory(dir string) bool {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return false // the check of the free space reports the error
	}
	kind := uint32(st.Type) // the field's type varies by architecture
	return kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC
}
