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
	if expect("nothing has changed", gib/2); c.leader().r.Applied().Index != settled {
		t.Error("the leader keeps proposing the same quota")
	}

	c.member(3).down = true
	c.member(2).r.cfg.Priority = 1
	c.ticksUntilLeader(2)
	expect("a new leader has not heard of the smallest voter", gib/2)
	c.member(3).down, c.member(3).r.cfg.Memory = false, 16*gib
	expect("the smallest voter has grown", gib)
}
