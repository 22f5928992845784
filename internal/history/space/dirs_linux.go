package space

import "golang.org/x/sys/unix"

// InMemory reports whether dir is on a file system that a reboot erases.
func InMemory(dir string) bool {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return false // a write reports the error
	}
	kind := uint32(st.Type) // the field's type varies by architecture
	return kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC
}

// isWritable reports whether dir is a directory in which this process may create files.
func isWritable(dir string) bool { return unix.Access(dir+"/.", unix.W_OK|unix.X_OK) == nil }
