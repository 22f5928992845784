package replica

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// readReplica wraps a testReplica with helpers for testing reads. The replica's monotonic clock
// advances only when the test calls setTime.
type readReplica struct {
	*testReplica
	lastQueryID uint64
}

func newReadReplica(t *testing.T) *readReplica {
	o := &readReplica{testReplica: newTestReplicaWith(t, 3, raft.Config{PromiseMs: 600, LeaseMs: 480})}
	o.msPerTick = 0
	o.setTime(600)
	return o
}

func (o *readReplica) setTime(ms uint64) { o.r.SetClocks(0, ms) }

// submitQuery submits a query and reports whether it is served immediately.
func (o *readReplica) submitQuery(mode wire.Mode) bool {
	o.works, o.messages = nil, nil
	o.lastQueryID++
	o.r.Submit(o, wire.Request{ID: o.lastQueryID, Op: wire.OpQuery, Mode: mode, TimeoutMs: 5000})
	o.processOutput()
	return o.lastQueryServed()
}

// lastQueryServed reports whether the last query has been passed to the applier.
func (o *readReplica) lastQueryServed() bool {
	for _, w := range o.works {
		for _, q := range w.Queries {
			if w.Kind == WorkRead && q.Ticket.ID == o.lastQueryID {
				return true
			}
		}
	}
	return false
}

// ackHeartbeats makes member 2 respond to the heartbeats that the leader has sent to it.
func (o *readReplica) ackHeartbeats() {
	o.t.Helper()
	messages := o.messages
	o.messages = nil
	for _, m := range messages {
		if m.Kind == raft.MsgHeartbeat && m.To == 2 && m.Round != 0 {
			o.step(raft.Message{Kind: raft.MsgHeartbeatReply, From: 2, Term: m.Term, Stream: m.Stream, Round: m.Round, Sent: m.Sent})
		}
	}
}

// respondWithReadIndex simulates the leader, member 2, responding to all pending read index
// requests with the given index.
func (o *readReplica) respondWithReadIndex(index raft.Index) {
	o.t.Helper()
	messages := o.messages
	o.messages = nil
	for _, m := range messages {
		if m.Kind == raft.MsgRead {
			o.step(raft.Message{Kind: raft.MsgReadReply, From: 2, Term: m.Term, Round: m.Round, LogIndex: index})
		}
	}
}

// advanceHeartbeat advances time until the leader sends its next heartbeat, and makes member 2
// acknowledge that heartbeat.
func (o *readReplica) advanceHeartbeat() {
	o.t.Helper()
	o.messages = nil
	o.tickN(5)
	o.ackHeartbeats()
}

// While the leader's lease is valid, a lease read needs no round of heartbeats to confirm
// leadership. The lease must expire by the monotonic clock, not by counting ticks, because a paused
// process gets no ticks. A leader that was paused past the expiry must therefore confirm its
// leadership again (scenarios 32 and 72 in raft/testdata/README.md).
func TestLeaseReads(t *testing.T) {
	o := newReadReplica(t)
	o.becomeLeader()
	o.setTime(1000)
	o.advanceHeartbeat()
	if !o.submitQuery(wire.Lease) {
		t.Error("no answer by lease")
	}
	if o.submitQuery(wire.Linearizable) {
		t.Error("a linearizable read was answered without a round")
	}
	o.ackHeartbeats()
	if !o.lastQueryServed() {
		t.Error("no answer after the round")
	}
	o.setTime(1479)
	if !o.submitQuery(wire.Lease) {
		t.Error("no answer by lease in its last millisecond")
	}
	o.setTime(1480)
	if o.submitQuery(wire.Lease) {
		t.Fatal("answered by a lease that was over")
	}
	o.ackHeartbeats()
	if !o.lastQueryServed() {
		t.Error("no answer after the round that stood in for the lease")
	}
	if !o.submitQuery(wire.Lease) {
		t.Error("that round gave no lease")
	}
}

// A deposed leader that resumes after a pause serves no lease reads, even before it hears of the
// new leader (scenarios 29 and 32 in raft/testdata/README.md).
func TestLeaseOfTheDeposed(t *testing.T) {
	o := newReadReplica(t)
	o.becomeLeader()
	o.advanceHeartbeat()
	if !o.submitQuery(wire.Lease) {
		t.Fatal("no answer by lease")
	}
	o.setTime(10_000)
	if o.submitQuery(wire.Lease) {
		t.Fatal("answered by a lease that was over")
	}
	o.becomeFollower()
	if o.lastQueryServed() {
		t.Fatal("answered by a lease that was over")
	}
	o.tickN(1)
	// The replica asks the new leader for a read index, and serves the read once it has the
	// response.
	o.respondWithReadIndex(2)
	if !o.lastQueryServed() {
		t.Error("no answer by the new leader's word")
	}
}

// To serve a lease read, a follower asks the leader for a read index, which the leader may answer
// from its lease. The follower must not serve the read until it has applied that index (scenario 31
// in raft/testdata/README.md).
func TestLeaseAtAFollower(t *testing.T) {
	o := newReadReplica(t)
	o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 2, Term: 2})
	if o.submitQuery(wire.Lease) {
		t.Fatal("answered without the leader's word")
	}
	var asked []raft.Message
	for _, m := range o.messages {
		if m.Kind == raft.MsgRead {
			asked = append(asked, m)
		}
	}
	if len(asked) != 1 || !asked[0].Lease {
		t.Fatalf("questions %+v", asked)
	}
	o.step(raft.Message{Kind: raft.MsgReadReply, From: 2, Term: 2, Round: asked[0].Round, LogIndex: 2, Lease: true})
	if o.lastQueryServed() {
		t.Fatal("answered below the read index")
	}
	o.step(raft.Message{Kind: raft.MsgAppend, From: 2, Term: 2, LogIndex: 1, LogTerm: 1, Commit: 2,
		Entries: []raft.Entry{{Index: 2, Term: 2, Span: 1, Kind: raft.EntryNoop}}})
	if !o.lastQueryServed() {
		t.Error("no answer at the read index")
	}
}

// A bounded read accepts a result that is out of date by at most a given time. It may reuse an
// earlier read index if the member requested that index within this time, by the member's own
// monotonic clock. Otherwise the read needs a new read index from the leader, and fails if there is
// no leader.
func TestBoundedReads(t *testing.T) {
	const bound = 500
	bounded := wire.Bounded(bound * time.Millisecond)
	o := newReadReplica(t)
	o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 2, Term: 2})
	o.setTime(1000)
	if o.submitQuery(bounded) {
		t.Fatal("answered without any word of a leader")
	}
	// The read index was requested at 1000 ms and arrives at 1300 ms. Its age must be counted from
	// the request, not from the response.
	o.setTime(1300)
	o.respondWithReadIndex(1)
	if !o.lastQueryServed() {
		t.Fatal("no answer after the round")
	}
	o.setTime(1499)
	if !o.submitQuery(bounded) {
		t.Error("no answer within the bound")
	}
	if o.submitQuery(wire.Bounded((bound - 1) * time.Millisecond)) {
		t.Error("answered behind the bound of another reader")
	}
	if o.submitQuery(wire.Bounded(0)) {
		t.Error("answered without a round although nothing may be missing")
	}
	o.setTime(1500)
	if o.submitQuery(bounded) {
		t.Error("answered behind the bound")
	}
	o.responses = nil
	o.r.LostPeer(2)
	o.processOutput()
	o.tickN(1)
	if len(o.responses) == 0 {
		t.Error("reads whose bound can't be met wait without a leader")
	}
	for _, a := range o.responses {
		if a[len(a)-len("no_leader"):] != "no_leader" {
			t.Errorf("answer %q", a)
		}
	}
	if !o.submitQuery(wire.Bounded(time.Hour)) {
		t.Error("no answer within a wide bound because the leader is gone")
	}
}

// A follower may be unable to catch up for a long time, for example because its disk is full. It
// then fails waiting reads with no_leader, so that their clients try another member.
func TestReadAtLaggingFollower(t *testing.T) {
	o := newReadReplica(t)
	o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 2, Term: 2})
	o.submitQuery(wire.Linearizable)
	o.respondWithReadIndex(9)
	o.setTime(600 + behindMs)
	o.tickN(100 / TickMs)
	if len(o.responses) != 0 {
		t.Fatalf("answered at once: %q", o.responses)
	}
	o.setTime(600 + behindMs + expireEveryMs)
	o.tickN(100 / TickMs)
	o.wantResponses("1 no_leader")
}

// A dry run on a follower must see every acknowledged call, or it could pass a deploy that fails
// on the real state.
func TestCheckWaitsForTheReadIndex(t *testing.T) {
	o := newReadReplica(t)
	check := func(mode wire.Mode) {
		o.works, o.messages, o.responses = nil, nil, nil
		o.r.Submit(o, wire.Request{ID: 1, Op: wire.OpCheck, Mode: mode, TimeoutMs: 5000, Payload: inc()})
		o.processOutput()
	}
	started := func() bool {
		return slices.ContainsFunc(o.works, func(w Work) bool { return w.Kind == WorkDryRun })
	}

	check(wire.Linearizable)
	o.wantResponses("1 no_leader")
	check(wire.Stale)
	if !started() {
		t.Error("a stale check waits for a leader")
	}
	o.r.Tried(DryRun{Ticket: Ticket{To: o}, Payload: inc(), Result: command.AppendOK(nil, 1, nil)})

	o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 2, Term: 2})
	check(wire.Linearizable)
	o.respondWithReadIndex(9)
	if started() {
		t.Error("the dry run started before the follower had the entries up to the read index")
	}
	check(wire.Linearizable)
	o.respondWithReadIndex(1)
	if !started() {
		t.Error("the dry run did not start, although the follower is up to date")
	}
}

// TestBoundedReadsIgnoreLeases checks that bounded reads do not reuse a lease-based read index, because they
// must not depend on other members' clocks.
func TestBoundedReadsIgnoreLeases(t *testing.T) {
	o := newReadReplica(t)
	o.becomeLeader()
	o.advanceHeartbeat()
	if !o.submitQuery(wire.Lease) {
		t.Fatal("no answer by lease")
	}
	if o.submitQuery(wire.Bounded(time.Hour)) {
		t.Error("answered by what a lease told")
	}
}

// If the Raft core has too many reads in flight, it drops the next read immediately. The replica
// must retry that read, but not before the next tick, because immediate retries would loop forever.
func TestDroppedReadIsRetriedOnNextTick(t *testing.T) {
	for name, c := range map[string]struct{ setUp, confirmReads func(*readReplica) }{
		"leader":   {func(o *readReplica) { o.becomeLeader() }, (*readReplica).ackHeartbeats},
		"follower": {func(o *readReplica) { o.becomeFollower() }, func(o *readReplica) { o.respondWithReadIndex(1) }},
	} {
		for _, mode := range []wire.Mode{wire.Linearizable, wire.Lease} {
			o := newReadReplica(t)
			c.setUp(o)
			for range 1 << 16 {
				o.r.raft.Read()
			}
			o.lastQueryID++
			o.r.Submit(o, wire.Request{ID: o.lastQueryID, Op: wire.OpQuery, Mode: mode, TimeoutMs: 5000})
			for n := 0; o.r.Next() != nil; n++ {
				if n == 100 {
					t.Fatalf("%s, %v: the turn goes on after %d outputs", name, mode, n)
				}
			}
			c.confirmReads(o) // completes the reads in flight, which makes room for the retry
			if o.lastQueryServed() {
				t.Fatalf("%s, %v: an answer to older reads serves this one", name, mode)
			}
			o.tickN(1)
			c.confirmReads(o)
			if !o.lastQueryServed() {
				t.Errorf("%s, %v: the read is not asked again", name, mode)
			}
		}
	}
}

// When the applier lags, the replica stops accepting entries, so memory stays bounded. The dropped
// entries are resent later (scenario 28 in raft/testdata/README.md).
func TestLaggingApplier(t *testing.T) {
	o := newTestReplica(t, 3)
	index := raft.Index(1)
	send := func() raft.Index {
		e := raft.Entry{Index: index + 1, Term: 2, Span: 1, Kind: raft.EntryBatch, Data: make([]byte, 32<<20)}
		o.step(raft.Message{Kind: raft.MsgAppend, From: 2, Term: 2, LogIndex: index, LogTerm: min(raft.Term(index), 2), Commit: index + 1, Entries: []raft.Entry{e}})
		return o.r.Status().LastIndex
	}
	for send() == index+1 {
		if index++; index > 10 {
			t.Fatalf("%d entries of 32 MiB were taken, none is applied", index)
		}
	}
	if o.r.unapplied <= UnappliedBytesMax {
		t.Errorf("%d bytes are unapplied", o.r.unapplied)
	}
	o.r.Done(Done{Applied: Applied{Index: index}, Bytes: o.r.unapplied})
	if send() != index+1 {
		t.Error("nothing is taken although all is applied")
	}
	o = newTestReplica(t, 3)
	o.becomeLeader()
	o.r.unapplied = UnappliedBytesMax + 1
	o.call(1)
	o.wantResponses("1 overloaded")
	o.r.unapplied = 0
	// The number of unapplied calls is limited too, however small they are.
	o.r.emitted = o.r.applied.Index + UnappliedCallsMax + 1
	o.call(2)
	o.wantResponses("2 overloaded")
}

// The total size of the queries that wait for a read index is limited. A query must stop counting
// towards that limit when it is served or times out.
func TestReadBytesAreBounded(t *testing.T) {
	o := newReadReplica(t)
	o.becomeLeader()
	size := o.r.budget.Queue()/4 + 1
	submit := func(mode wire.Mode) {
		o.lastQueryID++
		o.r.Submit(o, wire.Request{ID: o.lastQueryID, Op: wire.OpQuery, Mode: mode, TimeoutMs: 100, Payload: make([]byte, size)})
	}
	fill := func() {
		o.responses = nil
		for range 4 {
			submit(wire.Linearizable)
		}
		o.processOutput()
		if len(o.responses) != 1 || o.r.reads.bytes != 3*size {
			t.Fatalf("answers %v, %d bytes wait", o.responses, o.r.reads.bytes)
		}
	}
	fill()
	o.advanceHeartbeat()
	if o.r.reads.bytes != 0 || o.r.reads.count != 0 {
		t.Fatalf("answered: %d bytes of %d queries wait", o.r.reads.bytes, o.r.reads.count)
	}
	fill()
	o.setTime(600 + 100 + expireEveryMs)
	o.tickN(1)
	if o.r.reads.bytes != 0 || o.r.reads.count != 0 {
		t.Fatalf("expired: %d bytes of %d queries wait", o.r.reads.bytes, o.r.reads.count)
	}
}

// The empty read queues that are kept for reuse must fit their share of a small node's budget, and
// must not keep their queries' payloads alive.
func TestSpareReadQueuesFitTheBudget(t *testing.T) {
	r := &Replica{budget: NewBudget(64<<20, Memory)}
	var finished [][]Query
	for range 2 * spareQueuesMax {
		finished = append(finished, append(make([]Query, 0, spareQueueQueries), Query{Payload: []byte("x")}))
	}
	r.reuseQueues(finished)
	if kept := len(r.spareQueues) * spareQueueQueries * int(reflect.TypeFor[Query]().Size()); kept == 0 || kept > r.budget.Queue() {
		t.Errorf("kept %d bytes of queues; the limit is %d", kept, r.budget.Queue())
	}
	for _, queue := range r.spareQueues {
		if len(queue) > 0 || queue[:1][0].Payload != nil {
			t.Fatal("a spare queue still holds a query")
		}
	}
}
