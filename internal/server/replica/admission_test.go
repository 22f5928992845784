package replica

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// loadedLeader is a leader under simulated load, in virtual time. It does not execute calls. Each
// call's argument instead says how many microseconds the call takes to apply.
type loadedLeader struct {
	*testReplica
	machine    *luafsm.Machine // never executes a call, but runTimer.start requires a machine
	elapsed    time.Duration
	ackDelay   time.Duration // how long the follower takes to acknowledge a message
	inFlight   []delayedMessage
	lastSerial uint64
	executed   []uint64 // the sequence numbers of the executed calls, in order
}

// delayedMessage is a message from the leader that is in flight to the follower.
type delayedMessage struct {
	raft.Message
	arrivalTime time.Duration
}

// simulatedClient sends calls to a loadedLeader. It has its own session, and records the outcomes
// of its calls.
type simulatedClient struct {
	l            *loadedLeader
	session      uint64
	disconnected bool
	final        bool   // it marks its attempts as final
	acked        uint64 // the sequence number that its calls acknowledge
	sentAt       map[uint64]time.Duration
	applied      []uint64 // the ids of the applied calls, in order
	rejected     int
	timedOut     []uint64
	deferred     []uint64
	slowest      time.Duration
}

func newLoadedLeader(t *testing.T) *loadedLeader {
	l := &loadedLeader{testReplica: newTestReplica(t, 3), machine: luafsm.New(luafsm.Options{})}
	var last time.Duration
	l.r.cfg.Stopwatch = func(int, luafsm.Charges) int64 {
		defer func() { last = l.elapsed }()
		return int64(l.elapsed - last)
	}
	l.becomeLeader()
	l.works = nil
	return l
}

func (l *loadedLeader) newClient(session uint64) *simulatedClient {
	return &simulatedClient{l: l, session: session, sentAt: map[uint64]time.Duration{}}
}

func (c *simulatedClient) Gone() bool { return c.disconnected }

func (c *simulatedClient) Reply(id uint64, result []byte) {
	if result == nil {
		c.applied, c.slowest = append(c.applied, id), max(c.slowest, c.l.elapsed-c.sentAt[id])
	} else {
		d := codec.NewDecoder(result)
		if res, _ := command.DecodeResult(&d); command.Deferred(&res) {
			c.deferred = append(c.deferred, id)
		} else if res.Code == command.CodeTimeout {
			c.timedOut = append(c.timedOut, id)
		} else {
			c.rejected++
			if !res.Code.Repeatable() {
				c.l.t.Fatalf("call %d: %+v", id, res)
			}
		}
	}
	delete(c.sentAt, id)
}

func (c *simulatedClient) call(n int, method string, takes, timeout time.Duration) {
	for range n {
		c.l.lastSerial++
		c.send(c.l.lastSerial, method, takes, timeout)
	}
}

func (c *simulatedClient) send(serial uint64, method string, takes, timeout time.Duration) {
	c.sentAt[serial] = c.l.elapsed
	args := codec.AppendUint(codec.AppendArrayLen(nil, 1), uint64(takes.Microseconds()))
	cmd := command.AppendIn(nil, command.AppendCall(nil, 0, 0, "o", method, args), c.session, serial, c.acked)
	c.l.r.Submit(c, wire.Request{ID: serial, Op: wire.OpPropose, Final: c.final, TimeoutMs: uint32(timeout.Milliseconds()), Payload: cmd})
}

// advanceTime advances the virtual time by d. It ticks the leader, and simulates a follower that
// acknowledges each of the leader's messages after ackDelay.
func (l *loadedLeader) advanceTime(d time.Duration) {
	const tick = TickMs * time.Millisecond
	l.processOutput()
	for _, m := range l.messages {
		if m.To == 2 {
			l.inFlight = append(l.inFlight, delayedMessage{m, l.elapsed + l.ackDelay})
		}
	}
	l.messages = nil
	before := l.elapsed
	l.elapsed += d
	l.tickN(int(l.elapsed/tick - before/tick))
	for ; len(l.inFlight) > 0 && l.inFlight[0].arrivalTime <= l.elapsed; l.inFlight = l.inFlight[1:] {
		m := l.inFlight[0]
		reply := raft.Message{Kind: raft.MsgHeartbeatReply, From: 2, Term: m.Term, Stream: m.Stream, Round: m.Round, LogIndex: m.LogIndex}
		if m.Kind == raft.MsgAppend {
			reply.Kind = raft.MsgAppendReply
		}
		if n := len(m.Entries); n > 0 {
			reply.LogIndex = m.Entries[n-1].Index
		}
		l.testReplica.step(reply)
	}
}

// applyNextEntry simulates applying the next committed entry. If there is none, it advances the
// virtual time by a millisecond.
func (l *loadedLeader) applyNextEntry() {
	if len(l.works) == 0 {
		l.advanceTime(time.Millisecond)
		return
	}
	w := l.works[0]
	l.works = l.works[1:]
	d := codec.NewDecoder(w.Entry.Data)
	if _, err := command.DecodeBatchHead(&d); err != nil {
		return
	}
	timer := runTimer{stopwatch: l.r.cfg.Stopwatch}
	timer.start(l.machine, w.Runs)
	for _, t := range w.Tickets {
		cmd, _ := d.Bytes()
		head, fields, _ := command.Split(cmd)
		// Record each call once, although its retry may also be in the log.
		if !slices.Contains(l.executed, head.Serial) {
			l.executed = append(l.executed, head.Serial)
		}
		r := codec.NewReader(fields)
		r.Raw()
		r.Raw()
		r.Array(1)
		l.advanceTime(time.Duration(r.Uint()) * time.Microsecond)
		timer.callEnded()
		if t.To != nil {
			t.To.Reply(t.ID, nil)
		}
	}
	l.r.Done(Done{Applied: Applied{Index: w.Entry.Index}, Runs: w.Runs})
}

func (l *loadedLeader) await(c *simulatedClient) {
	for len(c.sentAt) > 0 {
		l.applyNextEntry()
	}
}

func (l *loadedLeader) wantIdle() {
	l.t.Helper()
	if a := &l.r.admission; a.work != [2]int64{} || a.queued != (Backlog{}) || len(a.turns[express])+len(a.turns[regular])+len(a.paused)+len(a.queues) > 0 {
		l.t.Errorf("work %v is still charged, %+v is queued for %d clients", a.work, a.queued, len(a.queues))
	}
}

const (
	expensiveCallTime = 20 * time.Millisecond
	cheapCallTime     = 2 * time.Microsecond
)

func TestCheapCallsOvertakeAFlood(t *testing.T) {
	effort.Long(t)
	for _, c := range []struct {
		name           string
		clients, calls int
		method         string // the method that the flooding clients call
		warmupCalls    int    // how many fast calls to that method each client makes before flooding
	}{
		{"a few deep pipelines", 4, 1000, "heavy", 0},
		{"many clients", 1000, 4, "heavy", 0},
		{"the cheap client's method", 2, 1000, "light", 0},
		{"a method that was cheap one call at a time", 1, 1000, "heavy", 50},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLoadedLeader(t)
			lightClient := l.newClient(1)
			lightClient.call(1, "light", cheapCallTime, time.Minute)
			l.await(lightClient)
			var floodingClients []*simulatedClient
			for i := range c.clients {
				f := l.newClient(uint64(2 + i))
				for range c.warmupCalls {
					f.call(1, c.method, cheapCallTime, time.Minute)
					l.await(f)
				}
				f.call(c.calls, c.method, expensiveCallTime, 10*time.Minute)
				floodingClients = append(floodingClients, f)
			}
			for i := range 20 {
				lightClient.call(1+i*i/10, "light", cheapCallTime, time.Minute) // the bursts grow from 1 to 37 calls
				l.await(lightClient)
			}
			if lightClient.rejected > 0 || lightClient.slowest > 800*time.Millisecond {
				t.Errorf("%d cheap calls were refused, the slowest took %v", lightClient.rejected, lightClient.slowest)
			}
			for _, f := range floodingClients {
				l.await(f)
				if len(f.applied) != c.warmupCalls+c.calls || !slices.IsSorted(f.applied) {
					t.Fatalf("client %d had %d calls applied, in the order %v", f.session, len(f.applied), f.applied)
				}
			}
			l.wantIdle()
		})
	}
}

func TestClientsShareTimeNotCalls(t *testing.T) {
	l := newLoadedLeader(t)
	slow, fast := l.newClient(1), l.newClient(2)
	slow.call(1000, "slow", 40*time.Millisecond, time.Minute)
	fast.call(5000, "fast", 2*time.Millisecond, time.Minute)
	for l.elapsed < 8*time.Second {
		l.applyNextEntry()
	}
	if a, b := 40*len(slow.applied), 2*len(fast.applied); 10*a < 8*b || 10*b < 8*a {
		t.Errorf("the clients got %d and %d ms", a, b)
	}
}

// A leader limits how much work it admits to the log at once. After it has learned that a method is
// cheap, it must admit a client's 1,000 pipelined calls to that method immediately, as a single
// entry.
func TestPipelineIsAdmittedAtOnce(t *testing.T) {
	l := newLoadedLeader(t)
	c := l.newClient(1)
	c.call(1000, "inc", cheapCallTime, time.Minute)
	l.await(c)
	c.call(1000, "inc", cheapCallTime, time.Minute)
	l.advanceTime(0)
	if len(l.works) != 1 || l.works[0].Entry.Span != 1000 || len(l.works[0].Runs) != 1 {
		t.Errorf("1000 calls became %d entries, %d are queued", len(l.works), l.r.admission.queued.count)
	}
}

// When commits are slow, the leader must admit more calls to the log at once. Otherwise the applier
// would spend most of its time waiting for the next commit.
func TestBudgetCoversCommitLatency(t *testing.T) {
	l := newLoadedLeader(t)
	l.ackDelay = 300 * time.Millisecond
	c := l.newClient(1)
	c.call(1000, "heavy", expensiveCallTime, time.Minute)
	l.await(c)
	if work := 1000 * expensiveCallTime; l.elapsed > work*5/4 {
		t.Errorf("%v of work took %v", work, l.elapsed)
	}
}

func TestCallsOfAClientThatLeftAreDropped(t *testing.T) {
	l := newLoadedLeader(t)
	c := l.newClient(1)
	c.call(1000, "heavy", expensiveCallTime, time.Minute)
	c.disconnected = true
	l.await(c)
	if len(c.applied) > 20 {
		t.Errorf("%d calls were applied", len(c.applied))
	}
	l.wantIdle()
}

func TestSingleCallsAreRejectedInTime(t *testing.T) {
	l := newLoadedLeader(t)
	var all []*simulatedClient
	for i := range uint64(1000) {
		all = append(all, l.newClient(1+i))
		all[i].call(1, "heavy", expensiveCallTime, 2*time.Second)
	}
	refused := 0
	for _, c := range all {
		l.await(c)
		refused += c.rejected
	}
	if refused < 900 || l.elapsed > 2*time.Second {
		t.Errorf("%d calls were refused after %v", refused, l.elapsed)
	}
	l.wantIdle()
}

func TestQueuedCallsFailWithTheLeader(t *testing.T) {
	l := newLoadedLeader(t)
	c := l.newClient(1)
	c.call(100, "heavy", expensiveCallTime, time.Minute)
	l.advanceTime(0)
	queued, admitted := l.r.admission.queued.count, l.works
	l.becomeFollower()
	if queued == 0 || c.rejected != queued {
		t.Errorf("%d calls were queued, %d refused", queued, c.rejected)
	}
	l.becomeLeader()
	// Report the calls that entered the log in the earlier term as applied. The leader must not
	// subtract them from its count of unapplied work in the new term.
	for _, w := range admitted {
		l.r.Done(Done{Applied: Applied{Index: w.Entry.Index}, Runs: w.Runs})
	}
	l.wantIdle()
}

func TestFullQueuesAdmitOtherClients(t *testing.T) {
	l := newLoadedLeader(t)
	flood, other := l.newClient(1), l.newClient(2)
	flood.call(queuedCallsMax+100, "heavy", expensiveCallTime, time.Minute)
	other.call(1, "heavy", expensiveCallTime, time.Minute)
	l.processOutput()
	if flood.rejected == 0 || other.rejected > 0 {
		t.Errorf("refused: %d calls of the flood, %d of the other client", flood.rejected, other.rejected)
	}
}

func TestEstimatesAreBounded(t *testing.T) {
	l := newLoadedLeader(t)
	for i := range costsMax + 10 {
		l.r.costOf(command.AppendCall(nil, 0, 0, "o", fmt.Sprint(i), nil))
	}
	if c := l.r.admission.costs; len(c.byKey) != 10 || len(c.byMethod) != 10 {
		t.Errorf("%d estimates of %d methods are kept", len(c.byKey), len(c.byMethod))
	}
}

// BenchmarkAdmission measures the leader's time per pipelined call, from Submit until the applier
// reports the call as done. It runs twice: with the leader estimating how long each call takes to
// execute, and with those estimates turned off.
func BenchmarkAdmission(b *testing.B) {
	for _, estimates := range []bool{false, true} {
		b.Run(fmt.Sprint("estimates=", estimates), func(b *testing.B) {
			o := newTestReplica(new(testing.T), 1)
			if estimates {
				o.r.cfg.Stopwatch = func(int, luafsm.Charges) int64 { return 0 }
			}
			var calls [][]byte
			for i := range uint64(1024) { // 64 clients with 16 calls each
				calls = append(calls, command.AppendIn(nil, inc(), 1+i/16, i, 0))
			}
			for i := 0; b.Loop(); i++ {
				o.submit(0, 1000, calls[i%len(calls)])
				if i%len(calls) > 0 {
					continue
				}
				o.processOutput()
				for _, w := range o.works {
					o.r.Done(Done{Applied: Applied{Index: w.Entry.Index}, Bytes: uint64(len(w.Entry.Data)), Runs: w.Runs})
				}
				o.works = o.works[:0]
			}
		})
	}
}
