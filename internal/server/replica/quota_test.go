package replica

import "testing"

func TestDefaultQuotaFollowsTheSmallestVoter(t *testing.T) {
	const gib = 1 << 30
	c := newTestCluster(t, 3, 1)
	expect := func(when string, want int64) {
		t.Helper()
		c.tickN(2 * quotaRetryMs / TickMs)
		for _, m := range c.members {
			if got := m.r.Applied().Usage.Quota; !m.down && got != want {
				t.Fatalf("%s: member %d has a quota of %d, want %d", when, m.id, got, want)
			}
		}
	}
	expect("no memory is known", 0)
	for i, memory := range []int64{8 * gib, 4 * gib, 2 * gib, gib} { // the last member is an observer
		c.members[i].r.cfg.Memory = memory
	}
	expect("all have reported", gib/2)
	settled := c.leader().r.Applied().Index
	expect("nothing has changed", gib/2)
	if c.leader().r.Applied().Index != settled {
		t.Error("the leader keeps proposing the same quota")
	}

	c.member(3).down = true
	c.member(2).r.cfg.Priority = 1
	c.ticksUntilLeader(2)
	expect("a new leader has not heard of the smallest voter", gib/2)
	c.member(3).down, c.member(3).r.cfg.Memory = false, 16*gib
	expect("the smallest voter has grown", gib)
}

func TestStateIsHeldWhileAVoterIsLowOnMemory(t *testing.T) {
	c := newTestCluster(t, 3, 1)
	c.ticksUntilLeader(1)
	expect := func(when string, ms int, want bool) {
		t.Helper()
		c.tickN(ms / TickMs)
		for _, m := range c.members {
			if got := m.r.Applied().Usage.Held; !m.down && got != want {
				t.Fatalf("%s: the state of member %d is held: %v, want %v", when, m.id, got, want)
			}
		}
	}
	c.member(4).r.SetLowMemory(true)
	expect("an observer is low", 1000, false)
	c.member(1).r.SetLowMemory(true)
	expect("the leader is low", 300, true)
	c.member(1).r.SetLowMemory(false)
	expect("the leader has recovered", 300, false)
	c.member(3).r.SetLowMemory(true)
	expect("a follower is low", 300, true)
	settled := c.leader().r.Applied().Index
	expect("nothing has changed", 2*silentVoterMs, true)
	if c.leader().r.Applied().Index != settled {
		t.Error("the leader keeps proposing the hold")
	}

	c.member(3).down = true
	expect("the follower is slow to report", silentVoterMs/2, true)
	expect("the follower has died", silentVoterMs, false)
	c.member(3).down = false
	expect("the follower is back", 2000, true)

	c.member(3).down = true
	if err := c.leader().r.Transfer(2); err != nil {
		t.Fatal(err)
	}
	c.ticksUntilLeader(2)
	expect("a new leader has not heard from the follower", silentVoterMs/2, true)
	expect("it never does", silentVoterMs, false)
}
