package replica

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// voter is one member of a three-member cluster, tested in isolation. The test sends it vote
// requests, and can fill its disk. The test also performs the member's disk writes, and so controls
// when they complete.
type voter struct {
	t                *testing.T
	disk             *persist.MemFS
	store            *Store
	driver           *Driver
	voteTerms        []raft.Term // the term of each vote that was sent
	acks             []ack       // the acknowledgements that were sent
	heartbeatReplies int         // the number of heartbeat responses that were sent
}

func newVoter(t *testing.T) *voter {
	v := &voter{t: t, disk: persist.NewMemFS()}
	dir, rec := openSmallStore(t, v.disk)
	v.store = NewStore(dir, Fsync, luafsm.Options{})
	var config raft.Configuration
	for id := raft.ID(1); id <= 3; id++ {
		config.Members = append(config.Members, raft.Member{ID: id, Role: raft.Voter})
	}
	v.must(v.store.Found(rec, config))
	var err error
	v.driver, _, err = Start(Config{Self: config.Members[0], Raft: raft.Config{ID: 1, ElectionTicks: 30, HeartbeatTicks: 5}}, v.store, rec, v.send, &testReplica{})
	v.must(err)
	v.nextSave()
	return v
}

func (v *voter) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

func (v *voter) send(_ raft.ID, m wire.PeerMessage) bool {
	if m.Raft != nil && m.Raft.Kind == raft.MsgVoteReply && !m.Raft.Reject {
		v.voteTerms = append(v.voteTerms, m.Raft.Term)
	}
	if m.Raft != nil && m.Raft.Kind == raft.MsgAppendReply && !m.Raft.Reject {
		v.acks = append(v.acks, ack{m.Raft.LogIndex, m.Raft.Term})
	}
	if m.Raft != nil && m.Raft.Kind == raft.MsgHeartbeatReply {
		v.heartbeatReplies++
	}
	return true
}

// nextSave processes the driver's outputs until one of them has data to write to disk, and returns
// that data. If no output has any, it returns an empty Save.
func (v *voter) nextSave() raft.Save {
	v.t.Helper()
	for {
		out := v.driver.Next()
		if out == nil || !out.Save.Empty() {
			if out == nil {
				return raft.Save{}
			}
			return out.Save
		}
	}
}

// requestVote delivers a vote request from member 2. It checks that the member grants the vote.
func (v *voter) requestVote(term raft.Term) {
	v.t.Helper()
	v.must(v.driver.Step(wire.PeerMessage{From: 2, Raft: &raft.Message{Kind: raft.MsgVote, From: 2, To: 1, Term: term, LogIndex: 3, LogTerm: 1}}, nil))
	save := v.nextSave()
	if save.HardState == nil || save.HardState.Vote != 2 || save.HardState.Term != term {
		v.t.Fatalf("asked for a vote in term %d, it saves %+v", term, save.HardState)
	}
}

// finish executes and ends a write, and returns its error.
func (v *voter) finish(w *Write) error {
	v.t.Helper()
	w.Do()
	v.must(v.driver.EndWrite(w))
	return w.Err
}

// nextWritten returns a driver's next output, after writing what that output has to save.
func nextWritten(t testing.TB, d *Driver) *Output {
	t.Helper()
	out := d.Next()
	if w := d.BeginWrite(); w != nil {
		w.Do()
		if err := d.EndWrite(w); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

func (v *voter) want(when string, votes ...raft.Term) {
	v.t.Helper()
	if !slices.Equal(v.voteTerms, votes) {
		v.t.Fatalf("%s: votes of terms %v have left, want %v", when, v.voteTerms, votes)
	}
}

// A vote is durable before it is sent, even if other writes are in flight. A member that forgot its
// vote in a crash could vote for another candidate in the same term.
func TestVoteIsSentWhenDurable(t *testing.T) {
	v := newVoter(t)
	v.requestVote(2)
	first := v.driver.BeginWrite()
	v.requestVote(3)
	v.nextSave()
	v.want("before a write")
	v.must(v.finish(first))
	v.want("behind the first write", 2)
	v.nextSave()
	v.want("behind the first write and another turn", 2)
	v.must(v.finish(v.driver.BeginWrite()))
	v.want("behind both", 2, 3)
}

// A member must not send a vote that it could not save because its disk is full. Once there is
// space again, it must respond to new vote requests as usual.
func TestFullDiskHoldsBackVotes(t *testing.T) {
	v := newVoter(t)
	v.disk.SetSpace(0)
	term, full := raft.Term(2), error(nil)
	for ; full == nil; term++ {
		v.requestVote(term)
		was := len(v.voteTerms)
		full = v.finish(v.driver.BeginWrite())
		if left := len(v.voteTerms) > was; left != (full == nil) {
			t.Fatalf("term %d: the vote left: %v; the write: %v", term, left, full)
		}
	}
	if !errors.Is(full, persist.ErrNoSpace) || v.driver.Full() == nil || v.driver.Refusal() == "" {
		t.Fatalf("%v; the driver says %v, callers are told %q", full, v.driver.Full(), v.driver.Refusal())
	}
	left := fmt.Sprint(v.voteTerms)
	v.disk.SetSpace(-1)
	for range spaceEveryMs / TickMs {
		v.must(v.driver.Tick())
	}
	if v.driver.Full() != nil || v.driver.Refusal() != "" {
		t.Fatalf("with space again: %v", v.driver.Full())
	}
	if fmt.Sprint(v.voteTerms) != left {
		t.Fatalf("a vote of long ago leaves: %v, before %v", v.voteTerms, left)
	}
	v.requestVote(term)
	v.must(v.finish(v.driver.BeginWrite()))
	if v.voteTerms[len(v.voteTerms)-1] != term {
		t.Fatalf("no vote in term %d: %v", term, v.voteTerms)
	}
}

// A member can't save a new term, because its disk is full. It must drop the outgoing messages that
// depend on that term, here heartbeat responses. If it queued them, they would wait forever,
// because no later write to disk would release them.
func TestFullDiskDropsDependentMessages(t *testing.T) {
	v := newVoter(t)
	v.disk.SetSpace(0)
	term := raft.Term(1)
	for full := error(nil); full == nil; {
		term++
		v.requestVote(term)
		full = v.finish(v.driver.BeginWrite())
	}
	heartbeat := func() {
		v.must(v.driver.Step(wire.PeerMessage{From: 2, Raft: &raft.Message{Kind: raft.MsgHeartbeat, From: 2, To: 1, Term: term, Round: 1}}, nil))
		if save := v.nextSave(); !save.Empty() {
			t.Fatalf("a heartbeat makes it save %+v", save)
		}
	}
	was := v.heartbeatReplies
	for range 10 {
		heartbeat()
	}
	if n := len(v.driver.waiting); n != 0 || v.heartbeatReplies != was {
		t.Fatalf("%d messages wait for space, %d have left", n, v.heartbeatReplies-was)
	}
	v.disk.SetSpace(-1)
	for range spaceEveryMs / TickMs {
		v.must(v.driver.Tick())
	}
	heartbeat()
	if v.heartbeatReplies != was+1 {
		t.Fatalf("with space again %d heartbeats are answered, want 1", v.heartbeatReplies-was)
	}
}
