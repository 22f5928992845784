package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// A seeded simulation runs all members on one goroutine. The network drops, duplicates and reorders
// messages, disks are slow and lose unsynced writes, and a member may crash at any event. The
// safety properties are checked after every event, and the members must converge once the faults
// stop.

func TestRandomWorlds(t *testing.T) {
	total := map[string]int{}
	for seed := range effort.EachSeed[uint64](t, 200, 200, 1000) {
		w := newWorld(seed)
		if err := w.run(1500); err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, strings.Join(w.eventLog, "\n"))
		}
		for k, v := range w.eventCounts {
			total[k] += v
		}
	}
	t.Log(total)
	if effort.SeedsChosen() {
		return
	}
	for _, k := range []string{"elected", "truncated", "installed", "reset", "restarted", "read", "lost read", "transfer",
		"config", "joint", "let in again", "untrusted", "trusted again", "compacted", "snapshot without log", "install failed", "committed", "refetched", "replayed"} {
		if total[k] == 0 {
			t.Errorf("never happened: %s", k)
		}
	}
}

type diskImage struct {
	hs       HardState
	snapshot SnapshotMeta
	file     []byte
	entries  []Entry
}

func (d *diskImage) write(s Save) {
	if s.HardState != nil {
		d.hs = *s.HardState
	}
	if s.Reset != nil {
		d.entries = nil
	}
	if s.Truncate {
		d.cutBehind(s.TruncateTo)
	}
	d.entries = append(slices.Clip(d.entries), s.Entries...)
}

func (d *diskImage) cutBehind(i Index) {
	for n := len(d.entries); n > 0 && d.entries[n-1].Index > i; n-- {
		d.entries = d.entries[:n-1]
	}
}

func (d *diskImage) dropTo(i Index) {
	for len(d.entries) > 0 && d.entries[0].Index <= i {
		d.entries = d.entries[1:]
	}
}

type simMember struct {
	id          ID
	r           *Raft
	disk        diskImage
	saves       []Save // saves that were handed to the disk and are not yet durable
	durableLSN  LSN    // the last durable save; Raft may not have been notified of it yet
	waiting     []Message
	stateHash   uint64 // the simulated state: a hash of all applied entries
	applied     Index
	snapshots   []SnapshotMeta // snapshots available for sending
	bytes       map[Index][]byte
	tmp         []byte
	install     *SnapshotMeta
	commit      Index
	reads       map[ReadID]Index
	asyncWrites bool    // whether saves are reported as stored before they are durable
	startedAt   uint64  // the simulated time in ms at which the process started
	clockSpeed  float64 // the relative speed of the member's clock; 0 in simulations without leases
	pausedUntil uint64  // the simulated time in ms at which a paused process resumes
}

type committedEntry struct {
	entry     Entry
	stateHash uint64 // hash of the state after this entry
	term      Term   // the current term of the first member that reported the entry as committed
}

type entryKey struct {
	index Index
	term  Term
}

// A world is a simulated cluster, with the history that the safety checks need.
//
// Unlike in the Raft paper, an entry may cover several consecutive log indexes, one for each
// command in a batch. The maps below identify an entry by the last of them, Entry.Index.
type world struct {
	rng           *rand.Rand
	members       []*simMember
	net           []Message
	cut           map[[2]ID]bool
	drops         func(Message) bool // if set, selects messages that are lost although their link is not cut
	leaders       map[Term]ID
	entries       map[entryKey]Entry
	prevTerm      map[entryKey]Term
	committed     map[Index]committedEntry // committed entries, keyed by Entry.Index
	highestCommit Index                    // the highest index that any member has committed
	proposalCount int                      // the number of proposals so far, used to make each one unique
	eventCounts   map[string]int
	eventLog      []string
	step          int
	faults        bool
	seed          uint64
	leases        bool
	nowMs         uint64 // the simulated time, which matters only for leases
}

func newWorld(seed uint64) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 7)), cut: map[[2]ID]bool{}, leaders: map[Term]ID{}, entries: map[entryKey]Entry{},
		prevTerm: map[entryKey]Term{}, committed: map[Index]committedEntry{}, eventCounts: map[string]int{}, faults: true, seed: seed}
	voters := []int{1, 2, 3, 3, 3, 4, 5}[w.rng.IntN(7)]
	// For every fourth seed, a crash may lose entries that the member had already acknowledged.
	// This happens to only one member at a time.
	asyncWrites := seed%4 == 0
	var c Configuration
	for i := 1; i <= voters; i++ {
		c.Members = append(c.Members, Member{ID: ID(i), Role: Voter})
	}
	for i := 1; i <= voters+3; i++ {
		a := &simMember{id: ID(i), bytes: map[Index][]byte{}, asyncWrites: asyncWrites}
		if i <= voters {
			a.disk.hs = HardState{Term: 1, Commit: 1}
			a.disk.entries = []Entry{Bootstrap(c)}
			w.entries[entryKey{1, 1}] = a.disk.entries[0]
		}
		w.members = append(w.members, a)
		w.boot(a, false)
	}
	return w
}

func (w *world) log(format string, args ...any) {
	w.eventLog = append(w.eventLog, fmt.Sprintf("%5d ", w.step)+fmt.Sprintf(format, args...))
	if n := len(w.eventLog); n > 400 {
		w.eventLog = slices.Clone(w.eventLog[n-200:])
	}
}

type failure struct{ error }

func (w *world) fail(format string, args ...any) { panic(failure{fmt.Errorf(format, args...)}) }

func (w *world) boot(a *simMember, untrusted bool) {
	cfg := Config{ID: a.id, Seed: w.rng.Uint64(), AppendBytesMax: 400, InflightMessagesMax: 4, InflightBytesMax: 2000, UncommittedBytesMax: 8000,
		SnapshotChunkBytes: 16, SnapshotChunksInflightMax: 2, CompactKeepEntries: 3, CompactKeepBytes: 300, CompactRetainBytes: 1000}
	a.startedAt = w.nowMs
	// Each member's clock runs at 0.9 to 1.1 times the real speed. Leases are safe as long as no
	// clock runs more than 1.25 times as fast as another.
	if w.leases {
		cfg.PromiseMs, cfg.LeaseMs = leasePromiseMs, leaseDurationMs
		a.clockSpeed = 0.9 + 0.2*w.rng.Float64()
	}
	r, err := New(cfg, Initial{HardState: a.disk.hs, Snapshot: a.disk.snapshot, Entries: a.disk.entries,
		Applied: a.disk.snapshot.Index, Untrusted: untrusted})
	if err != nil {
		w.fail("%d does not start: %v", a.id, err)
	}
	if r.reset != nil {
		w.eventCounts["snapshot without log"]++
	}
	a.r, a.saves, a.durableLSN, a.waiting = r, nil, 0, nil
	a.tmp, a.install, a.commit, a.reads = nil, nil, 0, map[ReadID]Index{}
	a.snapshots, a.bytes = nil, map[Index][]byte{}
	a.applied, a.stateHash = a.disk.snapshot.Index, 0
	if a.applied > 0 {
		a.snapshots, a.bytes = []SnapshotMeta{a.disk.snapshot}, map[Index][]byte{a.applied: a.disk.file}
		a.stateHash = binary.BigEndian.Uint64(a.disk.file)
	}
	w.log("boot %d term=%d log=%d..%d commit=%d untrusted=%v", a.id, r.term, r.log.base, r.log.last(), r.commit, untrusted)
	w.drain(a)
}

// run simulates n events with faults. It then ends all faults and checks that the members converge.
func (w *world) run(n int) (err error) {
	defer func() {
		switch x := recover().(type) {
		case nil:
		case failure:
			err = x.error
		default:
			err = fmt.Errorf("panic: %v", x)
		}
	}()
	for range n {
		w.step++
		w.randomEvent()
	}
	w.heal()
	return nil
}

func (w *world) randomMember() *simMember { return w.members[w.rng.IntN(len(w.members))] }

func (w *world) randomEvent() {
	a := w.randomMember()
	// With every third seed, occasionally force elections.
	if w.seed%3 == 0 && w.rng.IntN(40) == 0 {
		w.campaignTogether()
	}
	switch x := w.rng.IntN(1000); {
	case x < 420:
		w.deliverOne()
	case x < 620:
		a.r.Tick()
	case x < 800:
		w.completeSomeSaves(a)
	case x < 900:
		w.propose(a)
	case x < 940:
		// Prefer a member that believes it is the leader, even if it has been deposed.
		for _, b := range w.members {
			if b.r.State() == Leader && w.rng.IntN(2) == 0 {
				a = b
			}
		}
		id := a.r.Read()
		a.reads[id] = w.highestCommit
	case x < 950:
		if b := w.memberWithUnsavedTerm(); b != nil && w.rng.IntN(2) == 0 {
			a = b
		}
		w.crash(a)
	case x < 962:
		w.snapshot(a)
	case x < 970:
		if a.r.Transfer(w.randomMember().id) == nil {
			w.eventCounts["transfer"]++
		}
	case x < 974:
		a.r.LostPeer(w.randomMember().id)
	case x < 978:
		w.campaignTogether()
	case x < 979:
		if a.install == nil && a.applied > 0 && !slices.ContainsFunc(w.members, isDamaged) {
			w.eventCounts["refetch"]++
			w.log("%d refetches from %d on", a.id, a.applied)
			a.r.Refetch()
		}
	case x < 985:
		k := [2]ID{a.id, w.randomMember().id}
		w.cut[k] = !w.cut[k]
	case x < 988:
		clear(w.cut)
	default:
		w.reconfigure()
	}
	if a.install != nil && w.rng.IntN(3) == 0 {
		w.finishInstall(a)
	}
	w.snapshotIfRequested(a)
	w.drain(a)
}

// isDamaged reports whether a member is damaged: either its state is corrupt, or it may have lost
// log entries. The simulation damages only one member at a time, so that the others can repair it.
func isDamaged(a *simMember) bool { return a.r.Refetching() || a.r.distrust.active }

// snapshotIfRequested makes the given member take a snapshot, if one of its followers is waiting
// for one.
func (w *world) snapshotIfRequested(a *simMember) {
	if i := a.r.SnapshotWanted(); i != 0 && a.applied >= i {
		w.snapshot(a)
	}
}

// campaignTogether makes up to two members start an election at once. Like the target of a
// leadership transfer, they skip the pre-vote, and campaign even if they have just heard from the
// leader. Terms then change quickly, and Raft must remain safe.
func (w *world) campaignTogether() {
	for range 1 + w.rng.IntN(2) {
		if a := w.randomMember(); a.r.State() != Leader && a.r.mayCampaign() {
			// Sometimes partition the candidate from the leader first, so that the leader does not
			// hear of the election from the candidate.
			if l := w.leader(); l != nil && w.rng.IntN(2) == 0 {
				w.cut[[2]ID{a.id, l.id}], w.cut[[2]ID{l.id, a.id}] = true, true
			}
			a.r.becomeCandidate(true)
			w.drain(a)
		}
	}
}

// memberWithUnsavedTerm returns a member whose current term or vote is not durable yet, or nil if
// there is none.
func (w *world) memberWithUnsavedTerm() *simMember {
	for _, a := range w.members {
		if a.r.termLSN > a.durableLSN {
			return a
		}
	}
	return nil
}

func (w *world) deliverOne() {
	if len(w.net) == 0 {
		return
	}
	i := 0 // usually deliver the oldest message, and sometimes a random one
	if w.faults && w.rng.IntN(4) == 0 {
		i = w.rng.IntN(len(w.net))
	}
	m := w.net[i]
	// Occasionally leave the message in the network, so that it is delivered twice.
	if !w.faults || w.rng.IntN(12) != 0 {
		w.net = slices.Delete(w.net, i, i+1)
	}
	if w.faults && w.rng.IntN(20) == 0 {
		return
	}
	w.deliver(m)
}

func (w *world) deliver(m Message) {
	if w.cut[[2]ID{m.From, m.To}] || (w.drops != nil && w.drops(m)) {
		return
	}
	a := w.members[m.To-1]
	if err := a.r.Step(m); err != nil {
		w.fail("%v: %v", m, err)
	}
	w.drain(a)
}

// completeSomeSaves makes a few of the member's pending saves durable, and sometimes reports that
// to Raft.
func (w *world) completeSomeSaves(a *simMember) {
	for n := w.rng.IntN(3); n >= 0 && len(a.saves) > 0; n-- {
		a.disk.write(a.saves[0])
		a.durableLSN = a.saves[0].LSN
		a.saves = a.saves[1:]
	}
	w.sendReadyMessages(a)
	if w.rng.IntN(3) > 0 {
		a.r.Stored(a.durableLSN)
	}
}

// sendReadyMessages sends the member's waiting messages, except those that depend on a Save that is
// not yet durable.
func (w *world) sendReadyMessages(a *simMember) {
	a.waiting = slices.DeleteFunc(a.waiting, func(m Message) bool {
		if m.After > a.durableLSN {
			return false
		}
		w.net = append(w.net, m)
		return true
	})
	// Limit the messages in flight by dropping the oldest.
	if n := len(w.net); n > 300 {
		w.net = w.net[n-300:]
	}
}

func (w *world) propose(a *simMember) {
	if w.rng.IntN(3) > 0 {
		if l := w.leader(); l != nil {
			a = l
		}
	}
	w.proposalCount++
	data := binary.BigEndian.AppendUint64(make([]byte, 0, 64), uint64(w.proposalCount))
	data = append(data, make([]byte, w.rng.IntN(50))...)
	if w.rng.IntN(50) == 0 {
		data = append(data, make([]byte, 600)...)
	}
	_, last, term, err := a.r.Propose(data, uint32(1+w.rng.IntN(5)))
	if err == nil {
		w.log("%d proposes %d/%d", a.id, last, term)
		w.drain(a)
	}
}

// leader returns the leader of the highest term.
func (w *world) leader() (l *simMember) {
	for _, a := range w.members {
		if a.r.State() == Leader && (l == nil || a.r.Term() > l.r.Term()) {
			l = a
		}
	}
	return l
}

func (w *world) crash(a *simMember) {
	untrusted := a.r.distrust.active
	if a.asyncWrites && w.rng.IntN(2) == 0 && !slices.ContainsFunc(w.members, isDamaged) &&
		!a.r.config().config.OnlyVoter(a.id) && len(a.disk.entries) > 0 {
		// The member loses some entries that it had reported as durable. It keeps its vote, which
		// is synced in every durability mode.
		for _, s := range a.saves {
			if s.HardState != nil {
				a.disk.hs = *s.HardState
			}
		}
		keep := w.rng.IntN(len(a.disk.entries))
		keep = max(keep, len(a.disk.entries)-4)
		a.disk.entries = a.disk.entries[:keep]
		untrusted = true
		w.eventCounts["untrusted"]++
	}
	w.eventCounts["restarted"]++
	w.boot(a, untrusted)
}

func (w *world) snapshot(a *simMember) {
	if a.install != nil || a.applied <= a.disk.snapshot.Index || a.r.Refetching() {
		return
	}
	c, term, ok := a.r.ConfigAt(a.applied)
	if !ok {
		w.fail("%d has no configuration at %d", a.id, a.applied)
	}
	file := binary.BigEndian.AppendUint64(nil, a.stateHash)
	file = append(file, make([]byte, w.rng.IntN(60))...)
	meta := SnapshotMeta{Index: a.applied, Term: term, Config: c, Bytes: uint64(len(file))}
	binary.BigEndian.PutUint64(meta.Sum[:], uint64(a.id)<<32|uint64(w.step))
	w.keepFile(a, meta, file)
	a.r.LimitRetention(uint64(w.step%3)*500, uint64(1+w.step%5)*600)
	a.r.Compact(meta)
	w.eventCounts["compacted"]++
}

func (w *world) keepFile(a *simMember, meta SnapshotMeta, file []byte) {
	a.disk.snapshot, a.disk.file = meta, file
	a.snapshots = append(a.snapshots, meta)
	a.bytes[meta.Index] = file
	if len(a.snapshots) > 2 {
		delete(a.bytes, a.snapshots[0].Index)
		a.snapshots = a.snapshots[1:]
	}
}

func (w *world) finishInstall(a *simMember) {
	meta := *a.install
	a.install = nil
	if w.faults && w.rng.IntN(5) == 0 {
		w.eventCounts["install failed"]++
		a.r.SnapshotInstalled(meta, errors.New("no"))
		return
	}
	w.keepFile(a, meta, a.tmp)
	if w.faults && w.rng.IntN(6) == 0 {
		w.crash(a) // crash after storing the snapshot and before resetting the log
		return
	}
	if meta.Index <= a.applied {
		if !a.r.Refetching() {
			w.fail("%d installs a snapshot of %d, it is at %d", a.id, meta.Index, a.applied)
		}
		w.eventCounts["refetched"]++
		if meta.Index < a.applied {
			w.eventCounts["replayed"]++
		}
	}
	a.applied, a.stateHash = meta.Index, binary.BigEndian.Uint64(a.tmp)
	if g, ok := w.committed[meta.Index]; !ok || g.stateHash != a.stateHash {
		w.fail("%d installed a snapshot of %d that is not the state there", a.id, meta.Index)
	}
	w.eventCounts["installed"]++
	w.log("%d installed %d", a.id, meta.Index)
	a.r.SnapshotInstalled(meta, nil)
}

func (w *world) reconfigure() {
	l := w.leader()
	if l == nil {
		return
	}
	id := func() ID { return w.randomMember().id }
	var c ConfigChange
	for n := w.rng.IntN(2); n >= 0; n-- {
		switch w.rng.IntN(4) {
		case 0:
			c.Add = append(c.Add, Member{ID: id(), Role: Learner})
		case 1, 2:
			c.Promote = append(c.Promote, id())
		default:
			if len(l.r.config().voters) > 1 {
				c.Remove = append(c.Remove, id())
			}
		}
	}
	now := len(l.r.configs) - 1
	removed := l.r.configs[now].config.Removed
	addRemovedMember := w.seed%2 == 0 && len(removed) > 0
	if addRemovedMember {
		// A configuration remembers only a limited number of removed IDs. Clear that list, as if
		// many later removals had pushed these IDs out. The removed members may then request votes,
		// and can be added again.
		l.r.configs[now].config.Removed = nil
		c = ConfigChange{Add: []Member{{ID: removed[w.rng.IntN(len(removed))], Role: Learner}}}
	}
	i, _, err := l.r.ProposeConfig(c)
	l.r.configs[now].config.Removed = removed
	if err == nil {
		if addRemovedMember {
			w.eventCounts["let in again"]++
		}
		w.log("%d proposes config %v at %d", l.id, l.r.Configuration(), i)
		w.eventCounts["config"]++
		if l.r.Configuration().Joint() {
			w.eventCounts["joint"]++
		}
		w.drain(l)
	}
}

// drain processes all of a member's pending Outputs, and checks their invariants.
func (w *world) drain(a *simMember) {
	for a.r.HasOutput() {
		out := a.r.Output()
		for _, n := range out.Notes {
			w.log("%d: %s", a.id, n)
			if strings.Contains(n, "caught up to") {
				w.eventCounts["trusted again"]++
			}
		}
		for _, alarm := range out.Alarms {
			w.fail("%d has an alarm: %v", a.id, alarm)
		}
		w.save(a, out.Save)
		for _, m := range out.Messages {
			if m.Kind == MsgSnapshot && !w.fillChunk(a, &m) {
				continue
			}
			a.waiting = append(a.waiting, m)
		}
		// A member with asynchronous writes reports its saves as stored immediately.
		if a.asyncWrites {
			for _, s := range a.saves {
				a.disk.write(s)
				a.durableLSN = s.LSN
			}
			a.saves = nil
			a.r.Stored(a.durableLSN)
		}
		w.sendReadyMessages(a)
		w.apply(a, out.Committed)
		for _, rs := range out.Reads {
			if rs.Index < a.reads[rs.ID] {
				w.fail("%d's read %d got index %d, but %d was committed when it was asked", a.id, rs.ID, rs.Index, a.reads[rs.ID])
			}
			w.eventCounts["read"]++
		}
		w.eventCounts["lost read"] += len(out.LostReads)
		if out.DropSnapshot {
			a.tmp = nil
		}
		for _, c := range out.Chunks {
			if c.Offset == 0 {
				a.tmp = nil
			}
			if uint64(len(a.tmp)) != c.Offset {
				w.fail("%d gets a part at %d, has %d", a.id, c.Offset, len(a.tmp))
			}
			a.tmp = append(a.tmp, c.Data...)
			if uint64(len(a.tmp)) == c.Meta.Bytes {
				meta := c.Meta
				a.install = &meta
			}
		}
		if out.Compacted != 0 {
			a.disk.dropTo(out.Compacted)
			for i := range a.saves {
				for len(a.saves[i].Entries) > 0 && a.saves[i].Entries[0].Index <= out.Compacted {
					a.saves[i].Entries = a.saves[i].Entries[1:]
				}
			}
		}
		w.check(a)
	}
}

func (w *world) save(a *simMember, s Save) {
	if s.Empty() {
		return
	}
	if s.Truncate {
		w.eventCounts["truncated"]++
	}
	if s.Reset != nil {
		w.eventCounts["reset"]++
	}
	// Check Raft's Log Matching property: entries with the same index and term are identical, and
	// so are their predecessors.
	for _, e := range s.Entries {
		k := entryKey{e.Index, e.Term}
		old, ok := w.entries[k]
		if ok && (old.Span != e.Span || old.Kind != e.Kind || string(old.Data) != string(e.Data)) {
			w.fail("%d has %v where another has %v", a.id, e, old)
		}
		w.entries[k] = e
		if t, ok := a.r.log.term(e.First() - 1); ok {
			if old, ok := w.prevTerm[k]; ok && old != t {
				w.fail("%d has term %d before %v, another %d", a.id, t, e, old)
			}
			w.prevTerm[k] = t
		}
	}
	a.saves = append(a.saves, s)
}

func (w *world) fillChunk(a *simMember, m *Message) bool {
	c := *m.Snapshot
	if c.Length == 0 {
		return true
	}
	file, ok := a.bytes[c.Meta.Index]
	if !ok || !slices.ContainsFunc(a.snapshots, func(f SnapshotMeta) bool { return f.SameFile(&c.Meta) }) {
		return false
	}
	c.Data = file[c.Offset : c.Offset+uint64(c.Length)]
	m.Snapshot = &c
	return true
}

func (w *world) apply(a *simMember, entries []Entry) {
	for _, e := range entries {
		if e.First() != a.applied+1 {
			w.fail("%d applies %v after %d", a.id, e, a.applied)
		}
		h := fnv.New64a()
		_ = binary.Write(h, binary.BigEndian, []uint64{a.stateHash, uint64(e.Index), uint64(e.Term), uint64(e.Span)})
		h.Write(e.Data)
		a.applied, a.stateHash = e.Index, h.Sum64()
		g, ok := w.committed[e.Index]
		if !ok {
			g = committedEntry{e, a.stateHash, a.r.Term()}
			w.committed[e.Index] = g
			w.eventCounts["committed"]++
			if e.First() != w.highestCommit+1 {
				w.fail("%d commits %v, the others are at %d", a.id, e, w.highestCommit)
			}
			w.highestCommit = e.Index
		}
		if g.entry.Term != e.Term || g.stateHash != a.stateHash {
			w.fail("%d applied %v where another applied %v", a.id, e, g.entry)
		}
		a.r.Applied(e.Index)
	}
}

// check verifies the invariants that must hold after every event.
func (w *world) check(a *simMember) {
	r := a.r
	if r.commit < a.commit {
		w.fail("%d's commit fell from %d to %d", a.id, a.commit, r.commit)
	}
	a.commit = r.commit
	if r.State() != Leader {
		return
	}
	if old, ok := w.leaders[r.Term()]; ok && old != a.id {
		w.fail("two leaders in term %d: %d and %d", r.Term(), old, a.id)
	} else if !ok {
		w.leaders[r.Term()] = a.id
		w.eventCounts["elected"]++
		w.log("%d leads term %d", a.id, r.Term())
		// Leader completeness: the leader has every entry committed before its term.
		for i := w.highestCommit; i > 0; i-- {
			g, ok := w.committed[i]
			if !ok || g.term >= r.Term() {
				continue
			}
			if t, ok := r.log.term(i); i >= r.log.base && (!ok || t != g.entry.Term) {
				w.fail("leader %d of term %d lacks the committed %v", a.id, r.Term(), g.entry)
			}
			break
		}
	}
}

// heal ends all faults, and checks that the members then converge on the same state (scenario 61 in
// raft/testdata/README.md).
func (w *world) heal() {
	w.faults = false
	clear(w.cut)
	w.log("heal")
	for round := range 400 {
		w.step++
		for _, a := range w.members {
			for len(a.saves) > 0 {
				w.completeSomeSaves(a)
			}
			a.r.Stored(a.durableLSN)
			if a.install != nil {
				w.finishInstall(a)
			}
			w.nowMs += 3
			a.r.SetTime(a.clock(w))
			a.r.Tick()
			w.snapshotIfRequested(a)
			// A leader whose state is corrupt must transfer leadership before it can be repaired.
			if a.r.Refetching() && a.r.State() == Leader {
				_ = a.r.Transfer(w.randomMember().id)
			}
			w.drain(a)
		}
		for len(w.net) > 0 {
			m := w.net[0]
			w.net = w.net[1:]
			w.deliver(m)
			for _, a := range w.members {
				for len(a.saves) > 0 {
					w.completeSomeSaves(a)
				}
				a.r.Stored(a.durableLSN)
				w.drain(a)
			}
		}
		if round > 30 && w.agree() {
			return
		}
	}
	for _, a := range w.members {
		s := a.r.Status()
		w.log("%d %v term=%d leader=%d commit=%d last=%d untrusted=%v {%v} %+v", a.id, s.State, s.Term, s.Leader, s.Commit, s.LastIndex, s.Untrusted, s.Config, s.Followers)
	}
	if w.stalled() {
		w.eventCounts["stalled"]++
		return
	}
	w.fail("no agreement after the faults ended")
}

// stalled reports whether the cluster is in one of two situations in which no progress is expected.
//
// In the first situation, so many voters may have lost entries (see Initial.Untrusted) that the
// remaining voters are not a majority. No leader can be elected until an operator intervenes.
//
// In the second, the leader's state is corrupt, and all other voters are waiting for the leader to
// send them a snapshot. None of them can take over, so nothing new is committed until the leader
// restarts.
func (w *world) stalled() bool {
	if l := w.leader(); l != nil && l.r.Refetching() {
		needed := func(p *progress) bool { return p.id != l.id && p.voter && p.state != snapshotting }
		if !slices.ContainsFunc(l.r.progress, needed) {
			return true
		}
	}
	for _, a := range w.members {
		c := a.r.config()
		for _, half := range [][]ID{c.voters, c.config.Outgoing} {
			n := 0
			for _, id := range half {
				if w.members[id-1].r.distrust.active {
					n++
				}
			}
			if n > 0 && len(half)-n <= len(half)/2 {
				return true
			}
		}
	}
	return false
}

func (w *world) agree() bool {
	l := w.leader()
	if l == nil || l.r.Configuration().Joint() || l.r.commit != l.r.log.last() || l.r.commit != w.highestCommit {
		return false
	}
	for _, m := range l.r.Configuration().Members {
		if a := w.members[m.ID-1]; a.applied != l.applied || a.stateHash != l.stateHash || a.r.Refetching() {
			return false
		}
	}
	return true
}
