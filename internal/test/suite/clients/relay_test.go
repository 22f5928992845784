package clients

import (
	"bytes"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// relay is a TCP proxy between a client and a node. It can simulate node and network failures.
type relay struct {
	net.Listener
	frozen      atomic.Bool  // if set, connections stay open but no data is forwarded
	dropNextInc atomic.Bool  // if set, drop the response to the next request that contains "inc"
	delay       atomic.Int64 // delay added to each request, in nanoseconds
	incRequests atomic.Int64 // number of requests seen that contain "inc"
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
					r.incRequests.Add(1)
					if r.dropNextInc.Swap(false) {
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

// forward copies data from src to dst. It calls shouldForward with each chunk before sending it. If
// shouldForward returns false or a read fails, forward closes both connections.
func (r *relay) forward(dst, src net.Conn, shouldForward func([]byte) bool) {
	defer dst.Close()
	defer src.Close()
	for b := make([]byte, 32<<10); ; {
		n, err := src.Read(b)
		if err != nil || !shouldForward(b[:n]) {
			return
		}
		if !r.frozen.Load() {
			// The write error is ignored. If the connection is broken, the goroutine that forwards
			// the opposite direction will fail to read from it, and will close both connections.
			dst.Write(b[:n])
		}
	}
}
