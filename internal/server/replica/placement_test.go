package replica

import (
	"testing"

	"github.com/syncsh/syncsh/raft"
)

const ticksPerSecond = 1000 / TickMs

// ticksUntilLeader advances time until the given member is the leader, and returns the number of
// ticks that this took. It fails the test after a simulated minute.
func (c *testCluster) ticksUntilLeader(id raft.ID) int {
	c.t.Helper()
	for n := range 60 * ticksPerSecond {
		if m := c.member(id); !m.down && m.r.IsLeader() {
			return n
		}
		c.tickN(1)
	}
	c.t.Fatalf("member %d does not lead", id)
	return 0
}

func TestLeadershipMovesToTheHighestPriority(t *testing.T) {
	c := newTestCluster(t, 3, 1)
	for id, priority := range []int{0, 5, 9, 99} { // the last member is an observer, which can't lead
		c.members[id].r.cfg.Priority = priority
	}
	term := c.leader().r.Term()
	c.ticksUntilLeader(3)
	c.tickN(30 * ticksPerSecond)
	if c.leader().id != 3 || c.leader().r.Term() != term+1 {
		t.Errorf("member %d leads after %d elections", c.leader().id, c.leader().r.Term()-term)
	}
	c.member(3).down = true
	c.ticksUntilLeader(2)
}

func TestLeadershipStays(t *testing.T) {
	for name, spoil := range map[string]func(*member){
		"equal priority": func(m *member) { m.c.member(1).r.cfg.Priority = m.r.cfg.Priority },
		"slow disk":      func(m *member) { m.r.SetSlow(true) },
		"not applying":   func(m *member) { m.works, m.blockInstalls = []Work{{Kind: WorkInstall}}, true },
	} {
		c := newTestCluster(t, 3, 0)
		c.member(2).r.cfg.Priority = 1
		spoil(c.member(2))
		for range 10 * ticksPerSecond {
			c.inc(1)
		}
		if id := c.leader().id; id != 1 {
			t.Errorf("%s: member %d leads", name, id)
		}
	}
}

// Leadership moves automatically to the voter with the highest priority. Here that voter crashes
// whenever it becomes the leader. The delay before the next transfer must double after each crash.
func TestPlacementBacksOff(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	preferred := c.member(3)
	preferred.r.cfg.Priority = 1
	for failures := range 4 {
		want := placeAfterMs / TickMs << failures
		if waited := c.ticksUntilLeader(3); waited < want*9/10 || waited > want+ticksPerSecond {
			t.Errorf("after %d failures it led within %d ticks, want %d", failures, waited, want)
		}
		c.tickN(ticksPerSecond)
		preferred.down = true
		c.tickN(3 * ticksPerSecond)
		preferred.start(raft.Configuration{})
		preferred.r.cfg.Priority = 1
	}
}
