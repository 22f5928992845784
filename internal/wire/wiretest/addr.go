package wiretest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"testing"
)

// Test ports are below the ephemeral range (from 32768 on Linux, 49152 elsewhere).
// Otherwise an unrelated socket could take a node's port just before the node starts or
// restarts.
const (
	portMin   = 20000
	portMax   = 32000
	blockSize = 50
)

// ports holds the ports that this process may hand out. The process reserves a block of
// ports by listening on the first one, so that other test processes skip the block.
var ports struct {
	sync.Mutex
	free   []int
	blocks []net.Listener // open until the process ends
}

// Addrs returns n loopback addresses whose TCP and UDP ports are free. No other test gets
// them until t ends, so a node can restart on the same address.
func Addrs(t testing.TB, n int) []string {
	t.Helper()
	ports.Lock()
	defer ports.Unlock()
	var addrs []string
	for len(addrs) < n {
		if len(ports.free) == 0 {
			takeBlock(t)
		}
		port := ports.free[0]
		ports.free = ports.free[1:]
		addr := fmt.Sprintf("127.0.0.1:%d", port)
		if !unused(addr) { // taken by an unrelated program
			continue
		}
		addrs = append(addrs, addr)
		t.Cleanup(func() {
			ports.Lock()
			ports.free = append(ports.free, port)
			ports.Unlock()
		})
	}
	return addrs
}

func takeBlock(t testing.TB) {
	t.Helper()
	const blocks = (portMax - portMin) / blockSize
	var err error
	for _, i := range rand.Perm(blocks) {
		first := portMin + i*blockSize
		var l net.Listener
		if l, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", first)); err != nil {
			continue
		}
		ports.blocks = append(ports.blocks, l)
		for port := first + 1; port < first+blockSize; port++ {
			ports.free = append(ports.free, port)
		}
		return
	}
	t.Fatalf("no ports are left for tests: %v", err)
}

func unused(addr string) bool {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	p, err := net.ListenPacket("udp", addr)
	if err != nil {
		l.Close()
		return false
	}
	p.Close() // close p before l, so that any child process that inherits p also inherits l, which the loop below detects
	l.Close()
	// Another test may be starting a child process. The child holds copies of all our file
	// descriptors until it calls exec, so the port may stay in use for a moment.
	for {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return true
		}
		conn.Close()
		runtime.Gosched()
	}
}
