package raft

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// A faulty member sends forged messages to three correct members. The forgeries are built from real
// messages and extreme values. No correct member may panic, lose committed entries, fail to restart
// or use unbounded memory.
func TestHostileMember(t *testing.T) {
	effort.Long(t)
	kinds, committed := map[AlarmKind]int{}, 0
	for seed := range effort.EachSeed[uint64](t, 2000, 2000, 10_000) {
		h := &hostileCluster{rng: rand.New(rand.NewPCG(seed, 3)), alarms: kinds}
		if err := h.run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for _, v := range h.victims {
			committed += len(v.committed)
		}
	}
	t.Log(kinds, committed, "entries committed")
	for _, k := range []AlarmKind{AlarmSecondLeader, AlarmLog, AlarmSnapshot, AlarmMessage} {
		if kinds[k] == 0 && !effort.SeedsChosen() {
			t.Errorf("no alarm %s", k)
		}
	}
}

const (
	faultyID     = ID(4)
	hostileSteps = 600
	// uncommittedBytesBound is the most uncommitted data that a correct member's log may hold. It
	// is a generous margin above the UncommittedBytesMax that the members are configured with.
	uncommittedBytesBound = 40_000
)

type hostileCluster struct {
	rng          *rand.Rand
	victims      []*hostileMember
	net          []Message
	realMessages []Message // real messages, from which forged ones are derived
	alarms       map[AlarmKind]int
}

type hostileMember struct {
	id        ID
	r         *Raft
	disk      diskImage
	committed map[Index]Entry
	applied   Index
	install   *SnapshotMeta
}

func (h *hostileCluster) run() (err error) {
	defer func() {
		if x := recover(); x != nil {
			err = fmt.Errorf("panic: %v\n%s", x, debug.Stack())
		}
	}()
	c := Configuration{}
	for id := ID(1); id <= faultyID; id++ {
		c.Members = append(c.Members, Member{ID: id, Role: Voter})
	}
	for id := ID(1); id < faultyID; id++ {
		v := &hostileMember{id: id, disk: diskImage{hs: HardState{Term: 1, Commit: 1}, entries: []Entry{Bootstrap(c)}}}
		h.victims = append(h.victims, v)
		if err := h.boot(v); err != nil {
			return err
		}
	}
	for range hostileSteps {
		v := h.victims[h.rng.IntN(len(h.victims))]
		switch x := h.rng.IntN(100); {
		case x < 40 && len(h.net) > 0:
			m := h.net[0]
			h.net = h.net[1:]
			if m.To >= faultyID {
				continue
			}
			v = h.victims[m.To-1]
			// Ignore the error. Once a member has accepted a forged message, it may reject even a
			// correct member's messages as invalid.
			_ = v.r.Step(m)
		case x < 60:
			v.r.Tick()
		case x < 70:
			_, _, _, _ = v.r.Propose(make([]byte, h.rng.IntN(200)), uint32(1+h.rng.IntN(3)))
			v.r.Read()
		case x < 72:
			if err := h.boot(v); err != nil {
				return err
			}
		case x < 74:
			h.compact(v)
		case x < 76 && v.install != nil:
			if err := h.finish(v); err != nil {
				return err
			}
		default:
			for range 1 + h.rng.IntN(4) {
				_ = v.r.Step(h.forgeMessage(v))
			}
		}
		if err := h.drain(v); err != nil {
			return err
		}
	}
	return nil
}

func (h *hostileCluster) boot(v *hostileMember) error {
	r, err := New(Config{ID: v.id, Seed: h.rng.Uint64(), UncommittedBytesMax: 8000, EntryBytesMax: 4000, CompactKeepEntries: 2, SnapshotChunkBytes: 16,
		PromiseMs: 200, LeaseMs: 100}, Initial{HardState: v.disk.hs, Snapshot: v.disk.snapshot, Entries: v.disk.entries, Applied: v.disk.snapshot.Index})
	if err != nil {
		return fmt.Errorf("%d does not start again: %w", v.id, err)
	}
	r.SetTime(1000)
	v.r, v.install, v.applied, v.committed = r, nil, v.disk.snapshot.Index, map[Index]Entry{}
	return h.drain(v)
}

func (h *hostileCluster) compact(v *hostileMember) {
	if c, term, ok := v.r.ConfigAt(v.applied); ok && v.install == nil && v.applied > v.disk.snapshot.Index {
		v.disk.snapshot = SnapshotMeta{Index: v.applied, Term: term, Config: c, Bytes: 40}
		v.r.Compact(v.disk.snapshot)
	}
}

func (h *hostileCluster) finish(v *hostileMember) error {
	meta := *v.install
	v.install = nil
	switch h.rng.IntN(4) {
	case 0:
		v.r.SnapshotInstalled(meta, errors.New("damaged"))
	case 1: // crash after storing the snapshot and before resetting the log
		v.disk.snapshot = meta
		return h.boot(v)
	default:
		v.disk.snapshot, v.applied = meta, meta.Index
		v.r.SnapshotInstalled(meta, nil)
	}
	return nil
}

func (h *hostileCluster) drain(v *hostileMember) error {
	for v.r.HasOutput() {
		commit := v.r.commit
		out := v.r.Output()
		v.disk.write(out.Save)
		v.r.Stored(out.Save.LSN)
		for _, m := range out.Messages {
			if m.Snapshot != nil {
				c := *m.Snapshot
				c.Data = make([]byte, c.Length)
				m.Snapshot = &c
			}
			h.net = append(h.net, m)
			h.realMessages = append(h.realMessages, m)
		}
		h.net, h.realMessages = h.net[max(len(h.net)-200, 0):], h.realMessages[max(len(h.realMessages)-100, 0):]
		for _, e := range out.Committed {
			if e.First() != v.applied+1 {
				return fmt.Errorf("%d applies %v after %d", v.id, e, v.applied)
			}
			v.applied, v.committed[e.Index] = e.Index, e
			v.r.Applied(e.Index)
		}
		for _, e := range v.r.log.entries {
			if was, ok := v.committed[e.Index]; ok && was.Term != e.Term {
				return fmt.Errorf("%d committed %v, and has %v now", v.id, was, e)
			}
		}
		if v.r.commit < commit {
			return fmt.Errorf("commit of %d fell from %d to %d", v.id, commit, v.r.commit)
		}
		for _, c := range out.Chunks {
			if c.Offset+uint64(c.Length) == c.Meta.Bytes {
				v.install = &c.Meta
			}
		}
		for _, a := range out.Alarms {
			h.alarms[a.Kind]++
		}
		if v.r.log.bytes > uncommittedBytesBound && v.r.log.bytesAfter(v.r.commit, uncommittedBytesBound) > uncommittedBytesBound {
			return fmt.Errorf("%d holds %d bytes, and has committed up to %d", v.id, v.r.log.bytes, v.r.commit)
		}
	}
	return nil
}

// nearOrExtreme returns either a random value close to its argument, or an extreme value.
func (h *hostileCluster) nearOrExtreme(near uint64) uint64 {
	switch h.rng.IntN(12) {
	case 0:
		return pick(h.rng, 0, 1, math.MaxUint64, math.MaxUint64-1, 1<<63, 1<<62, 1<<32, math.MaxUint32)
	case 1, 2, 3:
		return near + uint64(h.rng.IntN(4))
	case 4, 5:
		return near - min(near, uint64(h.rng.IntN(4)))
	}
	return near
}

func pick(rng *rand.Rand, values ...uint64) uint64 { return values[rng.IntN(len(values))] }

// forgeMessage returns a forged message for member v. The message is either a mutated copy of a
// real one or built from scratch.
func (h *hostileCluster) forgeMessage(v *hostileMember) Message {
	r := v.r
	m := Message{Kind: MessageKind(1 + h.rng.IntN(int(MsgTimeoutNow))), Term: r.term, LogIndex: r.log.last(), LogTerm: r.log.lastTerm(), Commit: r.commit}
	if len(h.realMessages) > 0 && h.rng.IntN(3) > 0 {
		m = h.realMessages[h.rng.IntN(len(h.realMessages))]
		m.Term = r.term
	}
	m.From, m.To = faultyID, v.id
	if h.rng.IntN(10) == 0 {
		m.From = ID(h.rng.IntN(7))
	}
	if h.rng.IntN(4) == 0 {
		m.Term = Term(h.nearOrExtreme(uint64(r.term)))
	}
	for _, to := range []*uint64{(*uint64)(&m.LogIndex), (*uint64)(&m.LogTerm), (*uint64)(&m.Commit), (*uint64)(&m.Hint), (*uint64)(&m.HintTerm), &m.Stream, &m.Round, &m.Sent} {
		if h.rng.IntN(3) == 0 {
			*to = h.nearOrExtreme(pick(h.rng, *to, uint64(r.log.last()), uint64(r.commit), uint64(r.log.base), uint64(r.term)))
		}
	}
	if p := r.progressOf(faultyID); p != nil && h.rng.IntN(2) == 0 {
		m.Stream = p.stream
	}
	m.Reject, m.Transfer, m.Lease = h.rng.IntN(3) == 0, h.rng.IntN(3) == 0, h.rng.IntN(3) == 0
	switch m.Kind {
	case MsgAppend:
		if len(m.Entries) == 0 || h.rng.IntN(2) == 0 {
			m.Entries = h.entries(&m)
		}
	case MsgSnapshot:
		m.Snapshot = h.chunk(v, &m)
	default:
		m.Entries, m.Snapshot = nil, nil
	}
	return m
}

func (h *hostileCluster) entries(m *Message) (out []Entry) {
	// Half of the time, make the term plausible so that the message is not rejected at once.
	if h.rng.IntN(2) == 0 {
		m.LogTerm = min(max(m.LogTerm, 1), m.Term)
	}
	at, term := m.LogIndex, m.LogTerm
	for range h.rng.IntN(6) {
		span := uint32(1 + h.rng.IntN(3))
		if h.rng.IntN(20) == 0 {
			span = uint32(h.nearOrExtreme(spanMax))
		}
		term = min(m.Term, term+Term(h.rng.IntN(2)))
		at += Index(span)
		e := Entry{Index: at, Term: term, Span: span, Kind: EntryKind(1 + h.rng.IntN(3)), Data: make([]byte, h.rng.IntN(3000))}
		if e.Kind == EntryConfig && h.rng.IntN(4) > 0 {
			e.Data = AppendConfiguration(nil, h.config())
		}
		out = append(out, e)
	}
	return out
}

func (h *hostileCluster) config() (c Configuration) {
	for id := ID(1); id < 8; id++ {
		switch h.rng.IntN(5) {
		case 0, 1:
			c.Members = append(c.Members, Member{ID: id, Role: Role(1 + h.rng.IntN(3))})
		case 2:
			c.Outgoing = append(c.Outgoing, id)
		case 3:
			c.Removed = append(c.Removed, id)
		}
	}
	return c
}

func (h *hostileCluster) chunk(v *hostileMember, m *Message) *SnapshotChunk {
	c := &SnapshotChunk{Meta: SnapshotMeta{Bytes: 40, Config: h.config()}}
	if m.Snapshot != nil && h.rng.IntN(2) == 0 {
		*c = *m.Snapshot
	}
	if v.r.incoming.meta.Index != 0 && h.rng.IntN(2) == 0 {
		c.Meta, c.Offset = v.r.incoming.meta, v.r.incoming.next
	} else {
		c.Meta.Index = Index(h.nearOrExtreme(pick(h.rng, uint64(v.r.commit), uint64(v.r.log.last()), uint64(v.r.log.base), uint64(v.r.snapshot.Index))))
		c.Meta.Term = Term(h.nearOrExtreme(uint64(v.r.log.lastTerm())))
	}
	if h.rng.IntN(5) == 0 {
		c.Meta.Bytes, c.Offset = h.nearOrExtreme(c.Meta.Bytes), h.nearOrExtreme(c.Offset)
	}
	c.Length = uint32(min(c.Meta.Bytes-min(c.Meta.Bytes, c.Offset), uint64(pick(h.rng, 0, 16, 40))))
	c.Data = slices.Repeat([]byte{7}, int(c.Length))
	return c
}

// A member's state must stay within bounds even after a long sequence of forged messages. This test
// builds such sequences by hand, because the runs of TestHostileMember are too short to produce
// them.
func TestForgedMessagesHaveBoundedEffect(t *testing.T) {
	c := Configuration{Members: []Member{{ID: 1, Role: Voter}, {ID: 2, Role: Voter}, {ID: faultyID, Role: Voter}}}
	start := func(term Term) *Raft {
		r, err := New(Config{ID: 1, UncommittedBytesMax: 8000, EntryBytesMax: 4000}, Initial{HardState: HardState{Term: term, Commit: 1}, Entries: []Entry{Bootstrap(c)}})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := start(termMax - 1)
	if err := r.Step(Message{Kind: MsgVote, From: faultyID, To: 1, Term: termMax + 1}); err == nil {
		t.Errorf("the term rose to %d: elections will use up the rest", r.Term())
	}

	// Send the member far more entries than it is allowed to buffer. With a commit index of 1, the
	// entries are never committed. With the maximum commit index, they are committed, but the test
	// never reports them as saved. In both cases the member must bound its memory use and raise an
	// alarm.
	for _, commit := range []Index{1, math.MaxUint64} {
		r = start(1)
		for i := Index(1); i < 1000; i++ {
			m := Message{Kind: MsgAppend, From: faultyID, To: 1, Term: 2, LogIndex: i, LogTerm: 2, Commit: commit,
				Entries: []Entry{{Index: i + 1, Term: 2, Span: 1, Kind: EntryBatch, Data: make([]byte, 100)}}}
			if i == 1 {
				m.LogTerm = 1
			}
			if err := r.Step(m); err != nil {
				t.Fatal(err)
			}
		}
		if r.log.bytes > 21_000 || len(r.Output().Alarms) == 0 {
			t.Errorf("entries without end, commit %d: %d bytes are held", commit, r.log.bytes)
		}
	}

	// A leader's heartbeat can tell a member how far that member's log once reached. Here the
	// leader of a newer term falsely claims index 99. The claim could be true, because the member's
	// disk may have been put back, so the member must stay out of elections. It may take part again
	// once it has caught up with the leader of a later term, even if its log never reaches index 99.
	r = start(1)
	for _, m := range []Message{
		{Kind: MsgHeartbeat, Term: 2, LogIndex: 99, Commit: 99, Stream: 1},
		{Kind: MsgAppend, Term: 2, LogIndex: 1, LogTerm: 1, Commit: math.MaxUint64, Stream: 2},
		{Kind: MsgAppend, Term: 3, LogIndex: 1, LogTerm: 1, Commit: 2, Stream: 1, Entries: []Entry{{Index: 2, Term: 3, Span: 1, Kind: EntryNoop}}},
	} {
		m.From, m.To = faultyID, 1
		if err := r.Step(m); err != nil {
			t.Fatal(err)
		}
		if m.Term == 2 && !r.Untrusted() {
			t.Error("a member that lost entries takes part in elections")
		}
		r.Stored(r.Output().Save.LSN)
	}
	if r.Untrusted() {
		t.Error("a member waits for a commit index that a former leader made up")
	}
}

// One append message must hold at most AppendEntriesMax entries, however small they are, because
// the receiver rejects a message with more.
func TestAppendIsBounded(t *testing.T) {
	entries := make([]Entry, AppendEntriesMax+1)
	if got, _ := upToBytes(entries, math.MaxUint64); len(got) != AppendEntriesMax {
		t.Errorf("%d entries in one append", len(got))
	}
}
