package replica

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// stallAppliers commits a call on which the given members' appliers stand still, and tells their
// replicas so, as a host does.
func (c *testCluster) stallAppliers(members ...*member) {
	for _, m := range members {
		m.applierStalled = true
	}
	c.request(c.leader().id, wire.Request{Op: wire.OpPropose, Payload: inc()})
	for _, m := range members {
		m.r.SetStalledAt(m.r.Applied().Index + 1)
	}
}

// A leader whose applier stands still transfers leadership, and then sends its readers elsewhere
// until the applier moves again.
func TestStalledLeaderHandsOver(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	old := c.leader()
	c.stallAppliers(old)
	c.tickUntil("another leader", func() bool { return c.leader() != old })
	c.inc(c.leader().id)
	if res, ok := c.request(old.id, getRequest(wire.Linearizable)); !ok || res.Code != command.CodeNoLeader {
		t.Errorf("a read at the stalled member: answered %v, %+v; want no_leader", ok, res)
	}

	old.applierStalled = false
	old.r.SetStalledAt(0)
	c.tickN(1)
	c.wantCounter(old.id, wire.Linearizable, 2)
}

// An entry that is expensive on every member causes no election, and reads wait for it.
func TestLeaderStaysIfAllAppliersStall(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	term := c.leader().r.Term()
	c.stallAppliers(c.members...)
	c.tickN(30 * ticksPerSecond)
	if now := c.leader().r.Term(); now != term {
		t.Errorf("the term rose from %d to %d", term, now)
	}
	if res, ok := c.request(2, getRequest(wire.Linearizable)); ok {
		t.Errorf("a read did not wait for the entry: %+v", res)
	}
}
