//go:build !linux || race

package socket

import "net"

// Wrap returns conn. Only Linux has a stable interface for raw system calls, and the race
// detector would not see that they order a write before its read.
func Wrap(conn net.Conn) net.Conn { return conn }
