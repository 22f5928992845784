//go:build !linux && !darwin

package socket

import "net"

// LimitUnsent does nothing, because this system has no TCP_NOTSENT_LOWAT.
func LimitUnsent(net.Conn, int) {}
