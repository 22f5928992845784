//go:build !unix

package node

import (
	"net"
)

// directWrite returns nil: nonblocking writes are not supported on this system.
func directWrite(net.Conn) func(b []byte) int { return nil }

// FilesMax returns the process's limit on open files.
func FilesMax() int { return 1 << 30 }
