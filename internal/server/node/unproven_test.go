package node

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// Connections that never authenticate can keep others from using HTTP/2 only
// briefly.
func TestIdleHTTP2ConnectionsAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u unproven
		comes := func() bool {
			conn, _ := net.Pipe()
			return u.stream(conn, false)
		}
		for i := range streamersMax + 1 {
			if got := comes(); got != (i < streamersMax) {
				t.Fatalf("connection %d gets HTTP/2: %v", i, got)
			}
		}
		time.Sleep(helloTimeout)
		if got := comes(); !got || len(u.queues[streamers]) != streamersMax {
			t.Errorf("a later one gets HTTP/2: %v, as one of %d", got, len(u.queues[streamers]))
		}
	})
}
