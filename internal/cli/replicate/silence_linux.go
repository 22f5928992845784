package replicate

import "golang.org/x/sys/unix"

// limitRetransmissions makes a socket fail once its data has been unacknowledged for silenceMax.
func limitRetransmissions(socket uintptr) error {
	return unix.SetsockoptInt(int(socket), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(silenceMax.Milliseconds()))
}
