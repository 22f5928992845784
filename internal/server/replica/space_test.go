package replica

import (
	"slices"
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
