package space

import "golang.org/x/sys/unix"

// isWritable reports whether dir is a directory in which this process may create files.
func isWritable(dir string) bool { return unix.Access(dir+"/.", unix.W_OK|unix.X_OK) == nil }
