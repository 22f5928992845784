package replica

import (
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// queryTime returns the value of now(), in ms, in a query sent to a member.
func (c *testCluster) queryTime(id raft.ID, mode wire.Mode) int64 {
	c.t.Helper()
	res, ok := c.request(id, wire.Request{Op: wire.OpQuery, Mode: mode, Payload: command.AppendQuery(nil, "clock", "ms", codec.AppendArrayLen(nil, 0))})
	if !ok || res.Code != command.CodeOK {
		c.t.Fatalf("query through %d: responded %v, %+v", id, ok, res)
	}
	r := codec.NewReader(res.Values)
	r.Array(1)
	return r.Int()
}

func newClockCluster(t *testing.T, voters, observers int) *testCluster {
	c := newTestCluster(t, voters, observers)
	c.mustRequest(1, wire.OpDeploy, command.AppendDeploy(nil, 0, 0, []command.Script{
		{Name: "clock.lua", Source: `local C = object "clock" function C.query:ms() return math.floor(now() * 1000 + 0.5) end`},
	}))
	return c
}

// Even without writes, now() in a query must advance on every member, including a member whose wall
// clock is wrong. This must not add entries to the log. The next call must not get a timestamp
// earlier than a time that a query has seen.
func TestQueriesSeeTheTimeOnAQuietCluster(t *testing.T) {
	for _, c := range []*testCluster{newClockCluster(t, 1, 0), newClockCluster(t, 3, 1)} {
		if len(c.members) > 1 {
			c.member(3).clockSkewMs = yearMs
		}
		c.tickN(ticksPerSecond)
		last, latest := c.leader().r.Status().LastIndex, int64(0)
		c.tickN(7 * ticksPerSecond)
		for _, m := range c.members {
			for _, mode := range []wire.Mode{wire.Linearizable, wire.Stale} {
				seen := c.queryTime(m.id, mode)
				if behind := c.now - seen; behind < 0 || behind > 2*queryClockEveryMs {
					t.Errorf("a %v query through member %d of %d is %d ms behind", mode, m.id, len(c.members), behind)
				}
				latest = max(latest, seen)
			}
		}
		if got := c.leader().r.Status().LastIndex; got != last {
			t.Errorf("the idle log grew from %d to %d", last, got)
		}
		c.inc(1)
		if c.leader().r.Applied().Clock < latest {
			t.Errorf("a call is stamped %d after a query saw %d", c.leader().r.Applied().Clock, latest)
		}
	}
}

// While a call is in the log but not yet applied, no query may see a time later than that call's
// timestamp. The call could be the renewal of a lease, which the query would wrongly see as
// expired.
func TestQueryClockWaitsForUncommittedEntries(t *testing.T) {
	c := newClockCluster(t, 3, 0)
	c.tickN(ticksPerSecond)
	c.member(2).down, c.member(3).down = true, true
	stamped := c.now
	c.member(1).r.Submit(c.member(1), wire.Request{Op: wire.OpPropose, Payload: inc()})
	c.settle()
	c.tickN(2 * ticksPerSecond)
	if seen := c.queryTime(1, wire.Stale); seen > stamped {
		t.Errorf("a query sees a time %d ms after an entry that it lacks", seen-stamped)
	}
}

// Queries get the current time from the leader's periodic announcements. A member that has just
// restarted has missed those, but its first linearizable query must still see the current time.
func TestConfirmedReadSeesTheTimeAfterARestart(t *testing.T) {
	c := newClockCluster(t, 3, 0)
	c.tickN(10 * ticksPerSecond)
	m := c.member(3)
	m.start(raft.Configuration{})
	// Tick only the leader, so that the restarted member learns who leads but sends no clock
	// report.
	for m.r.Leader() == 0 {
		c.now += TickMs
		c.member(1).tick()
		c.settle()
	}
	if behind := c.now - c.queryTime(3, wire.Linearizable); behind < 0 || behind > queryClockEveryMs {
		t.Errorf("the query is %d ms behind", behind)
	}
}

// After all members have restarted, the new leader's log clock stays at the timestamp of the last
// entry until the other members have reported their wall clocks. A linearizable query must wait for
// those reports instead of seeing the outdated time.
func TestConfirmedReadWaitsForTheLeadersClock(t *testing.T) {
	for _, queriedMember := range []raft.ID{1, 2} {
		c := newClockCluster(t, 3, 0)
		c.tickN(10 * ticksPerSecond)
		before := c.now
		for _, m := range c.members {
			m.start(raft.Configuration{})
		}
		c.member(1).campaign()
		m := c.member(queriedMember)
		m.r.Submit(m, wire.Request{ID: 1, Op: wire.OpQuery, Payload: command.AppendQuery(nil, "clock", "ms", codec.AppendArrayLen(nil, 0))})
		c.settle()
		c.tickN(5)
		r := codec.NewReader(m.responses[1].Values)
		r.Array(1)
		if seen := r.Int(); seen < before || seen > c.now {
			t.Errorf("the query through member %d is %d ms behind: %+v", queriedMember, c.now-seen, m.responses[1])
		}
	}
}

// Along with each read index, the leader sends the time that the query should see. If the log has
// uncommitted entries after that index, the time must not be later than the timestamp of the first
// of those entries.
func TestReadClockStopsAtUncommittedEntries(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.tickN(10)
	stamped := o.r.logClock()
	o.call(1)
	o.processOutput()
	o.tickN(15)
	o.messages = nil
	o.step(raft.Message{Kind: raft.MsgRead, From: 2, Term: o.r.Term(), Round: 1})
	if len(o.messages) == 0 || o.messages[0].Kind != raft.MsgReadReply || int64(o.messages[0].Sent) != stamped {
		t.Errorf("sent %v, want a read index with the time %d", o.messages, stamped)
	}
}

// A linearizable or lease read sees a time that is less than 20 ms old, through every member, and
// however long ago the last entry or announcement was.
func TestConfirmedReadSeesARecentTime(t *testing.T) {
	for _, mode := range []wire.Mode{wire.Linearizable, wire.Lease} {
		for _, c := range []*testCluster{newClockCluster(t, 1, 0), newClockCluster(t, 3, 1)} {
			c.tickN(ticksPerSecond)
			c.inc(1)
			for range 2 * queryClockEveryMs / TickMs {
				c.tickN(1)
				for _, m := range c.members {
					if behind := c.now - c.queryTime(m.id, mode); behind < 0 || behind >= 20 {
						t.Fatalf("a %v query through member %d of %d is %d ms behind", mode, m.id, len(c.members), behind)
					}
				}
			}
		}
	}
}

// A follower gets two read indexes at once, and keeps only the time of the second. The first read
// must not be served without a time, so it waits for the second index too.
func TestOvertakenReadGetsTheTime(t *testing.T) {
	const leadersTime = 5000
	o := newReadReplica(t)
	o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 2, Term: 2})
	var replies []raft.Message
	for index := raft.Index(1); index <= 2; index++ {
		o.submitQuery(wire.Linearizable)
		replies = append(replies, raft.Message{Kind: raft.MsgReadReply, From: 2, To: 1, Term: 2,
			Round: o.messages[0].Round, LogIndex: index, Sent: leadersTime + uint64(index)})
	}
	for i := range replies {
		if err := o.r.Step(wire.PeerMessage{From: 2, Raft: &replies[i]}, nil); err != nil {
			t.Fatal(err)
		}
	}
	o.processOutput()
	o.step(raft.Message{Kind: raft.MsgAppend, From: 2, Term: 2, LogIndex: 1, LogTerm: 1, Commit: 2,
		Entries: []raft.Entry{{Index: 2, Term: 2, Span: 1, Kind: raft.EntryNoop}}})
	clock, served := int64(0), 0
	for _, w := range o.works {
		if w.Kind == WorkClock {
			clock = w.Clock
		}
		if w.Kind == WorkRead && clock < leadersTime {
			t.Errorf("a read sees the time %d, expected at least %d", clock, leadersTime)
		}
		served += len(w.Queries)
	}
	if served != 2 {
		t.Errorf("%d reads were served, expected 2", served)
	}
}
