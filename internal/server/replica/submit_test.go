package replica

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// testReplica runs a single replica, which is member 1 of its cluster. The test plays the other
// members and the applier (the goroutine that applies committed entries to the state machine). Log
// writes count as durable immediately.
type testReplica struct {
	Effects
	t            *testing.T
	r            *Driver
	store        *Store
	now          int64
	monotonicMs  uint64
	msPerTick    uint64 // how many milliseconds each tick adds to the monotonic clock
	messages     []raft.Message
	peerMessages []peerSend
	works        []Work
	responses    []string // responses as "id code", in order
	lastMessage  string   // the error text of the latest response
}

const wallStart = 1_800_000_000_000

func newTestReplica(t *testing.T, voters int) *testReplica {
	return newTestReplicaWith(t, voters, raft.Config{})
}

// newTestReplicaWith is like newTestReplica, but takes additional Raft settings from raftConfig.
func newTestReplicaWith(t *testing.T, voters int, raftConfig raft.Config) *testReplica {
	var config raft.Configuration
	for i := 1; i <= voters; i++ {
		config.Members = append(config.Members, raft.Member{ID: raft.ID(i), Role: raft.Voter})
	}
	return newTestReplicaIn(t, config, raftConfig)
}

// newTestReplicaIn starts a replica as the first member of the given configuration. That member
// must have the id 1.
func newTestReplicaIn(t *testing.T, config raft.Configuration, core raft.Config) *testReplica {
	o := &testReplica{t: t, now: wallStart, msPerTick: TickMs}
	var err error
	core.ID, core.ElectionTicks, core.HeartbeatTicks, core.UncommittedBytesMax = 1, 30, 5, 4<<20
	dir, rec := openSmallStore(t, persist.NewMemFS())
	o.store = NewStore(dir, Memory, luafsm.Options{})
	if err := o.store.Found(rec, config); err != nil {
		t.Fatal(err)
	}
	o.r, _, err = Start(Config{Self: config.Members[0], Raft: core, Seed: 1 << 63, Runs: 1}, o.store, rec, o.send, o)
	if err != nil {
		t.Fatal(err)
	}
	o.r.SetClocks(o.now, 0)
	o.processOutput()
	return o
}

// Users implements Effects and does nothing. The tests never reach the interface's other methods,
// so testReplica leaves them unimplemented.
func (o *testReplica) Users(access.Users) {}

// Reply implements Replier.
func (o *testReplica) Reply(id uint64, result []byte) {
	d := codec.NewDecoder(result)
	res, err := command.DecodeResult(&d)
	if err != nil {
		o.t.Fatalf("answer to %d: %v", id, err)
	}
	o.responses = append(o.responses, fmt.Sprintf("%d %v", id, res.Code))
	o.lastMessage = res.Message
}

// send records a message from the replica to a peer, instead of delivering it. Raft messages are
// appended to o.messages, and all others to o.peerMessages.
func (o *testReplica) send(to raft.ID, m wire.PeerMessage) bool {
	if m.Raft != nil {
		o.messages = append(o.messages, *m.Raft)
	} else {
		o.peerMessages = append(o.peerMessages, peerSend{to, m})
	}
	return true
}

// processOutput drains the replica's pending output. It saves new log data to the store, and
// appends the work items for the applier to o.works.
func (o *testReplica) processOutput() {
	o.t.Helper()
	for out := nextWritten(o.t, o.r); out != nil; out = nextWritten(o.t, o.r) {
		o.works = append(o.works, out.Work...)
	}
}

// step delivers a Raft message from a peer.
func (o *testReplica) step(m raft.Message) {
	o.t.Helper()
	m.To = 1
	if err := o.r.Step(wire.PeerMessage{From: m.From, Raft: &m}, nil); err != nil {
		o.t.Fatal(err)
	}
	o.processOutput()
}

func (o *testReplica) tick() {
	o.t.Helper()
	if err := o.r.Tick(); err != nil {
		o.t.Fatal(err)
	}
}

func (o *testReplica) tickN(n int) {
	for range n {
		o.now += TickMs
		o.monotonicMs += o.msPerTick
		o.r.SetClocks(o.now, o.monotonicMs)
		o.tick()
		o.processOutput()
	}
}

// becomeLeader makes the replica win an election and commit the first entry of its term.
func (o *testReplica) becomeLeader() {
	o.t.Helper()
	o.winElection()
	o.ackAll(2)
}

// winElection makes the replica the leader with the vote of member 2. Member 2 then reports a wall
// clock time that agrees with the replica's own.
func (o *testReplica) winElection() {
	o.t.Helper()
	o.winElectionWithoutClock()
	o.deliverClockReport(2, o.now)
}

// winElectionWithoutClock makes the replica the leader with the vote of member 2. Unlike in
// winElection, member 2 does not report its wall clock time to the new leader.
func (o *testReplica) winElectionWithoutClock() {
	o.t.Helper()
	for i := 0; o.r.State() != raft.Leader; i++ {
		if i > 200 {
			o.t.Fatalf("no leader after %d ticks", i)
		}
		o.tickN(1)
		for _, m := range o.messages {
			switch {
			case m.To == 2 && m.Kind == raft.MsgPreVote:
				o.step(raft.Message{Kind: raft.MsgPreVoteReply, From: 2, Term: m.Term})
			case m.To == 2 && m.Kind == raft.MsgVote:
				o.step(raft.Message{Kind: raft.MsgVoteReply, From: 2, Term: m.Term})
			}
		}
	}
}

// ackAll makes a follower acknowledge everything that the leader has sent to it.
func (o *testReplica) ackAll(from raft.ID) {
	o.t.Helper()
	for range 3 {
		messages := o.messages
		o.messages = nil
		for _, m := range messages {
			if m.To != from || m.Kind != raft.MsgAppend {
				continue
			}
			last := m.LogIndex
			if n := len(m.Entries); n > 0 {
				last = m.Entries[n-1].Index
			}
			o.step(raft.Message{Kind: raft.MsgAppendReply, From: from, Term: m.Term, Stream: m.Stream, LogIndex: last})
		}
	}
}

// becomeFollower turns the replica into a follower, by sending it a heartbeat from member 2 as the
// leader of a later term.
func (o *testReplica) becomeFollower() {
	o.t.Helper()
	o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 2, Term: o.r.Term() + 1})
	if o.r.Leader() != 2 {
		o.t.Fatalf("follows %d", o.r.Leader())
	}
}

func (o *testReplica) submit(id uint64, timeoutMs uint32, payload []byte) {
	o.r.Submit(o, wire.Request{ID: id, Op: wire.OpPropose, TimeoutMs: timeoutMs, Payload: payload})
}

func (o *testReplica) call(id uint64) {
	o.submit(id, 1000, command.AppendCall(nil, 0, id, "o", "m", nil))
}

// wantResponses checks the responses that the replica has sent since the previous check.
func (o *testReplica) wantResponses(want ...string) {
	o.t.Helper()
	o.processOutput()
	if !slices.Equal(o.responses, want) {
		o.t.Errorf("answers %q, want %q", o.responses, want)
	}
	o.responses = nil
}

// committedRequestIDs returns the ids of the client requests whose entries have been committed and
// passed to the applier, in log order.
func (o *testReplica) committedRequestIDs() (ids []uint64) {
	for _, w := range o.works {
		for _, t := range w.Tickets {
			if t.To != nil {
				ids = append(ids, t.ID)
			}
		}
	}
	return ids
}

func TestCallsOfOneTurnShareAnEntry(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.works = nil
	for id := range uint64(5) {
		o.call(id)
	}
	o.processOutput()
	o.ackAll(2)
	if len(o.works) != 1 || o.works[0].Entry.Span != 5 || !slices.Equal(o.committedRequestIDs(), []uint64{0, 1, 2, 3, 4}) {
		t.Errorf("works %+v", o.works)
	}
	o.wantResponses()
}

func TestLargeBatchesAreSplit(t *testing.T) {
	o := newTestReplica(t, 1)
	o.works = nil
	for id := range uint64(BatchCallsMax + 1) {
		o.call(id)
	}
	o.processOutput()
	if len(o.works) != 2 || o.works[0].Entry.Span != BatchCallsMax || o.works[1].Entry.Span != 1 {
		t.Errorf("%d entries", len(o.works))
	}
	o.works = nil
	big := codec.AppendString(codec.AppendArrayLen(nil, 1), strings.Repeat("x", BatchBytesMax/2+1))
	for id := range uint64(3) {
		o.submit(id, 1000, command.AppendCall(nil, 0, 0, "o", "m", big))
	}
	o.processOutput()
	if len(o.works) != 2 || len(o.committedRequestIDs()) != 3 {
		t.Errorf("%d entries for %d calls", len(o.works), len(o.committedRequestIDs()))
	}
}

func TestNonCallsAreRejected(t *testing.T) {
	o := newTestReplica(t, 1)
	o.submit(1, 1000, []byte("garbage"))
	o.submit(2, 1000, command.AppendDeploy(nil, 0, 0, nil))
	o.submit(3, 1000, command.AppendTick(nil))
	o.r.Submit(o, wire.Request{ID: 4, Op: 99})
	o.r.Submit(o, wire.Request{ID: 5, Op: wire.OpDeploy, Payload: command.AppendTick(nil)})
	o.r.Submit(o, wire.Request{ID: 6, Op: wire.OpMember, Payload: []byte{0xc0}})
	o.r.Submit(o, wire.Request{ID: 7, Op: wire.OpQuery, Mode: 9})
	o.wantResponses("1 bad_argument", "2 bad_argument", "3 bad_argument", "4 bad_argument", "5 bad_argument", "6 bad_argument", "7 bad_argument")
}

func TestUncommittedBytesAreBounded(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	// The leader has a second limit, the admission window, which would hold these calls back before
	// they reach the limit under test. Make that window very large, as heavy traffic on a fast link
	// would.
	o.r.admission.window = 1 << 30
	big := codec.AppendString(codec.AppendArrayLen(nil, 1), strings.Repeat("x", 3<<20))
	for id := range uint64(3) {
		o.submit(id, 1000, command.AppendCall(nil, 0, 0, "o", "m", big))
		o.processOutput()
	}
	o.wantResponses("1 overloaded", "2 overloaded")
}

// A follower forwards each call to the leader exactly once. It passes the leader's first response
// on to the client, and ignores duplicates and responses from other members (scenario 25 in
// raft/testdata/README.md).
func TestForwardedOnce(t *testing.T) {
	o := newTestReplica(t, 3)
	o.call(1)
	o.wantResponses("1 no_leader")
	o.becomeFollower()
	o.call(2)
	o.processOutput()
	if len(o.peerMessages) != 1 || o.peerMessages[0].to != 2 || o.peerMessages[0].msg.Forward == nil {
		t.Fatalf("sent %+v", o.peerMessages)
	}
	id := o.peerMessages[0].msg.Forward.ID
	ok := command.AppendOK(nil, 7, nil)
	respondFrom := func(from raft.ID) {
		if err := o.r.Step(wire.PeerMessage{From: from, ForwardReply: &wire.ForwardReply{ID: id, Result: ok}}, nil); err != nil {
			t.Fatal(err)
		}
	}
	respondFrom(3) // a response from a member that never received the call is ignored
	o.wantResponses()
	respondFrom(2)
	respondFrom(2)
	o.wantResponses("2 ok")
	// A request forwarded by another member is not forwarded again.
	o.peerMessages = nil
	req := wire.Request{ID: 3, Op: wire.OpPropose, Payload: command.AppendCall(nil, 0, 3, "o", "m", nil)}
	if err := o.r.Step(wire.PeerMessage{From: 3, Forward: &req}, o); err != nil {
		t.Fatal(err)
	}
	o.wantResponses("3 no_leader")
	if len(o.peerMessages) > 0 {
		t.Errorf("sent %+v", o.peerMessages)
	}
}

// When a follower loses its connection to the leader, the calls that it has forwarded fail. They
// must fail in the order in which they were forwarded, although the follower stores them in a map.
// The ids of forwarded calls count up from a random seed, so the order must also hold when the ids
// wrap around to zero.
func TestForwardsAreLostInOrder(t *testing.T) {
	o := newTestReplica(t, 3)
	o.r.cfg.Seed = math.MaxUint64 - 20
	o.r.nextForward = o.r.cfg.Seed
	o.becomeFollower()
	var want []string
	for id := range uint64(40) {
		o.call(id)
		want = append(want, fmt.Sprintf("%d timeout", id))
	}
	o.processOutput()
	o.r.LostPeer(3)
	o.wantResponses()
	o.r.LostPeer(2)
	o.wantResponses(want...)
}

// A follower forwards a request to transfer leadership. The transfer starts a new term before the
// old leader responds. A new term makes ordinary forwarded calls fail with an unknown outcome, but
// for the transfer request the follower must keep waiting for the old leader's response.
func TestForwardedTransferOutlivesTheTerm(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeFollower()
	o.r.Submit(o, wire.Request{ID: 1, Op: wire.OpTransfer, TimeoutMs: 1000, Payload: wire.AppendTransfer(nil, 3)})
	o.call(2)
	o.processOutput()
	id := o.peerMessages[0].msg.Forward.ID
	o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 3, Term: o.r.Term() + 1})
	o.wantResponses("2 timeout")
	reply := wire.ForwardReply{ID: id, Result: command.AppendOK(nil, 1, nil)}
	if err := o.r.Step(wire.PeerMessage{From: 2, ForwardReply: &reply}, nil); err != nil {
		t.Fatal(err)
	}
	o.wantResponses("1 ok")
}

// A wall clock that jumps back does not extend a deadline, and one that jumps forward does not
// shorten it (scenario 63 in raft/testdata/README.md).
func TestDeadlinesDoNotFollowTheWallClock(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeFollower()
	o.call(1)
	o.processOutput()
	o.now += 3_600_000
	o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 2, Term: o.r.Term()})
	o.tickN(20)
	o.wantResponses()
	o.now -= 7_200_000
	o.tickN(20)
	o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 2, Term: o.r.Term()})
	o.tickN(20)
	o.wantResponses("1 timeout")
}

// A leader checks each deploy with a dry run before proposing it. A new leader must reject deploys
// until it has committed an entry of its own term. The request may be the retry of a deploy that
// the old leader committed, and a dry run on outdated state could wrongly report that it had no
// effect.
func TestNewLeaderDelaysDryRunOfDeploy(t *testing.T) {
	o := newTestReplica(t, 3)
	deploy := func(id uint64) {
		o.r.Submit(o, wire.Request{ID: id, Op: wire.OpDeploy, TimeoutMs: 1000, Payload: command.AppendDeploy(nil, 0, 0, nil)})
	}
	o.winElection()
	deploy(1)
	o.wantResponses("1 overloaded")
	o.ackAll(2)
	o.works = nil
	deploy(2)
	o.wantResponses()
	if len(o.works) != 1 || o.works[0].Kind != WorkDryRun {
		t.Errorf("works %+v", o.works)
	}
}

// callTimestamp makes a call and returns the timestamp that the leader gives its entry.
func (o *testReplica) callTimestamp() int64 {
	o.t.Helper()
	o.works = nil
	o.call(0)
	o.processOutput()
	o.ackAll(2)
	for _, w := range o.works {
		if w.Kind == WorkApply && w.Entry.Kind == raft.EntryBatch {
			d := codec.NewDecoder(w.Entry.Data)
			head, err := command.DecodeBatchHead(&d)
			if err != nil {
				o.t.Fatal(err)
			}
			o.r.Done(Done{Applied: Applied{Index: w.Entry.Index, Clock: head.Clock}})
			return head.Clock
		}
	}
	o.t.Fatalf("no batch in %+v", o.works)
	return 0
}

// The log clock supplies the timestamps of log entries. When the leader's wall clock jumps, the log
// clock must not jump with it. Instead, the log clock runs 5% faster or slower until the two clocks
// agree again.
func TestLogClockFollowsTheWallClockSlowly(t *testing.T) {
	effort.Long(t)
	const day, minute = 24 * 3_600_000, 60_000
	o := newTestReplica(t, 1)
	for _, c := range []struct {
		name                       string
		jumpMs                     int64 // how far the wall clock jumps
		ticks                      int
		wantAdvanceMs, toleranceMs int64 // the log clock must advance by wantAdvanceMs ± toleranceMs
	}{
		{"right", 0, 50, 1000, 0},
		{"a day ahead for one batch", day, 1, 20, 1},
		{"right again", -day, 50, 1000, 1},
		{"a day behind for one batch", -day, 1, 20, 1},
		{"and right", day, 50, 1000, 1},
		{"a minute ahead", minute, 50, 1050, 1},
		{"until they agree", 0, 20 * 60 * 50, 21*minute - 1050 + 1000, 1},
		{"a minute behind", -minute, 50, 950, 1},
		{"which takes as long", 0, 20 * 60 * 50, 19*minute - 950 + 1000, 1},
		{"they agree", 0, 50, 1000, 0},
	} {
		before := o.callTimestamp()
		o.now += c.jumpMs
		o.tickN(c.ticks)
		if got := o.callTimestamp() - before; got < c.wantAdvanceMs-c.toleranceMs || got > c.wantAdvanceMs+c.toleranceMs {
			t.Errorf("%s: %d ms pass, want %d", c.name, got, c.wantAdvanceMs)
		}
	}
}

// This test checks the first timestamp that a new leader gives a log entry. If the members' wall
// clocks are ahead of the log's timestamps, as after a night of downtime, the leader jumps forward
// to the wall clock time. If they are behind, it continues from the last timestamp plus the time
// that has elapsed since.
func TestNewLeadersClock(t *testing.T) {
	const hour = 3_600_000
	for _, c := range []struct {
		name string
		// wallClockMs is the wall clock time at the election, and wantTimestampMs is the first
		// timestamp that the new leader must assign. Both are relative to the last timestamp in the
		// log.
		wallClockMs, wantTimestampMs int64
	}{{"ahead", 8 * hour, 8 * hour}, {"behind", -hour, 20_000}} {
		o := newTestReplica(t, 3)
		o.becomeLeader()
		lastTimestamp := o.callTimestamp()
		o.now += 24 * hour // a follower must ignore this jump of its wall clock
		o.becomeFollower()
		for range 1000 {
			o.tickN(1)
			o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 2, Term: o.r.Term()})
		}
		o.now = lastTimestamp + c.wallClockMs
		o.becomeLeader()
		// Allow up to 5 s for the election.
		if got := o.callTimestamp() - lastTimestamp; got < c.wantTimestampMs || got > c.wantTimestampMs+5000 {
			t.Errorf("%s: the clock goes on %d ms behind the last stamp, want %d", c.name, got, c.wantTimestampMs)
		}
	}
}

// Timestamps in the log never decrease, even if a new leader has not yet applied the latest
// entries. internal/history relies on that to search the log by time.
func TestTimestampsNeverDecrease(t *testing.T) {
	const hour = 3_600_000
	o := newTestReplica(t, 3)
	o.becomeLeader()
	last := o.callTimestamp()
	o.becomeFollower()
	ahead := command.AppendBatchHead(nil, command.BatchHead{Clock: last + hour})
	at, term := o.r.Commit(), o.r.Term()
	o.step(raft.Message{Kind: raft.MsgAppend, From: 2, Term: term, LogIndex: at, LogTerm: term - 1, Commit: at, Entries: []raft.Entry{
		{Index: at + 1, Term: term, Span: 1, Kind: raft.EntryBatch, Data: ahead}, {Index: at + 2, Term: term, Span: 1, Kind: raft.EntryNoop},
	}})
	o.winElection()
	o.works = nil
	o.call(1)
	o.processOutput()
	o.ackAll(2)
	var clocks []int64
	for _, w := range o.works {
		if w.Kind == WorkApply && w.Entry.Kind == raft.EntryBatch {
			d := codec.NewDecoder(w.Entry.Data)
			head, _ := command.DecodeBatchHead(&d)
			clocks = append(clocks, head.Clock-last)
		}
	}
	if len(clocks) != 2 || clocks[0] != hour || clocks[1] < hour || clocks[1] > hour+5000 {
		t.Errorf("stamps %d ms behind the last one that was applied", clocks)
	}
}

// A leader steps down while a call is in its log but not yet committed. It must not fail the call,
// because the next leader may still commit the entry. When that happens here, the client's request
// must still be waiting for the result (scenario 26 in raft/testdata/README.md).
func TestCallsOutliveTheTerm(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.works = nil
	o.call(1)
	o.processOutput()
	last, term := o.r.Status().LastIndex, o.r.Term()
	o.becomeFollower()
	o.wantResponses()
	o.step(raft.Message{Kind: raft.MsgAppend, From: 2, Term: term + 1, Stream: 1, LogIndex: last, LogTerm: term,
		Commit: last + 1, Entries: []raft.Entry{{Index: last + 1, Term: term + 1, Span: 1, Kind: raft.EntryNoop}}})
	if !slices.Equal(o.committedRequestIDs(), []uint64{1}) {
		t.Errorf("%v wait for %+v", o.committedRequestIDs(), o.works)
	}
	o.wantResponses()
}

func TestOverwrittenCallsDidNotHappen(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	before, term := o.r.Status().LastIndex, o.r.Term()
	o.works = nil
	o.call(1)
	o.processOutput()
	o.becomeFollower()
	o.step(raft.Message{Kind: raft.MsgAppend, From: 2, Term: term + 1, Stream: 1, LogIndex: before, LogTerm: term,
		Commit: before + 1, Entries: []raft.Entry{{Index: before + 1, Term: term + 1, Span: 1, Kind: raft.EntryNoop}}})
	if ids := o.committedRequestIDs(); len(ids) > 0 {
		t.Errorf("%v wait for another's entry", ids)
	}
	o.wantResponses("1 no_leader")
}

// deliverSnapshot delivers a snapshot from another leader in one chunk.
func (o *testReplica) deliverSnapshot(index raft.Index, term raft.Term) raft.SnapshotMeta {
	meta := raft.SnapshotMeta{Index: index, Term: term, Config: o.r.Configuration(), Bytes: 3, Sum: [16]byte{1}}
	o.step(raft.Message{Kind: raft.MsgSnapshot, From: 2, Term: o.r.Term(), Stream: 1,
		Snapshot: &raft.SnapshotChunk{Meta: meta, Data: []byte{1, 2, 3}, Length: 3}})
	if n := len(o.works); n == 0 || o.works[n-1].Kind != WorkInstall {
		o.t.Fatalf("works %+v", o.works)
	}
	return meta
}

// A former leader has an uncommitted call in its log, and then installs a snapshot that goes past
// that call's index. The snapshot does not reveal whether the call was executed, so the client must
// get a timeout, which means "outcome unknown" (scenario 26 in raft/testdata/README.md). Seed 102 of
// internal/test/simulator found this case.
func TestCallsBehindASnapshotHaveAnUnknownOutcome(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.call(1)
	o.processOutput()
	last := o.r.Status().LastIndex
	o.becomeFollower()
	meta := o.deliverSnapshot(last+10, o.r.Term())
	o.wantResponses()
	o.r.Done(Done{Applied: Applied{Index: meta.Index}, Installed: &Installed{Meta: meta}})
	o.wantResponses("1 timeout")
}

// A client requests a snapshot while the replica is installing one from the leader. The replica
// must not queue the new snapshot until the installation has finished, because the installation
// changes the state machine's log index. Seed 29 of internal/test/simulator found this case.
func TestNoSnapshotQueuedAfterInstallation(t *testing.T) {
	countQueuedSnapshots := func(o *testReplica) (n int) {
		for _, w := range o.works {
			if w.Kind == WorkSnapshot {
				n++
			}
		}
		return n
	}
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.r.Done(Done{Applied: Applied{Index: o.r.Status().Commit}})
	o.becomeFollower()
	o.deliverSnapshot(100, o.r.Term())
	o.r.Submit(o, wire.Request{ID: 1, Op: wire.OpSnapshot})
	o.processOutput()
	if countQueuedSnapshots(o) != 0 {
		t.Fatal("a snapshot is asked for behind the installation")
	}
	o.r.Done(Done{Applied: Applied{Index: 100}, Installed: &Installed{Meta: o.works[len(o.works)-1].Meta}})
	o.processOutput()
	if n := len(o.works); countQueuedSnapshots(o) != 1 || o.works[n-1].Meta.Index != 100 {
		t.Fatalf("works %+v", o.works)
	}
	o.r.SnapshotWritten(o.works[len(o.works)-1].Meta, nil)
	o.wantResponses("1 ok")
}

// A member that knows no leader must ask to join the cluster, even if its own log already lists it
// as a learner or a voter, because that log entry may never have been committed (seed 1141 of
// internal/test/simulator). The leader adds an unknown node as a learner, but must not demote a
// voter that asks.
func TestAsksToJoinWithoutALeader(t *testing.T) {
	members := []raft.Member{{ID: 1, Role: raft.Learner}, {ID: 2, Role: raft.Voter}}
	if newTestReplicaIn(t, raft.Configuration{Members: members}, raft.Config{}).r.JoinRequest() == nil {
		t.Error("a learner without a leader does not ask to join")
	}
	o := newTestReplica(t, 3)
	if me := o.r.JoinRequest(); me == nil || me.Role != raft.Learner {
		t.Errorf("a member without a leader asks for %v, want to be let in as a learner", me)
	}
	o.becomeFollower()
	if o.r.JoinRequest() != nil {
		t.Error("a member that follows a leader asks")
	}
	o.becomeLeader()
	for _, id := range []raft.ID{2, 9, 9} {
		me := raft.Member{ID: id, Role: raft.Learner}
		if err := o.r.Step(wire.PeerMessage{From: id, Join: &me}, nil); err != nil {
			t.Fatal(err)
		}
		o.processOutput()
	}
	if m, _ := o.r.Configuration().Member(2); m.Role != raft.Voter {
		t.Errorf("the voter that asked is a %v", m.Role)
	}
	if m, ok := o.r.Configuration().Member(9); !ok || m.Role != raft.Learner {
		t.Errorf("the stranger that asked is a %v", m.Role)
	}
}

// A new node must not join under the name of a member that still responds. If that member has
// stopped responding, the new node replaces it. This lets a node that lost its data rejoin under
// its old name.
func TestJoinUnderTheNameOfAMember(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	var sent []raft.Message // all that the joins have caused
	join := func(id raft.ID, name string) []peerSend {
		t.Helper()
		o.peerMessages = nil
		if err := o.r.Step(wire.PeerMessage{From: id, Join: &raft.Member{ID: id, Role: raft.Learner, Name: name}}, nil); err != nil {
			t.Fatal(err)
		}
		o.processOutput()
		sent = append(sent, o.messages...)
		o.ackAll(2)
		return o.peerMessages
	}
	isMember := func(id raft.ID) bool { _, in := o.r.Configuration().Member(id); return in }
	join(8, "x")
	if !isMember(8) {
		t.Fatal("8 was not let in")
	}
	// Member 8 has only just joined, so it counts as responsive. Node 9 must wait until that is known.
	if got := join(9, "x"); len(got) != 0 || isMember(9) {
		t.Fatalf("9 before 8 has responded: told %+v, config %v", got, o.r.Configuration())
	}
	o.messages = sent
	o.ackAll(8)
	got := join(9, "x")
	if len(got) != 1 || got[0].to != 9 || got[0].msg.JoinRefused == nil || got[0].msg.JoinRefused.By != 8 || isMember(9) {
		t.Fatalf("9 with the name of 8: told %+v, config %v", got, o.r.Configuration())
	}
	// Member 8 dies while the leader waits for its disk, and so counts no tick. The requests that have
	// queued up meanwhile must not use up the patience of node 9.
	for range 10 {
		if got := join(9, "x"); len(got) != 0 || isMember(9) {
			t.Fatalf("9 without a new response from 8: told %+v, config %v", got, o.r.Configuration())
		}
	}
	// Let two election timeouts pass, in which member 2 responds and member 8 does not.
	for range 60 {
		o.messages = nil
		o.tickN(1)
		for _, m := range o.messages {
			if m.To == 2 && m.Kind == raft.MsgHeartbeat {
				o.step(raft.Message{Kind: raft.MsgHeartbeatReply, From: 2, Term: m.Term, Stream: m.Stream, Round: m.Round})
			}
		}
	}
	if got := join(9, "x"); len(got) != 0 || !isMember(9) || isMember(8) {
		t.Errorf("9 after 8 is gone: told %+v, config %v", got, o.r.Configuration())
	}
}

func TestSnapshotRequestsExpire(t *testing.T) {
	o := newTestReplica(t, 3)
	o.r.Submit(o, wire.Request{ID: 1, Op: wire.OpSnapshot, TimeoutMs: 100})
	o.wantResponses() // no response yet, because there is no applied entry to snapshot
	o.tickN(10)
	o.wantResponses("1 timeout")
}

func TestReadsWithoutALeader(t *testing.T) {
	o := newTestReplica(t, 3)
	o.works = nil
	o.r.Submit(o, wire.Request{ID: 1, Op: wire.OpQuery, Mode: wire.Linearizable})
	o.wantResponses("1 no_leader")
	o.r.Submit(o, wire.Request{ID: 2, Op: wire.OpQuery, Mode: wire.Stale})
	o.r.Submit(o, wire.Request{ID: 3, Op: wire.OpQuery, Mode: wire.Stale})
	o.processOutput()
	if len(o.works) != 1 || o.works[0].Kind != WorkRead || len(o.works[0].Queries) != 2 {
		t.Errorf("works %+v", o.works)
	}
}

// One heartbeat round serves all reads that arrived before it, and none is served until a majority
// has responded (scenarios 29 and 30 in raft/testdata/README.md).
func TestReadsWaitForARound(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.works, o.messages = nil, nil
	for id := range uint64(3) {
		o.r.Submit(o, wire.Request{ID: id, Op: wire.OpQuery})
	}
	o.processOutput()
	if len(o.works) != 0 {
		t.Fatalf("read without a round: %+v", o.works)
	}
	for _, m := range o.messages {
		if m.Kind == raft.MsgHeartbeat && m.To == 3 && m.Round != 0 {
			o.step(raft.Message{Kind: raft.MsgHeartbeatReply, From: 3, Term: m.Term, Stream: m.Stream, Round: m.Round})
		}
	}
	if len(o.works) != 1 || len(o.works[0].Queries) != 3 {
		t.Fatalf("works %+v", o.works)
	}
	// A leader that is deposed before a majority has responded to its heartbeat must not serve the
	// read. The read times out instead.
	o.works, o.messages = nil, nil
	o.r.Submit(o, wire.Request{ID: 4, Op: wire.OpQuery, TimeoutMs: 200})
	o.processOutput()
	o.becomeFollower()
	if len(o.works) != 0 {
		t.Fatalf("read at a deposed leader: %+v", o.works)
	}
	o.tickN(15)
	o.wantResponses("4 timeout")
}

// If a request to transfer leadership names no target, the leader picks the most up-to-date voter.
// Once the transfer has started, the leader rejects new calls (scenario 45 in raft/testdata/README.md).
func TestTransferToAny(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.messages = nil
	o.r.Submit(o, wire.Request{ID: 1, Op: wire.OpTransfer, Payload: wire.AppendTransfer(nil, 0)})
	o.wantResponses("1 ok")
	var transferTargets []raft.ID
	for _, m := range o.messages {
		if m.Kind == raft.MsgTimeoutNow {
			transferTargets = append(transferTargets, m.To)
		}
	}
	// Member 2 is the most up to date, because member 3 has acknowledged nothing.
	if !slices.Equal(transferTargets, []raft.ID{2}) {
		t.Errorf("told to campaign: %v", transferTargets)
	}
	o.call(2)
	o.wantResponses("2 no_leader")
}

// Deploys and checks wait in a queue for their dry run (a trial execution that changes no state).
// The queue limits both their number and their total size, and further requests are rejected as
// overloaded. Each dry run that finishes must free its share of both limits.
func TestDryRunsAreBounded(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.works, o.responses = nil, nil
	deploy := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "a.lua"}})
	submit := func(op wire.Op, payload []byte) {
		o.r.Submit(o, wire.Request{ID: 1, Op: op, Mode: wire.Stale, Payload: payload})
		o.processOutput()
	}
	for i := range DryRunsMax {
		submit([]wire.Op{wire.OpCheck, wire.OpDeploy}[i%2], deploy)
	}
	if len(o.works) != 1 || len(o.responses) != 0 {
		t.Fatalf("%d works, answers %v", len(o.works), o.responses)
	}
	submit(wire.OpDeploy, deploy)
	submit(wire.OpCheck, deploy)
	if want := []string{"1 overloaded", "1 overloaded"}; len(o.works) != 1 || !slices.Equal(o.responses, want) {
		t.Fatalf("%d works, answers %v, want %v", len(o.works), o.responses, want)
	}
	for i := range DryRunsMax { // each starts when the previous one is done
		o.processOutput()
		if len(o.works) != i+1 {
			t.Fatalf("%d dry runs have started after %d were done", len(o.works), i)
		}
		w := o.works[i]
		w.DryRun.Propose = false
		w.DryRun.Result = command.AppendOK(nil, 1, nil)
		o.r.Done(Done{Applied: Applied{Index: 1}, DryRuns: []DryRun{w.DryRun}})
	}
	o.processOutput()
	o.works, o.responses = nil, nil
	large := append(deploy, make([]byte, OpenBytesMax)...)
	submit(wire.OpCheck, large)
	submit(wire.OpCheck, deploy)
	if want := []string{"1 overloaded"}; len(o.works) != 1 || !slices.Equal(o.responses, want) {
		t.Errorf("beside one of %d bytes: %d works, answers %v, want %v", len(large), len(o.works), o.responses, want)
	}
	o.r.Done(Done{Applied: Applied{Index: 1}, DryRuns: []DryRun{{Ticket: Ticket{To: o}, Payload: large, Result: command.AppendOK(nil, 1, nil)}}})
	if o.r.dryRuns.count != 0 || o.r.dryRuns.bytes != 0 {
		t.Errorf("%d dry runs of %d bytes are left", o.r.dryRuns.count, o.r.dryRuns.bytes)
	}
}

// A follower must reject a command that is too large for the log, and not forward it to the leader.
// Forwarding can give the request a longer id, so a request that only just fit into a network frame
// might no longer fit. The oversized frame would break the follower's connection to the leader.
func TestTooLargeToForward(t *testing.T) {
	effort.Long(t)
	o := newTestReplica(t, 3)
	o.becomeFollower()
	o.peerMessages, o.responses = nil, nil
	call := func(n int) []byte {
		return append(command.AppendCall(nil, 0, 0, "a", "b", nil), make([]byte, n)...)
	}
	for _, op := range []wire.Op{wire.OpPropose, wire.OpDeploy} {
		o.r.Submit(o, wire.Request{ID: 1, Op: op, Payload: call(OpenBytesMax)})
	}
	o.processOutput()
	if want := []string{"1 bad_argument", "1 bad_argument"}; len(o.peerMessages) != 0 || !slices.Equal(o.responses, want) {
		t.Errorf("%d forwarded, answers %v, want %v", len(o.peerMessages), o.responses, want)
	}
	o.r.Submit(o, wire.Request{ID: 2, Op: wire.OpPropose, Payload: call(OpenBytesMax)[:OpenBytesMax]})
	o.processOutput()
	if len(o.peerMessages) != 1 {
		t.Fatalf("%d forwarded", len(o.peerMessages))
	}
	if n := len(wire.AppendPeer(nil, o.peerMessages[0].msg)); n > wire.FrameBytesMax {
		t.Errorf("a forwarded frame of %d bytes, the other side takes %d", n, wire.FrameBytesMax)
	}
	l := newTestReplica(t, 3)
	l.becomeLeader()
	l.responses = nil
	l.r.Submit(l, wire.Request{ID: 1, Op: wire.OpPropose, Payload: call(OpenBytesMax)})
	l.processOutput()
	if want := []string{"1 bad_argument"}; !slices.Equal(l.responses, want) {
		t.Errorf("at the leader: answers %v, want %v", l.responses, want)
	}
}

// The number of requests waiting for a snapshot to start is bounded.
func TestSnapshotRequestsAreBounded(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.r.Done(Done{Applied: Applied{Index: o.r.emitted}})
	o.responses = nil
	// The first request starts a snapshot. The following requests wait, up to SnapshotRequestsMax (the
	// limit on waiting snapshot requests). The last two requests exceed that limit and must be
	// rejected.
	for i := range uint64(SnapshotRequestsMax + 3) {
		o.r.Submit(o, wire.Request{ID: i, Op: wire.OpSnapshot})
	}
	o.processOutput()
	if want := []string{"1025 overloaded", "1026 overloaded"}; !slices.Equal(o.responses, want) {
		t.Errorf("answers %v, want %v", o.responses, want)
	}
}
