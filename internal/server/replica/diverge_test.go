package replica

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// A follower whose state has diverged must stop serving within a second, be repaired by a snapshot
// from the leader, and still be correct after a restart. The other members must keep serving.
func TestFollowerDiverges(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	m := c.member(3)
	for range 10 {
		c.inc(2)
	}
	c.tickN(2 * digestTicks)
	agreed := m.r.Consistency().Agreed
	if agreed != m.r.Applied().Index {
		t.Fatalf("agreed at %d, applied %d", agreed, m.r.Applied().Index)
	}
	m.corruptAt, m.blockInstalls = agreed+1, true
	c.inc(2)
	c.inc(2)
	c.wantCounter(3, wire.Stale, 1011)
	c.tickN(digestTicks)
	s := m.r.Consistency()
	if d := s.Last; !s.Diverged || s.Count != 1 || d.After != agreed || d.At != agreed+2 || d.Own == d.Majority || d.Healed != 0 {
		t.Fatalf("%+v, agreed at %d", s, agreed)
	}
	if d := s.Last; d.Own != m.r.Applied().Digest || d.Majority != c.member(1).r.Applied().Digest {
		t.Fatalf("%+v, digests %x %x", d, m.r.Applied().Digest, c.member(1).r.Applied().Digest)
	}
	c.tickUntil("the snapshot", func() bool { return len(m.works) > 0 })
	c.wantRequestsRejected(3)
	for id := range raft.ID(2) {
		c.inc(id + 1)
		c.wantCounter(id+1, wire.Linearizable, 13+uint64(id))
	}
	m.blockInstalls = false
	c.settle()
	if s := m.r.Consistency(); s.Diverged || s.Count != 1 || s.Last.Healed < s.Last.At {
		t.Fatalf("%+v", s)
	}
	c.wantEqualStates()
	c.wantCounter(3, wire.Linearizable, 14)
	c.inc(3)
	c.tickN(2 * digestTicks)
	if s := m.r.Consistency(); s.Agreed != m.r.Applied().Index || s.Diverged || s.Count != 1 {
		t.Fatalf("%+v, applied %+v", s, m.r.Applied())
	}
	m.start(raft.Configuration{})
	c.tickN(2 * digestTicks)
	c.wantEqualStates()
	c.wantCounter(3, wire.Stale, 15)
	for _, m := range c.members[:2] {
		if s := m.r.Consistency(); s.Count != 0 || s.Undecided {
			t.Errorf("member %d: %+v", m.id, s)
		}
	}
}

// TestLeaderDiverges checks that a leader with a wrong state transfers leadership and is then repaired.
func TestLeaderDiverges(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	m := c.leader()
	c.inc(2)
	c.tickN(2 * digestTicks)
	m.corruptAt, m.blockInstalls = m.r.Applied().Index+1, true
	c.inc(2)
	c.tickN(digestTicks)
	if !m.r.Consistency().Diverged {
		t.Fatalf("%+v", m.r.Consistency())
	}
	c.tickUntil("another leader", func() bool { return !m.r.IsLeader() && m.r.Leader() != 0 })
	c.wantRequestsRejected(m.id)
	c.inc(2)
	c.inc(3)
	c.wantCounter(2, wire.Linearizable, 4)
	m.blockInstalls = false
	c.tickUntil("the end of it", func() bool { return !m.r.Consistency().Diverged })
	c.wantEqualStates()
	c.wantCounter(m.id, wire.Linearizable, 4)
}

// A leader's state has diverged, but no other voter is available to take over. The leader must not
// take a snapshot of its wrong state. It must reject new and forwarded requests, and report an
// unknown outcome for a call that is already in the log.
func TestDivergedLeaderRefuses(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	leader := c.leader()
	c.tickN(2 * digestTicks)
	leader.corruptAt = leader.r.Applied().Index + 1
	c.inc(1)
	// The leader will learn from the followers' state digests that its own state is wrong. The
	// followers are down by then, so the leader can't transfer leadership to either of them.
	applied := leader.r.Applied()
	correctDigest := c.member(2).r.Applied().Digest
	leader.r.Submit(leader, wire.Request{ID: 1000, Op: wire.OpPropose, Payload: inc()})
	leader.run() // the call is now in the log
	leader.r.Submit(leader, wire.Request{ID: 1001, Op: wire.OpPropose, Payload: inc()})
	for _, id := range []raft.ID{2, 3} {
		c.member(id).down = true
		if err := leader.r.Step(wire.PeerMessage{From: id, Digest: &wire.Digest{Index: applied.Index, Sum: correctDigest}}, nil); err != nil {
			t.Fatal(err)
		}
	}
	leader.r.cfg.SnapshotEntries = 1
	leader.r.consistency.compareIn = 0
	leader.tick()
	leader.run()
	if len(leader.pendingSnapshots) > 0 {
		t.Error("takes a snapshot of its wrong state")
	}
	c.member(2).down, c.member(3).down = false, false
	if err := leader.r.Step(wire.PeerMessage{From: 2, Forward: &wire.Request{ID: 7, Op: wire.OpPropose, Payload: inc()}}, leader); err != nil {
		t.Fatal(err)
	}
	c.settle()
	for id, want := range map[uint64]command.Code{1000: command.CodeTimeout, 1001: command.CodeNoLeader, 7: command.CodeNoLeader} {
		if got, ok := leader.responses[id]; !ok || got.Code != want {
			t.Errorf("request %d: answered %v, %+v", id, ok, got)
		}
	}
	c.tickUntil("the end of it", func() bool { return !leader.r.Consistency().Diverged && !leader.r.IsLeader() })
	c.wantEqualStates()
	c.wantCounter(1, wire.Linearizable, 2)
}

// An observer must detect that its state has diverged, by comparing its state digest with the
// voters' digests. The observer's own digest must not count in the voters' comparisons.
func TestObserverDiverges(t *testing.T) {
	c := newTestCluster(t, 1, 1)
	m := c.member(2)
	c.tickN(2 * digestTicks)
	m.corruptAt = m.r.Applied().Index + 1
	c.inc(1)
	c.tickUntil("divergence", func() bool { return m.r.Consistency().Count == 1 })
	c.tickUntil("the end of it", func() bool { return !m.r.Consistency().Diverged })
	c.wantEqualStates()
	if s := c.member(1).r.Consistency(); s.Count != 0 || s.Agreed == 0 {
		t.Errorf("the only voter: %+v", s)
	}
	for _, x := range c.member(1).r.consistency.checks {
		if len(x.heard) > 0 {
			t.Errorf("the observer said what its digest at %d is", x.index)
		}
	}
}

// Only two voters are running and their states differ, so no majority decides which state is
// correct. Both voters must report the disagreement and keep serving.
func TestUndecided(t *testing.T) {
	for _, voters := range []int{2, 3} {
		c := newTestCluster(t, voters, 0)
		c.tickN(2 * digestTicks)
		if voters == 3 {
			c.member(3).down = true
		}
		c.member(2).corruptAt = c.member(2).r.Applied().Index + 1
		c.inc(1)
		c.tickN(5 * digestTicks)
		for id := raft.ID(1); id <= 2; id++ {
			if s := c.member(id).r.Consistency(); !s.Undecided || s.Diverged {
				t.Errorf("%d voters, member %d: %+v", voters, id, s)
			}
			if notes := strings.Join(c.member(id).notes, "\n"); strings.Count(notes, "until an operator intervenes") != 1 {
				t.Errorf("%d voters, member %d says: %s", voters, id, notes)
			}
		}
		c.wantCounter(1, wire.Linearizable, 1)
		c.wantCounter(2, wire.Linearizable, 1000)
		if voters == 2 {
			continue
		}
		c.member(3).down = false // the third voter's digest creates a majority
		c.tickUntil("the end of it", func() bool { return c.member(2).r.Consistency().Last.Healed != 0 })
		c.tickN(3 * digestTicks)
		c.wantEqualStates()
		for _, m := range c.members {
			if s := m.r.Consistency(); s.Undecided || s.Diverged || s.Agreed != m.r.Applied().Index {
				t.Errorf("member %d: %+v", m.id, s)
			}
		}
	}
}

// TestMajorityIsRight corrupts two of three members in the same way. The majority decides which
// state counts as correct, so the third member must adopt their state.
func TestMajorityIsRight(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	c.tickN(2 * digestTicks)
	for _, m := range c.members[1:] {
		m.corruptAt = m.r.Applied().Index + 1
	}
	c.inc(2)
	c.tickUntil("the end of it", func() bool { return c.member(1).r.Consistency().Last.Healed != 0 })
	c.tickUntil("a leader", func() bool { return c.member(1).r.Leader() != 0 })
	c.wantEqualStates()
	c.wantCounter(1, wire.Linearizable, 1000)
}

// A member has taken a snapshot of its diverged state. That snapshot must not keep the member from
// being repaired. In the first part of the test, the snapshot is already on disk when the
// divergence is detected. In the second part, the snapshot is still being written.
func TestRestartDiverged(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	m := c.member(3)
	c.tickN(2 * digestTicks)
	m.corruptAt = m.r.Applied().Index + 1
	c.inc(1)
	c.request(3, wire.Request{Op: wire.OpSnapshot})
	m.blockInstalls = true
	c.tickN(digestTicks)
	if !m.r.Consistency().Diverged || m.r.Snapshot().Index == 0 {
		t.Fatalf("%+v, snapshot %+v", m.r.Consistency(), m.r.Snapshot())
	}
	m.start(raft.Configuration{}) // restarts from the snapshot of the wrong state
	c.tickUntil("divergence again", func() bool { return m.r.Consistency().Diverged })
	m.blockInstalls = false
	c.tickUntil("the end of it", func() bool { return m.r.Consistency().Last.Healed != 0 })
	c.wantEqualStates()

	// Diverge again, but finish writing the snapshot only after the divergence is detected. No
	// further entry is appended, so the member's wrong snapshot has the same index as the correct
	// snapshot from the leader.
	m.corruptAt = m.r.Applied().Index + 1
	c.inc(1)
	c.request(3, wire.Request{Op: wire.OpSnapshot})
	delayedSnapshots := m.pendingSnapshots
	m.pendingSnapshots = nil
	if len(delayedSnapshots) != 1 {
		t.Fatal("no snapshot")
	}
	c.tickN(2 * digestTicks)
	if s := m.r.Consistency(); !s.Diverged || m.r.raft.Refetching() {
		t.Fatalf("%+v: refetching %v beside a snapshot", s, m.r.raft.Refetching())
	}
	delayedSnapshots[0]()
	c.tickUntil("the end of it", func() bool { return m.r.Consistency().Last.Healed != 0 && !m.r.Consistency().Diverged })
	c.wantEqualStates()
	m.start(raft.Configuration{})
	c.tickN(2 * digestTicks)
	c.wantEqualStates()
	if s := m.r.Consistency(); s.Count != 0 {
		t.Errorf("after the restart: %+v", s)
	}
}

// Members must compare the digests (hashes) of their states automatically, once every digestEvery
// log indexes.
func TestDigestsAreComparedPeriodically(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	for i := range 3 * digestEvery {
		c.member(1).r.Submit(c.member(1), wire.Request{ID: uint64(i + 1000), Op: wire.OpPropose, Payload: inc()})
		if i%1000 == 999 {
			c.settle()
		}
	}
	c.settle()
	c.tickN(1) // the followers learn of the last commit
	for _, m := range c.members {
		if s := m.r.Consistency(); s.Agreed < 3*digestEvery {
			t.Errorf("member %d: %+v", m.id, s)
		}
	}
}

// A replica keeps a bounded list of its state digests by log index. A lookup must find every recent
// digest, and must never return a digest that belongs to another index.
func TestDigestsKept(t *testing.T) {
	var d digests
	const last = 7 * digestsKept
	for i := raft.Index(1); i <= last; i += 2 {
		d.add(i, [16]byte{byte(i), byte(i >> 8)})
	}
	for i := raft.Index(0); i < last+5; i++ {
		got, there := d.find(i), i%2 == 1 && i <= last
		if (got.Found && (!there || got.Sum != [16]byte{byte(i), byte(i >> 8)})) || (!got.Found && there && i > last-2*digestsKept) {
			t.Fatalf("at %d: %+v", i, got)
		}
	}
	if len(d) > 2*digestsKept {
		t.Errorf("%d digests are kept", len(d))
	}
}

// A peer floods a member with state digests to compare, and the number of pending comparisons must
// stay bounded. If the digests are for log indexes that the member has applied, the member makes
// room by giving up on the oldest indexes. Digests for future indexes must not make it give up on
// any index, or one faulty peer could stop all comparisons.
func TestOldDigests(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	m := c.member(2)
	s := &m.r.consistency
	flood := func() {
		for i := range raft.Index(10 * checksMax) {
			if err := m.r.Step(wire.PeerMessage{From: 3, Digest: &wire.Digest{Index: 1000 + i*7%512}}, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	flood()
	if len(s.checks) != checksMax || s.floor != 0 {
		t.Errorf("%d checks, floor %d: a member that tells of indexes that will never be ends all comparisons", len(s.checks), s.floor)
	}
	m.r.applied.Index = 2000
	flood()
	if len(s.checks) != checksMax || s.floor == 0 || s.diverged {
		t.Errorf("%d checks, floor %d", len(s.checks), s.floor)
	}
	if !slices.IsSortedFunc(s.checks, func(a, b digestCheck) int { return int(a.index) - int(b.index) }) || s.checks[0].index <= s.floor {
		t.Error("not in order")
	}
}

// When a member finds that its state has diverged, it must reject its pending queries, both those
// that wait for a read index and those that wait for that index to be applied.
func TestDivergenceRejectsPendingReads(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	m := c.member(3)
	c.tickN(2 * digestTicks)
	m.corruptAt = m.r.Applied().Index + 1
	c.inc(1)
	correctState := c.member(1).r.Applied()
	submit := func(id uint64) {
		req := getRequest(wire.Linearizable)
		req.ID = id
		m.r.Submit(m, req)
	}
	submit(1000)
	m.run() // query 1000 now waits for a read index from the leader
	m.r.readable = []readyRead{{index: correctState.Index + 100, queries: []Query{{Ticket: Ticket{To: m, ID: 1001}}}}}
	m.r.Submit(m, wire.Request{ID: 1002, Op: wire.OpQuery, Mode: wire.Stale, Payload: getRequest(wire.Stale).Payload})
	m.run() // serves the stale read before the divergence is detected
	submit(1003)
	for _, id := range []raft.ID{1, 2} {
		if err := m.r.Step(wire.PeerMessage{From: id, Digest: &wire.Digest{Index: correctState.Index, Sum: correctState.Digest}}, nil); err != nil {
			t.Fatal(err)
		}
	}
	c.settle()
	for id, want := range map[uint64]command.Code{1000: command.CodeDiverged, 1001: command.CodeDiverged, 1002: command.CodeOK, 1003: command.CodeDiverged} {
		if got, ok := m.responses[id]; !ok || got.Code != want {
			t.Errorf("query %d: answered %v, %+v", id, ok, got)
		}
	}
}

// A member receives a peer's state digest for a log index that the member has not applied yet. Once
// it reaches that index, it must compute its own digest for the comparison and send that digest to
// its peers.
func TestLaggingReplicaComparesDigestLater(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	m := c.member(3)
	nextIndex := m.r.Applied().Index + 1
	if err := m.r.Step(wire.PeerMessage{From: 1, Digest: &wire.Digest{Index: nextIndex}}, nil); err != nil {
		t.Fatal(err)
	}
	c.inc(1)
	x := m.r.checkAt(nextIndex)
	if !x.known || x.own != m.r.Applied().Digest || m.r.Applied().Index != nextIndex {
		t.Errorf("%+v, applied %+v", x, m.r.Applied())
	}
	if y := c.member(2).r.checkAt(nextIndex); !slices.Contains(y.heard, digestVote{3, x.own}) {
		t.Errorf("not told to member 2: %+v", y)
	}
}

// TestRandomDivergence corrupts one member's state at a time while members go down, return,
// restart, take snapshots and change leaders. In the end, all must have the same state and be
// serving.
func TestRandomDivergence(t *testing.T) {
	effort.Long(t)
	healed := uint64(0)
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		c := newTestCluster(t, []int{3, 3, 5}[seed%3], int(seed%2))
		c.snapshotEntries = 10
		for range 60 {
			c.randomEvent(rng)
		}
		for _, m := range c.members {
			m.down, m.corruptAt = false, 0
		}
		c.tickUntil(fmt.Sprintf("agreement, seed %d", seed), c.allAgree)
		for _, m := range c.members {
			healed += m.r.Consistency().Count
		}
	}
	t.Logf("%d divergences", healed)
	if healed < 10 {
		t.Errorf("only %d divergences", healed)
	}
}

func (c *testCluster) randomEvent(rng *rand.Rand) {
	m := c.members[rng.IntN(len(c.members))]
	down := slices.ContainsFunc(c.members, func(m *member) bool { return m.down })
	switch x := rng.IntN(20); {
	case x < 8:
		c.request(m.id, wire.Request{Op: wire.OpPropose, Payload: inc(), TimeoutMs: 100})
	case x < 13:
		c.tickN(rng.IntN(2 * digestTicks))
	case x == 13 && !down:
		m.down = true
	case x <= 14:
		for _, m := range c.members {
			m.down = false
		}
	case x == 15 && !m.down:
		m.start(raft.Configuration{})
	case x == 16 && !m.down:
		c.request(m.id, wire.Request{Op: wire.OpSnapshot})
	case x == 17 && !m.down:
		c.request(m.id, wire.Request{Op: wire.OpTransfer, Payload: wire.AppendTransfer(nil, c.members[rng.IntN(len(c.members))].id)})
	case !m.down && c.allStatesCorrect():
		m.corruptAt = m.a.State().Index + 1
	}
}

// allStatesCorrect reports whether all members have the correct state, and none is still scheduled
// to corrupt an entry (see member.corruptAt).
func (c *testCluster) allStatesCorrect() bool {
	for _, m := range c.members {
		if m.down || m.corruptAt != 0 || m.a.State() != c.members[0].a.State() {
			return false
		}
	}
	return true
}

func (c *testCluster) allAgree() bool {
	for _, m := range c.members {
		s := m.r.Consistency()
		if s.Diverged || s.Undecided || s.Agreed != m.r.Applied().Index || m.a.State() != c.members[0].a.State() || m.r.Leader() == 0 {
			return false
		}
	}
	return true
}
