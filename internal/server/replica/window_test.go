package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// submitSizedCall submits a call from the client with the given session id. The call is about size
// bytes long, and has a timeout of one second.
func (o *testReplica) submitSizedCall(session, id uint64, size int) {
	args := codec.AppendString(codec.AppendArrayLen(nil, 1), strings.Repeat("x", size))
	o.submit(id, 1000, command.AppendIn(nil, command.AppendCall(nil, 0, 0, "o", "m", args), session, id, 0))
	o.processOutput()
}

func TestLeaderAdmitsWhatTheLinkCommits(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	start := o.r.Status().LastIndex
	wantCallsInLog := func(want raft.Index) {
		t.Helper()
		if got := o.r.Status().LastIndex - start; got != want {
			t.Fatalf("%d calls are in the log, want %d", got, want)
		}
	}
	for id := range uint64(8) {
		o.submitSizedCall(1, 1+id, windowBytesMin/2)
	}
	o.submitSizedCall(2, 100, 10)
	wantCallsInLog(2)

	// Committing the first two calls lets the leader accept more. The second client's small call
	// (id 100) must get into the log ahead of most of the first client's large calls.
	o.ackAll(2)
	if got := o.committedRequestIDs(); slices.Index(got, 100) != 3 {
		t.Errorf("committed in the order %v", got)
	}
	wantCallsInLog(9)
}

func TestCallsBeyondTheWindowAreRejectedInTime(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.submitSizedCall(1, 1, windowBytesMin)
	o.submitSizedCall(1, 2, 10)
	for range 45 {
		o.tickN(1)
		o.step(raft.Message{Kind: raft.MsgHeartbeatReply, From: 2, Term: o.r.Term(), Stream: 2, Round: 1})
	}
	o.wantResponses("2 overloaded")
}

func TestFollowerForwardsWhatTheLinkCarries(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeFollower()
	var ids []uint64
	wantForwarded := func(want string) {
		t.Helper()
		var serials []uint64
		for _, p := range o.peerMessages {
			if f := p.msg.Forward; f != nil {
				h, _, _ := command.Split(f.Payload)
				serials, ids = append(serials, h.Serial), append(ids, f.ID)
			}
		}
		o.peerMessages = nil
		if fmt.Sprint(serials) != want {
			t.Fatalf("forwarded %v, want %s", serials, want)
		}
	}
	for id := range uint64(4) {
		o.submitSizedCall(1, 1+id, windowBytesMin)
	}
	o.submitSizedCall(1, 5, 10) // this small call waits behind its own client's large calls
	o.submitSizedCall(2, 6, 10) // another client's small call overtakes them
	o.submitSizedCall(3, 7, windowBytesMin)
	wantForwarded("[1 6]")

	reply := func(id uint64) {
		if err := o.r.Step(wire.PeerMessage{From: 2, ForwardReply: &wire.ForwardReply{ID: id, Result: command.AppendOK(nil, 1, nil)}}, nil); err != nil {
			t.Fatal(err)
		}
		o.processOutput()
	}
	reply(ids[0])
	wantForwarded("[2]")
	// The limit on forwarded bytes in flight has doubled by now, so this response makes room for
	// two calls.
	reply(ids[2])
	wantForwarded("[7 3]")
	o.wantResponses("1 ok", "2 ok")

	o.tickN(25)
	o.wantResponses("4 overloaded", "5 overloaded")
	if f := o.r.forwarding; f.queued != (Backlog{}) || len(f.queues)+len(f.turns) != 0 {
		t.Errorf("left over: %+v", f)
	}
}

// If a follower applies entries more slowly than they arrive, its Backlogged method returns true,
// which tells the node to stop reading from the network. This must happen while the follower still
// has room for an entry that is already in flight, so that the entry is not discarded.
func TestFollowerHoldsBackBeforeItDiscards(t *testing.T) {
	const size = 16 << 20
	o := newTestReplica(t, 3)
	o.becomeFollower()
	data, prevTerm := make([]byte, size), raft.Term(1)
	receive := func() {
		t.Helper()
		last, term := o.r.Status().LastIndex, o.r.Term()
		o.step(raft.Message{Kind: raft.MsgAppend, From: 2, Term: term, LogIndex: last, LogTerm: prevTerm, Commit: last + 1,
			Entries: []raft.Entry{{Index: last + 1, Term: term, Span: 1, Kind: raft.EntryBatch, Data: data}}})
		prevTerm = term
		if o.r.Status().LastIndex == last {
			t.Fatalf("the entry after %d was discarded", last)
		}
	}
	for !o.r.Backlogged() {
		receive()
	}
	receive()
	o.r.Done(Done{Applied: o.r.Applied(), Bytes: 2 * size})
	if o.r.Backlogged() {
		t.Error("still held back after the applier has made progress")
	}
}

// takeForwarded returns the requests that the replica has sent to the leader since this method was
// last called. They are split into client calls and probes, which are the status requests that
// measure the link's delay.
func (o *testReplica) takeForwarded() (calls, probes []*wire.Request) {
	for _, p := range o.peerMessages {
		switch f := p.msg.Forward; {
		case f == nil:
		case f.Op == wire.OpStatus:
			probes = append(probes, f)
		default:
			calls = append(calls, f)
		}
	}
	o.peerMessages = nil
	return calls, probes
}

// respond simulates the leader's responses to forwarded requests.
func (o *testReplica) respond(requests ...*wire.Request) {
	o.t.Helper()
	for _, f := range requests {
		if err := o.r.Step(wire.PeerMessage{From: 2, ForwardReply: &wire.ForwardReply{ID: f.ID, Result: command.AppendOK(nil, 1, nil)}}, nil); err != nil {
			o.t.Fatal(err)
		}
	}
	o.processOutput()
}

// A follower has a slow link to the leader. It must reject a call that would time out on the way,
// even if few other calls are in flight. It forwards calls with longer timeouts, but subtracts the
// link's delay from the timeout.
func TestFollowerRejectsWhatCannotArriveInTime(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeFollower()
	small := command.AppendCall(nil, 0, 0, "o", "m", nil)
	o.submitSizedCall(1, 1, windowBytesMin/2)
	o.tickN(25)
	large, probes := o.takeForwarded()
	if len(probes) == 0 {
		t.Fatal("a busy link is not probed")
	}
	o.respond(probes[0]) // the first probe took 400 ms, which becomes the link's estimated delay
	o.submit(2, 400, small)
	o.submit(3, 2000, small)
	o.wantResponses("2 overloaded")
	calls, _ := o.takeForwarded()
	if len(calls) != 1 || calls[0].TimeoutMs != 1600 {
		t.Fatalf("forwarded %+v, want one call with 1600 ms", calls)
	}

	// Once the link is idle, calls with a short timeout are forwarded again, and the probes stop.
	o.respond(slices.Concat(probes[1:], large, calls)...)
	o.wantResponses("1 ok", "3 ok")
	o.tickN(1)
	o.submit(4, 100, small)
	o.wantResponses()
	o.tickN(3)
	if calls, probes = o.takeForwarded(); len(calls) != 1 || len(probes) != 0 {
		t.Errorf("an idle link carried %d calls and %d probes", len(calls), len(probes))
	}
}

// A follower queues calls while it has too many forwarded bytes in flight. A call with a very short
// timeout must be rejected at once instead, because its deadline could pass before the follower
// next checks the queue.
func TestFollowerDoesNotHoldAShortCall(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeFollower()
	o.submitSizedCall(1, 1, windowBytesMin)
	o.submit(2, 80, command.AppendCall(nil, 0, 0, "o", "m", make([]byte, queuedBytesMin)))
	o.wantResponses("2 overloaded")
}

// A follower rejects a call if the link to the leader is too slow for the call to meet its
// deadline. It must not mistake a slow call for a slow link. Here one forwarded call gets no
// response for a long time, but the leader responds promptly to the probes that measure the link's
// delay. The follower must therefore forward the next call, even though that call's timeout is only
// 100 ms.
func TestSlowCallsAreNotASlowLink(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeFollower()
	o.submitSizedCall(1, 1, windowBytesMin/2)
	for range 25 {
		o.tickN(1)
		_, probes := o.takeForwarded()
		o.respond(probes...)
	}
	o.submit(2, 100, command.AppendCall(nil, 0, 0, "o", "m", nil))
	o.wantResponses()
	if calls, _ := o.takeForwarded(); len(calls) != 1 {
		t.Errorf("forwarded %d calls, want 1", len(calls))
	}
}

// This test simulates a follower that is so short of CPU time that it ticks only once per 200 ms.
// The follower must measure deadlines with the clock, not by counting ticks, so that it still
// rejects a queued call before the client's timeout.
func TestDeadlinesSurviveLostTicks(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeFollower()
	o.msPerTick = 200
	o.submitSizedCall(1, 1, windowBytesMin)
	o.submitSizedCall(1, 2, windowBytesMin)
	o.tickN(3)
	o.wantResponses("2 overloaded")
	o.tickN(2)
	o.wantResponses("1 timeout")
}
