package e2e

import (
	"bytes"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// relay is a TCP proxy in front of a node that can simulate node and network failures.
type relay struct {
	net.Listener
	frozen atomic.Bool  // if set, connections stay open but no data is forwarded
	cut    atomic.Bool  // if set, drop the response to the next request that contains "inc"
	delay  atomic.Int64 // delay added to each request, in nanoseconds
	calls  atomic.Int64 // number of requests seen that contain "inc"
}

func startRelay(t *testing.T, node string) *relay {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{Listener: l}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			front, err := l.Accept()
			if err != nil {
				return
			}
			back, err := net.Dial("tcp", node)
			if err != nil {
				front.Close()
				continue
			}
			var doomed atomic.Bool
			go r.forward(back, front, func(b []byte) bool {
				if bytes.Contains(b, []byte("inc")) {
					r.calls.Add(1)
					if r.cut.Swap(false) {
						doomed.Store(true)
					}
				}
				time.Sleep(time.Duration(r.delay.Load()))
				return true
			})
			go r.forward(front, back, func([]byte) bool { return !doomed.Load() })
		}
	}()
	return r
}

func (r *relay) addr() string { return r.Addr().String() }

// forward copies data between two connections in one direction. It calls the function "pass" with
// each chunk of data before sending the chunk. If that function returns false or a read fails,
// forward closes both connections.
func (r *relay) forward(to, from net.Conn, pass func([]byte) bool) {
	defer to.Close()
	defer from.Close()
	for b := make([]byte, 32<<10); ; {
		n, err := from.Read(b)
		if err != nil || !pass(b[:n]) {
			return
		}
		if !r.frozen.Load() {
			// The write error is ignored. If the connection is broken, the goroutine that forwards
			// the opposite direction will fail to read from it, and will close both connections.
			to.Write(b[:n])
		}
	}
}
