package replica

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A follower with a full disk accepts no log entries that contain calls. It must still accept the
// first entry of a leader's term, because the leader can't serve reads until that entry is
// committed.
func TestFullFollowerTakesANewTerm(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeFollower()
	o.r.full = persist.ErrNoSpace
	last, term := o.r.Status().LastIndex, o.r.Term()
	send := func(kind raft.EntryKind) {
		o.messages = nil
		st := o.r.Status()
		o.step(raft.Message{Kind: raft.MsgAppend, From: 2, Term: term, Stream: 1, LogIndex: st.LastIndex, LogTerm: term - 1,
			Entries: []raft.Entry{{Index: st.LastIndex + 1, Term: term, Span: 1, Kind: kind}}})
	}
	send(raft.EntryBatch)
	if got := o.r.Status().LastIndex; got != last || len(o.messages) != 0 {
		t.Fatalf("a call is taken: the log ends at %d, was %d; %v", got, last, o.messages)
	}
	send(raft.EntryNoop)
	if got := o.r.Status().LastIndex; got != last+1 || len(o.messages) != 1 || o.messages[0].Kind != raft.MsgAppendReply {
		t.Fatalf("the entry of a new term is not taken: the log ends at %d, was %d; %v", got, last, o.messages)
	}
}

// The leader rejects an operator's request that relies on a member that can't store entries. It
// still removes that member.
func TestRequestsThatRelyOnAFullMember(t *testing.T) {
	for name, c := range map[string]struct {
		op      wire.Op
		payload []byte
		full    raft.ID
		refused bool
	}{
		"remove the other follower": {wire.OpMember, wire.AppendMemberChange(nil, nil, []raft.ID{3}), 2, true},
		"remove the full one":       {wire.OpMember, wire.AppendMemberChange(nil, nil, []raft.ID{3}), 3, false},
		"transfer to it":            {wire.OpTransfer, wire.AppendTransfer(nil, 2), 2, true},
		"transfer to another":       {wire.OpTransfer, wire.AppendTransfer(nil, 2), 3, false},
	} {
		o := newTestReplica(t, 3)
		o.becomeLeader()
		o.responses = nil
		o.r.SetFullMembers([]raft.ID{c.full})
		o.r.Submit(o, wire.Request{ID: 1, Op: c.op, Payload: c.payload})
		o.processOutput()
		if slices.Equal(o.responses, []string{"1 bad_argument"}) != c.refused {
			t.Errorf("%s: %q", name, o.responses)
		}
	}
}

// A learner whose disk is full is promoted neither by an operator nor by the autopilot, until it
// has space again.
func TestFullLearnerIsNotPromoted(t *testing.T) {
	c := newTestCluster(t, 1, 0)
	c.join("b", 0)
	learner := c.join("c", 0)
	c.changeMembers([]raft.ID{2}, nil)
	c.changeSetting("autopilot", 0)
	c.changeSetting("voters", 3)
	c.changeSetting("autopilot", 1)
	c.tickN(1) // the learner stores every entry, so only its report shows that it is full
	learner.r.full, learner.r.spaceIn = persist.ErrNoSpace, math.MaxInt32
	c.leader().r.SetFullMembers([]raft.ID{learner.id})

	for name, remove := range map[string][]raft.ID{"promotion": nil, "replacement": {2}} {
		change := wire.AppendMemberChange(nil, []raft.ID{learner.id}, remove)
		res, _ := c.request(c.leader().id, wire.Request{Op: wire.OpMember, Payload: change})
		if !strings.Contains(res.Message, "has a full disk") {
			t.Errorf("%s: %+v", name, res)
		}
	}
	c.tickN(5 * ticksPerSecond)
	if got := c.leader().r.Configuration().String(); got != "voters=1,2 learners=3" {
		t.Fatalf("while the learner is full: %s", got)
	}
	learner.r.spaceIn = 0
	c.leader().r.SetFullMembers(nil)
	c.wantMembers(5, "voters=1,2,3", 3)
}

// A learner may replace the full one of three voters. Once a second voter is down, it may not
// replace the leader, because it would be the only voter that can store entries.
func TestReplacementBesideAFullVoter(t *testing.T) {
	c := newTestCluster(t, 1, 0)
	c.join("b", 3)
	other := c.join("c", 3)
	c.wantMembers(5, "voters=1,2,3", 3)
	c.changeSetting("autopilot", 0)
	c.join("d", 0)
	c.leader().r.SetFullMembers([]raft.ID{2})

	other.down = true
	c.tickN(3 * ticksPerSecond)
	change := wire.AppendMemberChange(nil, []raft.ID{4}, []raft.ID{1})
	if res, _ := c.request(1, wire.Request{Op: wire.OpMember, Payload: change}); !strings.Contains(res.Message, "only 1 of the 3 resulting voters are reachable and can store entries") {
		t.Fatalf("replacing the leader: %+v", res)
	}
	other.down = false
	c.tickN(ticksPerSecond)
	c.changeMembers([]raft.ID{4}, []raft.ID{2})
	c.wantMembers(1, "voters=1,3,4 removed=2", 3)
}
