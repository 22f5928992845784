package replica

import (
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

const (
	nightMs = 8 * 3_600_000
	yearMs  = 365 * 24 * 3_600_000
)

// deliverClockReport delivers a member's report of its wall clock.
func (o *testReplica) deliverClockReport(from raft.ID, clockMs int64) {
	o.t.Helper()
	if err := o.r.Step(wire.PeerMessage{From: from, Report: &wire.Report{ClockMs: clockMs}}, nil); err != nil {
		o.t.Fatal(err)
	}
	o.processOutput()
}

// logClockErrorMs makes a call, and returns how many milliseconds the call's timestamp in the log
// is ahead of the simulation's true time.
func (c *testCluster) logClockErrorMs() int64 {
	c.t.Helper()
	c.tickN(3 * ticksPerSecond)
	c.inc(c.leader().id)
	return c.leader().r.Applied().Clock - c.now
}

// One member's wall clock is wrong. The log clock, which timestamps entries, must still be right,
// whether that member is the leader or a follower. The test checks this after an election, a minute
// later, and after all nodes were down overnight.
func TestOneWrongClock(t *testing.T) {
	effort.Long(t)
	for skew, wantAlarm := range map[int64]string{yearMs: " is 365 days ahead", -yearMs: " is 365 days behind", 30_000: " is 30 s ahead"} {
		for _, skewedMember := range []raft.ID{2, 3} {
			c := newTestCluster(t, 3, 1)
			c.member(skewedMember).clockSkewMs = skew
			wantRight := func(when string) {
				t.Helper()
				if ahead := c.logClockErrorMs(); ahead < -agreeMs || ahead > 0 {
					t.Errorf("clock %d off by %d ms, %s: the log clock is %d ms ahead", skewedMember, skew, when, ahead)
				}
				if got, want := c.leader().r.ClockSkew(), "the clock of "+skewedMember.String()+wantAlarm; got != want {
					t.Errorf("%s: the alarm is %q, want %q", when, got, want)
				}
			}
			c.mustRequest(1, wire.OpTransfer, wire.AppendTransfer(nil, 2))
			wantRight("after an election")
			c.tickN(60 * ticksPerSecond)
			wantRight("a minute later")
			c.now += nightMs
			for _, m := range c.members {
				m.start(raft.Configuration{})
			}
			c.member(2).campaign()
			wantRight("after a night")
			c.member(skewedMember).clockSkewMs = 0
			c.logClockErrorMs()
			if c.leader().r.ClockSkew() != "" {
				t.Errorf("the alarm stays: %s", c.leader().r.ClockSkew())
			}
		}
	}
}

// One voter is down, and the wall clocks of the other two disagree, so the leader can't tell which
// is right. The leader must raise an alarm, and advance the log clock (the timestamp of entries)
// only by the elapsed time, without jumping to either wall clock.
func TestTwoClocksThatDisagree(t *testing.T) {
	for _, skew := range []int64{yearMs, -yearMs} {
		c := newTestCluster(t, 3, 0)
		c.member(1).down, c.member(2).clockSkewMs = true, skew
		c.tickN(60 * ticksPerSecond)
		if ahead := c.logClockErrorMs(); ahead < -agreeMs || ahead > 0 || c.leader().r.ClockSkew() == "" {
			t.Errorf("skew %d: the log clock is %d ms ahead, the alarm is %q", skew, ahead, c.leader().r.ClockSkew())
		}
	}
}

// After the cluster was down overnight, the log clock (the timestamp of entries) is hours behind. A
// new leader makes it jump forward once another member has confirmed the time. Calls must wait for
// that jump, because the jump would cut short any TTL that was set before it.
func TestCallsWaitForTheJump(t *testing.T) {
	for name, endWait := range map[string]func(*testReplica){
		"a report": func(o *testReplica) { o.deliverClockReport(2, o.now) },
		"a wrong clock first": func(o *testReplica) {
			o.deliverClockReport(2, o.now-yearMs)
			if o.r.admission.queued.count != 1 {
				t.Error("the call did not wait for the third clock")
			}
			o.deliverClockReport(3, o.now)
		},
		"an older build": func(o *testReplica) { o.deliverMachineVersion(2, 1); o.tickN(observeTicks) },
	} {
		o := newTestReplica(t, 3)
		o.becomeLeader()
		last := o.callTimestamp()
		o.becomeFollower()
		o.now += nightMs
		o.winElectionWithoutClock()
		o.ackAll(2)
		before := o.r.Status().LastIndex
		o.call(1)
		if o.r.Status().LastIndex != before || o.r.admission.queued.count != 1 {
			t.Errorf("%s: the call did not wait", name)
		}
		endWait(o)
		o.ackAll(2)
		if got := o.callTimestamp() - last; got < nightMs || o.r.admission.queued.count != 0 {
			t.Errorf("%s: the log clock advanced by %d ms, %d calls wait", name, got, o.r.admission.queued.count)
		}
	}
}

// An operator removes a voter while the new leader still waits for clock reports. The entry that
// lowers the number of voters is stamped before the jump. That must not release the waiting call,
// which might take a lock.
func TestMembershipChangeBeforeTheJump(t *testing.T) {
	const lagMs = 1200
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.callTimestamp()
	o.becomeFollower()
	o.now += lagMs
	o.winElectionWithoutClock()
	o.ackAll(2)
	o.r.applied.Autopilot.Voters = 3
	o.call(1)
	o.r.Submit(o, wire.Request{ID: 2, Op: wire.OpMember, Payload: wire.AppendMemberChange(nil, nil, []raft.ID{3})})
	o.processOutput()
	o.deliverClockReport(2, o.now)

	var lags []int64
	for _, e := range o.r.raft.EntriesAfter(o.r.emitted) {
		if ms, ok := timestampOf(e); ok {
			lags = append(lags, o.now-ms)
		}
	}
	if want := []int64{lagMs, 0}; !slices.Equal(lags, want) {
		t.Errorf("the timestamps of the change and the call lag by %v ms, want %v", lags, want)
	}
}

// The log clock may jump until a majority has confirmed the leader's clock, even after calls have
// been stamped. From then on it only slews.
func TestJumpsEndOnceTheClockIsConfirmed(t *testing.T) {
	const lagMs = 5000
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.callTimestamp()
	o.becomeFollower()
	o.now += lagMs
	o.winElectionWithoutClock()
	o.ackAll(2)
	wantLag := func(when string, want int64) {
		t.Helper()
		if got := o.now - o.callTimestamp(); got != want {
			t.Errorf("%s: the log clock lags by %d ms, want %d", when, got, want)
		}
	}
	o.deliverClockReport(2, o.now-lagMs)
	wantLag("with one clock against another", lagMs)
	o.deliverClockReport(3, o.now)
	wantLag("once the third voter has reported", 0)

	o.now += lagMs
	o.r.SetClocks(o.now, o.r.mono)
	o.deliverClockReport(3, o.now)
	wantLag("after a later step of two clocks", lagMs)
}

// deliverLateReports delivers a report from each of the other two voters, whose clocks are right.
func (o *testReplica) deliverLateReports(delayMs int64, applied raft.Index) {
	o.t.Helper()
	for _, from := range []raft.ID{2, 3} {
		report := &wire.Report{ClockMs: o.now - delayMs, Applied: applied}
		if err := o.r.Step(wire.PeerMessage{From: from, Report: report}, nil); err != nil {
			o.t.Fatal(err)
		}
	}
	o.processOutput()
}

// leadFor lets time pass on a leader whose heartbeats are answered at once.
func (o *testReplica) leadFor(ms int64) {
	o.t.Helper()
	const stepMs = 1000 // most ticks are skipped, so that an hour passes quickly
	for ; ms > 0; ms -= stepMs {
		o.now += stepMs - observeTicks*TickMs
		o.monotonicMs += stepMs - observeTicks*TickMs
		o.tickN(observeTicks)
		for _, m := range o.messages {
			if m.To == 2 && m.Kind == raft.MsgHeartbeat {
				o.step(raft.Message{Kind: raft.MsgHeartbeatReply, From: 2, Term: m.Term, Stream: m.Stream})
			}
		}
		o.ackAll(2)
	}
}

// All clocks are right, and the reports are late, by up to an hour. The log clock stays right, whether
// or not there are calls, and no alarm claims that a clock is wrong.
func TestLateReportsAreNoSlowClocks(t *testing.T) {
	effort.Long(t)
	for _, delayMs := range []int64{2000, 60_000, 3_600_000} {
		for _, busy := range []bool{false, true} {
			o := newTestReplica(t, 3)
			o.becomeLeader()
			var applied []raft.Index // by the followers, in each second
			for second := range delayMs/1000 + 60 {
				if busy {
					o.callTimestamp()
				}
				applied = append(applied, o.r.Commit())
				madeIn := max(second-delayMs/1000, 0)
				o.deliverLateReports(1000*(second-madeIn), applied[madeIn])
				o.leadFor(1000)
			}
			if lag := o.now - o.callTimestamp(); lag != 0 {
				t.Errorf("delay %d ms, busy %v: the log clock lags by %d ms", delayMs, busy, lag)
			}
			alarm := o.r.ClockSkew()
			if (delayMs > skewAlarmMs) != strings.HasSuffix(alarm, "or its reports are delayed") {
				t.Errorf("delay %d ms, busy %v: the alarm is %q", delayMs, busy, alarm)
			}
		}
	}
}

// A new leader's log clock lags, and the reports that could confirm its wall clock are late. It must
// not settle for the time in those reports, because the next leader would jump from there.
func TestNewLeaderWithLateReports(t *testing.T) {
	for _, delayMs := range []int64{2000, 60_000} {
		o := newTestReplica(t, 3)
		o.becomeLeader()
		o.callTimestamp()
		o.becomeFollower()
		o.now += nightMs
		o.winElectionWithoutClock()
		before := o.r.Commit()
		o.ackAll(2)
		o.leadFor(delayMs)
		o.deliverLateReports(delayMs, before)
		if !o.r.clocks.unsure {
			t.Errorf("delay %d ms: calls are admitted on reports of unknown age", delayMs)
		}
		o.deliverLateReports(delayMs, o.r.Commit())
		if lag := o.now - o.callTimestamp(); lag != 0 {
			t.Errorf("delay %d ms: the log clock lags by %d ms", delayMs, lag)
		}
	}
}

// The leader's clock is ahead. A voter returns after a long absence, and for all that the leader knows
// its first report was as long in transit. That must not count as support for the wrong clock.
func TestReturningVoterConfirmsNoWrongClock(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	c.member(1).down = true
	c.member(2).clockSkewMs = 30_000
	c.member(2).r.LostPeer(1)
	c.member(3).r.LostPeer(1)
	c.member(2).campaign()
	c.tickN(60 * ticksPerSecond)
	c.member(1).down = false
	if ahead := c.logClockErrorMs(); c.leader().id != 2 || ahead < -agreeMs || ahead > 0 {
		t.Errorf("member %d leads, and the log clock is %d ms ahead", c.leader().id, ahead)
	}
}

// The clocks of both followers are set back. Once a call has shown that their reports are not late,
// the log clock follows the majority.
func TestMajoritySlowsTheLogClock(t *testing.T) {
	const skewMs = -3000
	c := newTestCluster(t, 3, 0)
	c.member(2).clockSkewMs = skewMs
	c.member(3).clockSkewMs = skewMs
	c.logClockErrorMs()
	c.tickN(60 * ticksPerSecond)
	if ahead := c.logClockErrorMs(); !clocksAgree(ahead, skewMs) {
		t.Errorf("the log clock is %d ms ahead, want about %d", ahead, skewMs)
	}
}

func TestAlarmForALogClockThatIsAhead(t *testing.T) {
	o := newTestReplica(t, 1)
	o.now -= yearMs
	o.tickN(observeTicks)
	if o.r.ClockSkew() != "the log clock is 365 days ahead" {
		t.Errorf("the alarm is %q", o.r.ClockSkew())
	}
}
