//go:build unix

package cluster

import (
	"context"
	"net"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The test pauses the leader with SIGSTOP. The other nodes elect a new leader, which acknowledges a
// write. The test then sends lease reads to the old leader and resumes it. Every read must reflect
// the write, so the old leader must not answer from its own outdated state (scenario 32 in
// raft/testdata/README.md).
func TestLeaseOfAPausedLeader(t *testing.T) {
	c := nodetest.NewCluster(t, 3, "--lease-reads")
	c.StartAll()
	c.Syncsh("deploy", "-c", c.AwaitHealthy(3).Nodes[0].Addr, "../../../../scripts/counter.lua")
	ctx, cancel := context.WithTimeout(context.Background(), wiretest.Patience)
	defer cancel()
	for round := range 3 {
		leader := c.Node(c.AwaitHealthy(3).Leader)
		var others []string
		for _, p := range c.Nodes {
			if p != leader {
				others = append(others, p.Addr)
			}
		}
		newLeaseClient := func(addrs []string, dial func(context.Context, string) (net.Conn, error)) *client.Client {
			cl, err := client.Dial(ctx, client.Config{Addrs: addrs, Timeout: wiretest.Patience, Mode: client.Lease, Dial: dial})
			if err != nil {
				t.Fatal(err)
			}
			return cl
		}
		reader := newLeaseClient([]string{leader.Addr}, func(ctx context.Context, _ string) (net.Conn, error) {
			// Always dial the old leader, even if the client asks for another node.
			return new(net.Dialer).DialContext(ctx, "tcp", leader.Addr)
		})
		writer := newLeaseClient(others, nil)
		if _, err := writer.Call(ctx, "counter", "inc"); err != nil {
			t.Fatal(err)
		}
		if v, err := reader.Query(ctx, "counter", "get"); err != nil || v[0] != int64(2*round+1) {
			t.Fatalf("read by lease: %v, %v", v, err)
		}
		if !leader.Freeze() {
			t.Fatal(leader.Crash())
		}
		v, err := writer.Call(ctx, "counter", "inc")
		if err != nil {
			t.Fatal(err)
		}
		const reads = 20
		got := make(chan any, reads)
		for range reads {
			go func() {
				v, err := reader.Query(ctx, "counter", "get")
				if err != nil {
					got <- err
					return
				}
				got <- v[0]
			}()
		}
		if !leader.Signal(syscall.SIGCONT) {
			t.Fatal(leader.Crash())
		}
		for range reads {
			if g := <-got; g != v[0] {
				t.Errorf("round %d: a read of the leader that was paused gave %v, %v was acknowledged before", round, g, v[0])
			}
		}
		reader.Close()
		writer.Close()
	}
}
