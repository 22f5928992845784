package raft

import "testing"

// holdingLeader is the only voter, with a learner that has acknowledged the first two entries.
type holdingLeader struct {
	*Raft
	t *testing.T
}

const (
	heldEntryBytes = 100
	plenty         = 1 << 20
)

func newHoldingLeader(t *testing.T, stateBytes, logBytesMax uint64) holdingLeader {
	config := Configuration{Members: []Member{{ID: 1, Role: Voter}, {ID: 2, Role: Learner}}}
	cfg := Config{ID: 1, CompactKeepBytes: 1, CompactRetainBytes: 1, InflightMessagesMax: 1}
	r, err := New(cfg, Initial{HardState: HardState{Term: 1, Commit: 1}, Entries: []Entry{Bootstrap(config)}})
	if err != nil {
		t.Fatal(err)
	}
	r.LimitRetention(stateBytes, logBytesMax)
	l := holdingLeader{r, t}
	l.drain()
	l.acknowledge(2)
	return l
}

// drain stores all Saves, and returns the last Output.Compacted.
func (l holdingLeader) drain() (compacted Index) {
	for l.HasOutput() {
		out := l.Output()
		l.Stored(out.Save.LSN)
		compacted = max(compacted, out.Compacted)
	}
	return compacted
}

func (l holdingLeader) acknowledge(i Index) {
	if err := l.Step(Message{Kind: MsgAppendReply, From: 2, To: 1, Term: l.term, Stream: l.progressOf(2).stream, LogIndex: i}); err != nil {
		l.t.Fatal(err)
	}
	l.drain()
}

// write logs some entries, one per tick.
func (l holdingLeader) write(entries int) {
	for range entries {
		if _, _, _, err := l.Propose(make([]byte, heldEntryBytes-entryOverhead), 1); err != nil {
			l.t.Fatal(err)
		}
		l.drain()
		l.Tick()
	}
}

func (l holdingLeader) takeSnapshot() (compacted Index) {
	l.Compact(SnapshotMeta{Index: l.commit, Term: l.term, Config: l.Configuration(), Bytes: 100})
	return l.drain()
}

func (l holdingLeader) wantHeld(situation string, entries uint64) {
	l.t.Helper()
	if got := l.RetainedBytes(); got != entries*heldEntryBytes {
		l.t.Errorf("%s: %d bytes are held, want %d", situation, got, entries*heldEntryBytes)
	}
}

func TestHoldEndsWhenTheFollowerHasCaughtUp(t *testing.T) {
	l := newHoldingLeader(t, plenty, plenty)
	l.write(20)
	if compacted := l.takeSnapshot(); compacted != l.commit {
		t.Errorf("the stored log may go up to %d, want %d", compacted, l.commit)
	}
	l.wantHeld("after a snapshot", 20)
	l.acknowledge(3)
	l.acknowledge(l.commit)
	l.Tick()
	l.wantHeld("after catching up", 0)
}

func TestHoldForASilentFollowerEnds(t *testing.T) {
	l := newHoldingLeader(t, plenty, plenty)
	for _, held := range []uint64{20, 40, 0} {
		l.write(20)
		l.takeSnapshot()
		l.wantHeld("after a snapshot", held)
	}
}

func TestHoldGivesWay(t *testing.T) {
	for cause, apply := range map[string]func(holdingLeader){
		"new entries":     func(l holdingLeader) { l.write(11) },
		"a smaller state": func(l holdingLeader) { l.LimitRetention(1000, plenty) },
		"little memory":   func(l holdingLeader) { l.LimitRetention(0, plenty) },
		"an erasure":      func(l holdingLeader) { l.Release(10) },
	} {
		l := newHoldingLeader(t, plenty, 30*heldEntryBytes)
		l.write(20)
		l.takeSnapshot()
		l.wantHeld("before "+cause, 20)
		apply(l)
		l.Tick()
		l.Tick()
		l.wantHeld("after "+cause, 0)
	}
}

// Many entries may arrive between two ticks, so held ones must give way at once.
func TestHoldGivesWayWithoutATick(t *testing.T) {
	const limit = 30 * heldEntryBytes
	l := newHoldingLeader(t, plenty, limit)
	l.write(20)
	l.takeSnapshot()
	if _, _, _, err := l.Propose(make([]byte, limit/2), 1); err != nil {
		t.Fatal(err)
	}
	l.drain()
	if got := l.LogBytes(); got > limit {
		t.Errorf("the log has %d bytes, want at most %d", got, limit)
	}
}

// The receiver of a snapshot falls silent for longer than a transfer may stall, and the leader takes
// another snapshot. The transfer must continue, although the entries from before it began exceed the
// state, and the log is nearly full.
func TestPausedTransferKeepsItsEntries(t *testing.T) {
	l := newHoldingLeader(t, 25*heldEntryBytes, 62*heldEntryBytes)
	l.write(40)
	l.takeSnapshot()
	l.write(40)
	l.acknowledge(2)
	p := l.progressOf(2)
	sent := p.transfer.meta
	if err := l.Step(Message{Kind: MsgSnapshotReply, From: 2, To: 1, Term: l.term, Stream: p.stream, LogIndex: sent.Index, LogTerm: sent.Term, Hint: 50}); err != nil {
		t.Fatal(err)
	}
	l.write(20)
	l.takeSnapshot()
	for range 2 * transferTimeouts * l.cfg.ElectionTicks {
		l.Tick()
		l.drain()
	}
	l.wantHeld("after the pause", 60)
	if got := p.transfer; got.meta.Index != sent.Index || got.acked != 50 {
		t.Errorf("snapshot %d is at offset %d, want snapshot %d at 50", got.meta.Index, got.acked, sent.Index)
	}
}
