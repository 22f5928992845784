package wiretest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"testing"
)

// Ports that tests choose lie below those that systems give to connections and to
// listeners without a port (from 32768 on Linux, 49152 elsewhere): else one of them
// may have the port of a node at the moment when that starts, or starts again.
const (
	portMin   = 20000
	portMax   = 32000
	blockSize = 50
)

// ports are those that this process may hand out. Each block is its own, among all
// test processes of the machine, because it listens on the first port of it.
var ports struct {
	sync.Mutex
	free   []int
	blocks []net.Listener // open until the process ends
}

// Addrs returns loopback addresses whose TCP and UDP ports are free, and that no
// other test uses until t ends: a node may stop there and start again.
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
		if !unused(addr) { // by a program that is no test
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
	p.Close() // first: a process with a copy of it has one of the other, too
	l.Close()
	// A command that another test starts at this moment has, until it runs, a copy of all
	// that this process has open: the port may be taken for some time yet.
	for {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return true
		}
		conn.Close()
		runtime.Gosched()
	}
}
