package replica

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// A faulty member sends arbitrary well-formed messages, built from real messages and extreme
// values, to two correct members. Neither correct member may panic, stop, lose applied entries or
// fail to restart. TestHostileMember in package raft does the same for the Raft core alone, with
// more seeds.
func TestHostileMember(t *testing.T) {
	effort.Long(t)
	runForgedMessages(t, 3379) // regression: a snapshot that covered only part of a multi-index entry prevented a restart
	runForgedMessages(t, 4502) // regression: a clock value too large for a snapshot prevented a restart
	alarms := 0
	for seed := range effort.EachSeed[uint64](t, 25, 100, 300) {
		alarms += runForgedMessages(t, seed)
	}
	if alarms == 0 && !effort.SeedsChosen() {
		t.Error("no alarm")
	}
}

func runForgedMessages(t *testing.T, seed uint64) (alarms int) {
	defer func() {
		if x := recover(); x != nil {
			t.Fatalf("panic: %v\n%s", x, debug.Stack())
		}
		if t.Failed() {
			t.Logf("seed %d has failed", seed)
		}
	}()
	c := newTestCluster(t, 3, 0)
	rng := rand.New(rand.NewPCG(seed, 5))
	c.snapshotEntries = 8 // takes effect when a member restarts
	faulty := c.member(3)
	config := faulty.r.Configuration()
	faulty.down, c.forgedMessages = true, true
	forged := forgeSnapshot(faulty, raft.Index(1+rng.IntN(30)))
	var seen []wire.PeerMessage
	for range 150 {
		m := c.members[rng.IntN(2)]
		before := m.r.Applied().Index
		switch x := rng.IntN(20); {
		case x == 0:
			m.start(config)
			before = 0
		case x < 5:
			m.tick()
			for _, f := range m.pendingSnapshots {
				f()
			}
			m.pendingSnapshots = nil
		case x < 8:
			c.lastRequestID++
			m.r.Submit(m, wire.Request{ID: c.lastRequestID, Op: wire.OpPropose, Payload: inc()})
			c.lastRequestID++
			req := getRequest(wire.Linearizable)
			req.ID = c.lastRequestID
			m.r.Submit(m, req)
		default:
			for range 1 + rng.IntN(5) {
				msg := forgeMessage(rng, m, seen, &forged)
				frame := wire.AppendPeer(nil, msg)
				if msg, err := wire.DecodePeer(frame); err == nil {
					msg.From = faulty.id
					_ = m.r.Step(msg, forwardReplier{m, faulty.id})
				}
			}
		}
		m.run()
		net := c.inFlight
		c.inFlight = nil
		for _, s := range net {
			seen = append(seen, s.msg)
			if to := c.member(min(s.to, faulty.id)); to != faulty && rng.IntN(3) > 0 {
				_ = to.r.Step(s.msg, forwardReplier{to, s.msg.From})
				to.run()
			}
		}
		seen = seen[max(len(seen)-100, 0):]
		alarms += m.alarms
		m.alarms = 0
		if at := m.r.Applied().Index; at < before && !m.r.Consistency().Diverged && m.r.Consistency().Count == 0 {
			t.Errorf("member %d has applied %d, and had %d", m.id, at, before)
		}
	}
	return alarms
}

// forgeSnapshot returns a complete snapshot of a state that the cluster never had. It creates that
// state by applying the given number of extra no-op entries to the state machine of the member m.
func forgeSnapshot(m *member, extraEntries raft.Index) raft.SnapshotChunk {
	for range extraEntries {
		m.a.machine.Apply(raft.Entry{Index: m.a.machine.Index() + 1, Term: 2, Span: 1, Kind: raft.EntryNoop}, &luafsm.Results{})
	}
	v := m.a.machine.Publish()
	meta, err := m.store.WriteSnapshot(v, raft.SnapshotMeta{Index: m.a.machine.Index(), Term: 2, Config: m.r.Configuration()})
	v.Release()
	chunk := raft.SnapshotChunk{Meta: meta, Length: uint32(meta.Bytes)}
	if err == nil {
		err = m.store.Fill(&chunk)
	}
	if err != nil {
		m.c.t.Fatal(err)
	}
	return chunk
}

// forgeMessage returns a random forged message for the given recipient. The message is based either
// on one of the real messages seen so far, or on the recipient's own state.
func forgeMessage(rng *rand.Rand, recipient *member, realMessages []wire.PeerMessage, forgedSnapshot *raft.SnapshotChunk) wire.PeerMessage {
	const faulty = 3
	mutate := func(near uint64) uint64 {
		switch rng.IntN(10) {
		case 0:
			return []uint64{0, 1, math.MaxUint64, math.MaxUint64 - 1, 1 << 62, 1 << 32}[rng.IntN(6)]
		case 1, 2:
			return near + uint64(rng.IntN(5))
		}
		return near
	}
	st := recipient.r.Status()
	switch rng.IntN(12) {
	case 0:
		return wire.PeerMessage{Digest: &wire.Digest{Index: raft.Index(mutate(uint64(st.Applied))), Sum: [16]byte{byte(rng.IntN(2))}}}
	case 1:
		if mutate(2)%2 == 0 {
			return wire.PeerMessage{Report: &wire.Report{ClockMs: int64(mutate(wallStart) % (1 << 50)), Applied: raft.Index(mutate(1))}}
		}
		return wire.PeerMessage{Runs: &wire.Runs{Machine: 1 + int(mutate(1)%math.MaxInt32)}}
	case 2:
		return wire.PeerMessage{ForwardReply: &wire.ForwardReply{ID: mutate(uint64(recipient.id)), Result: []byte{0x90}}}
	case 3:
		id := raft.ID([]uint64{faulty, 7, mutate(2)}[rng.IntN(3)])
		return wire.PeerMessage{Join: &raft.Member{ID: id, Role: raft.Role(1 + rng.IntN(3)), Name: fmt.Sprint(rng.IntN(3))}}
	case 4:
		payload := slices.Clone(inc())
		payload[rng.IntN(len(payload))] ^= byte(1 << rng.IntN(8))
		return wire.PeerMessage{Forward: &wire.Request{ID: mutate(1), Op: wire.Op(1 + rng.IntN(10)), TimeoutMs: uint32(mutate(9)), Payload: payload}}
	}
	m := raft.Message{Kind: raft.MessageKind(1 + rng.IntN(int(raft.MsgTimeoutNow))), LogIndex: st.LastIndex, LogTerm: st.Term, Commit: st.Commit}
	if len(realMessages) > 0 {
		if s := realMessages[rng.IntN(len(realMessages))]; s.Raft != nil {
			m = *s.Raft
		}
	}
	m.From, m.To, m.Term = faulty, recipient.id, st.Term
	if rng.IntN(3) == 0 {
		m.Term = raft.Term(mutate(uint64(st.Term) + 1))
	}
	for _, v := range []*raft.Index{&m.LogIndex, &m.Commit, &m.Hint} {
		if rng.IntN(4) == 0 {
			*v = raft.Index(mutate(uint64([]raft.Index{*v, st.LastIndex, st.Commit, st.FirstIndex}[rng.IntN(4)])))
		}
	}
	if rng.IntN(12) == 0 {
		m.Kind, m.Snapshot = raft.MsgSnapshot, forgedSnapshot
	}
	entries := slices.Clone(m.Entries)
	if m.Kind != raft.MsgAppend {
		entries = nil
	}
	at := m.LogIndex
	for i := range entries {
		e := &entries[i]
		if rng.IntN(4) == 0 {
			e.Term = min(st.Term, e.Term+1)
		}
		if rng.IntN(4) == 0 {
			e.Span = uint32(mutate(uint64(e.Span)))
			e.Span = min(max(e.Span, 1), 1<<20)
		}
		if len(e.Data) > 0 && rng.IntN(3) == 0 {
			e.Data = slices.Clone(e.Data)
			e.Data[rng.IntN(len(e.Data))] ^= byte(1 << rng.IntN(8))
		}
		at += raft.Index(e.Span)
		e.Index = at
	}
	m.Entries = entries
	if m.Kind == raft.MsgSnapshot && m.Snapshot == nil {
		m.Snapshot = &raft.SnapshotChunk{Meta: raft.SnapshotMeta{Index: st.Commit + 1, Term: st.Term, Config: st.Config, Bytes: 9}, Length: 9, Data: make([]byte, 9)}
	} else if m.Snapshot != nil && rng.IntN(3) == 0 {
		s := *m.Snapshot
		s.Meta.Index, s.Meta.Term = raft.Index(mutate(uint64(s.Meta.Index))), raft.Term(mutate(uint64(s.Meta.Term)))
		m.Snapshot = &s
	}
	return wire.PeerMessage{Raft: &m}
}
