//go:build linux

package chaos

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/client"
)

// probePause keeps the load of the long tests light, since many run side by side.
const probePause = 250 * time.Millisecond

// A probe is a client that keeps making a call and a linearizable read, and notes when both last
// succeeded. Its calls go to the ledger, so none may be lost or repeated.
type probe struct {
	worker
	servedAt atomic.Int64 // on the clock of the load
}

// newLightLoad returns a load without workers.
func (c *cluster) newLightLoad() *load {
	l := &load{c: c, began: time.Now()}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	c.t.Cleanup(l.stop)
	return l
}

// startProbe starts a probe that begins at the given node. If it is pinned, it uses no other.
func (l *load) startProbe(node int, pinned bool) *probe {
	p := &probe{load: l, name: fmt.Sprintf("the client that began at n%d", node+1)}
	var conf client.Config
	if pinned {
		p.name = fmt.Sprintf("the client of n%d alone", node+1)
		conf.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", l.c.addrs(node)[0])
		}
	}
	p.cl = l.c.dial(node, conf)
	p.servedAt.Store(l.now())
	l.repeat(p.cl, p.callAndRead)
	return p
}

func (p *probe) callAndRead(i int) {
	l := p.load
	a := p.add(i)
	if a.outcome != succeeded {
		return
	}
	v, err := p.cl.Query(l.ctx, "ledger", "get")
	if err != nil {
		return
	}
	if total, _ := v[0].(int64); total < a.total {
		l.c.recordViolation("%s read the total %d after it was told %d", p.name, total, a.total)
	}
	p.servedAt.Store(l.now())
}

// unserved returns how long ago the probe was last served.
func (p *probe) unserved() time.Duration { return time.Duration(p.load.now() - p.servedAt.Load()) }

// startLargeCalls starts a client whose calls don't fit in one small packet.
func (l *load) startLargeCalls() {
	cl := l.c.dial(0, client.Config{})
	l.repeat(cl, func(int) { cl.Call(l.ctx, "kv", "set", "large", strings.Repeat("x", 3000)) })
}

// repeat calls a function until the load stops, and then closes the client that it uses.
func (l *load) repeat(cl *client.Client, do func(i int)) {
	l.workers.Go(func() {
		defer cl.Close()
		for i := 0; l.ctx.Err() == nil; i++ {
			do(i)
			time.Sleep(probePause)
		}
	})
}

// stopAndCheckLedger ends the load, and checks that the cluster has exactly the calls that it should.
func (l *load) stopAndCheckLedger() {
	l.stop()
	l.c.awaitEqual()
	total, countByID := l.c.readLedger()
	for _, violation := range checkLedger(l.adds, total, countByID) {
		l.c.t.Error(violation)
	}
	if l.outcomeCounts[succeeded] == 0 {
		l.c.t.Error("no call succeeded")
	}
}

// quickStatus is like status, but starts no process. It asks the given node first.
func (c *cluster) quickStatus(firstNode int) *client.Status {
	const timeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cl, err := client.Dial(ctx, client.Config{Addrs: c.addrs(firstNode), Timeout: timeout, KeyFile: c.keyFile})
	if err != nil {
		return nil
	}
	defer cl.Close()
	s, _ := cl.Status(ctx)
	return s
}

// awaitHealthy waits until all nodes that should be running are healthy members, and no others are.
func (c *cluster) awaitHealthy(description string) (s *client.Status) {
	c.t.Helper()
	asked := 0
	c.await(description, func() bool {
		time.Sleep(probePause)
		asked++
		s = c.quickStatus(asked)
		return s != nil && s.Healthy && len(s.Nodes) == c.size()
	})
	return s
}
