package replica

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// Divergence detection. About once a second the leader broadcasts the state's digest at its
// applied index, and every voter broadcasts its own digest at that index. Voters also
// broadcast their digests at every multiple of digestEvery. Each member judges only itself:
// it has diverged if a majority of the voters shares a different digest. It then stops
// serving, and raft fetches a snapshot to replace its state. docs/SAFETY.md describes the
// guarantees.

const (
	// digestTicks is how often the leader starts a comparison: 0.8 s.
	digestTicks = 40
	// checksMax bounds the pending comparisons, which pile up on a lagging replica.
	checksMax = 128
)

// A Divergence records where this member's state differed from the majority's.
type Divergence struct {
	After    raft.Index // the last index at which the state agreed, or was restored
	At       raft.Index // the index at which the divergence was detected; it arose in (After, At]
	Own      [16]byte   // this member's digest at that index
	Majority [16]byte
	Healed   raft.Index // index of the snapshot that replaced the state, or 0
}

// Consistency describes how this member's state compares with the others'.
type Consistency struct {
	Agreed   raft.Index // the last index at which a majority had the same digest
	Restored raft.Index // the index of the snapshot that the state was restored from
	// Diverged means that this member is out of service; Last has the details.
	Diverged bool
	// Undecided means that the voters' digests differ and no digest has a majority. There
	// is no way to know which state is correct, so all members keep serving.
	Undecided bool
	Count     uint64     // divergences since the start
	Last      Divergence // valid if Count is not 0
}

// digestCheck is one comparison of the members' digests at an index.
type digestCheck struct {
	index        raft.Index
	own          [16]byte
	known        bool // this member's digest is known
	askedApplier bool // this member's digest was requested from the applier
	leaderAsked  bool // the leader has requested this member's digest
	heard        []digestVote
	age          int // time since the check was created, in rounds of digestTicks
}

type digestVote struct {
	from raft.ID
	sum  [16]byte
}

type consistency struct {
	checks     []digestCheck // in index order
	floor      raft.Index    // checks up to this index were discarded
	agreed     raft.Index
	restored   raft.Index // index of the snapshot that the state was restored from
	split      raft.Index // index at which no digest had a majority, or 0
	diverged   bool
	last       Divergence
	count      uint64
	agreeing   []raft.ID // voters that had the majority's digest
	compareIn  int       // ticks until the next comparison
	transferIn int       // ticks until the next leadership transfer attempt
	transfers  int       // transfer attempts so far
}

// Consistency returns how this member's state compares with the others'.
func (r *Replica) Consistency() Consistency {
	c := &r.consistency
	return Consistency{Agreed: c.agreed, Restored: c.restored, Diverged: c.diverged, Undecided: c.split != 0, Count: c.count, Last: c.last}
}

// checkAt finds or creates the comparison at index i. It returns nil if i is too old, or if
// the list is full and i is beyond every index in it.
func (r *Replica) checkAt(i raft.Index) *digestCheck {
	c := &r.consistency
	k, found := slices.BinarySearchFunc(c.checks, i, func(x digestCheck, i raft.Index) int { return cmp.Compare(x.index, i) })
	switch {
	case found:
		return &c.checks[k]
	case i <= c.floor:
		return nil
	}
	c.checks = slices.Insert(c.checks, k, digestCheck{index: i})
	if last := len(c.checks) - 1; last == checksMax && c.checks[last].index > r.applied.Index {
		c.checks = c.checks[:last] // drop the newest check, which will be repeated, so that bogus future indexes can't fill the list
		if k == last {
			return nil
		}
	} else if last == checksMax {
		c.floor = c.checks[0].index
		c.checks = slices.Delete(c.checks, 0, 1)
		if k--; k < 0 {
			return nil
		}
	}
	return &c.checks[k]
}

// tickDigests starts the leader's comparisons and drives recovery from a divergence.
func (r *Replica) tickDigests() {
	c := &r.consistency
	if c.diverged {
		r.tickDiverged()
	}
	if c.compareIn--; c.compareIn > 0 {
		return
	}
	c.compareIn = digestTicks
	for i := range c.checks {
		x := &c.checks[i]
		if x.age++; x.age >= 2 { // members that have not responded by now are presumed down
			r.noteIfUndecided(x)
		}
	}
	if !r.IsLeader() || r.applied.Index == 0 {
		return
	}
	if x := r.checkAt(r.applied.Index); x != nil {
		x.own, x.known = r.applied.Digest, true
		r.broadcastDigest(x)
		r.judgeOwnDigest(x)
	}
}

func (r *Replica) stepDigest(from raft.ID, d *wire.Digest) {
	fromLeader := from == r.Leader()
	if fromLeader {
		r.leaderApplied = d.Index
	}
	if d.Index+digestsKept < r.applied.Index {
		return // the sender is lagging too far
	}
	x := r.checkAt(d.Index)
	if x == nil {
		return
	}
	k, found := slices.BinarySearchFunc(x.heard, from, func(v digestVote, id raft.ID) int { return cmp.Compare(v.from, id) })
	if found {
		x.heard[k].sum = d.Sum
	} else if _, member := r.raft.Configuration().Member(from); member {
		x.heard = slices.Insert(x.heard, k, digestVote{from, d.Sum})
	}
	if fromLeader {
		x.leaderAsked = true
		if x.known {
			r.broadcastDigest(x)
		}
		r.requestOwnDigest(x)
	}
	r.judgeOwnDigest(x)
}

// requestOwnDigest requests the local digest, once the applier has been given the entry at x.index.
func (r *Replica) requestOwnDigest(x *digestCheck) {
	if x.leaderAsked && !x.known && !x.askedApplier && x.index <= r.emitted {
		x.askedApplier = true
		r.out.Work = append(r.out.Work, Work{Kind: WorkDigest, Meta: raft.SnapshotMeta{Index: x.index}})
	}
}

func (r *Replica) requestOwnDigests() {
	for i := range r.consistency.checks {
		r.requestOwnDigest(&r.consistency.checks[i])
	}
}

// recordOwnDigests records this member's own digests, as reported by the applier.
func (r *Replica) recordOwnDigests(own []Digest) {
	for _, d := range own {
		x := r.checkAt(d.Index)
		if x == nil {
			continue
		}
		x.askedApplier = false
		if !d.Found {
			x.leaderAsked = false
			continue
		}
		x.own, x.known = d.Sum, true
		r.broadcastDigest(x)
		r.judgeOwnDigest(x)
	}
}

// broadcastDigest broadcasts this member's digest, if it is a voter.
func (r *Replica) broadcastDigest(x *digestCheck) {
	config := r.raft.Configuration()
	if !isVoter(config, r.cfg.Self.ID) {
		return
	}
	for _, m := range config.Members {
		if m.ID != r.cfg.Self.ID {
			r.sendToPeer(m.ID, wire.PeerMessage{Digest: &wire.Digest{Index: x.index, Sum: x.own}})
		}
	}
}

func isVoter(c raft.Configuration, id raft.ID) bool {
	m, ok := c.Member(id)
	return (ok && m.Role == raft.Voter) || slices.Contains(c.Outgoing, id)
}

// hasDigest reports whether the given voter's digest in x equals sum.
func (r *Replica) hasDigest(x *digestCheck, id raft.ID, sum [16]byte) bool {
	if id == r.cfg.Self.ID {
		return x.known && x.own == sum
	}
	return slices.Contains(x.heard, digestVote{id, sum})
}

// majorityDigest returns the digest shared by a majority of the voters, if any.
func (r *Replica) majorityDigest(x *digestCheck) (sum [16]byte, ok bool) {
	config := r.raft.Configuration()
	for _, v := range append([]digestVote{{r.cfg.Self.ID, x.own}}, x.heard...) {
		if config.Majority(func(id raft.ID) bool { return r.hasDigest(x, id, v.sum) }) {
			return v.sum, true
		}
	}
	return sum, false
}

// judgeOwnDigest compares this member's digest with the majority's.
func (r *Replica) judgeOwnDigest(x *digestCheck) {
	c := &r.consistency
	if !x.known || c.diverged {
		return
	}
	sum, ok := r.majorityDigest(x)
	switch {
	case !ok:
	case sum == x.own:
		c.agreed = max(c.agreed, x.index)
		if c.split != 0 && c.split <= x.index {
			c.split = 0
			r.note("a majority agrees on digest %x at index %d again", sum, x.index)
		}
	default:
		r.diverge(x, sum)
	}
}

// noteIfUndecided records a split if an expired comparison has differing digests and no majority.
func (r *Replica) noteIfUndecided(x *digestCheck) {
	c := &r.consistency
	if _, ok := r.majorityDigest(x); ok || !x.known || c.diverged || x.index <= c.agreed {
		return
	}
	config := r.raft.Configuration()
	for _, v := range x.heard {
		if v.sum == x.own || !isVoter(config, v.from) {
			continue
		}
		if c.split == 0 {
			r.note("the voters' states differ, and none has a majority: at index %d the digest is %x here and %x on %v; "+
				"all voters keep serving until an operator intervenes", x.index, x.own, v.sum, v.from)
		}
		c.split = max(c.split, x.index)
		return
	}
}

// diverge takes this member out of service, because a majority has a different digest.
func (r *Replica) diverge(x *digestCheck, majority [16]byte) {
	c := &r.consistency
	c.diverged = true
	c.split = 0
	c.transferIn = 0
	c.count++
	after := max(c.restored, min(c.agreed, x.index-1))
	c.last = Divergence{After: after, At: x.index, Own: x.own, Majority: majority}
	c.agreeing = nil
	for _, v := range x.heard {
		if v.sum == majority {
			c.agreeing = append(c.agreeing, v.from)
		}
	}
	r.note("diverged: the digest at index %d is %x here and %x on a majority of the voters; the difference arose after index %d; "+
		"this node is out of service until a snapshot replaces the state", x.index, x.own, majority, c.last.After)
	r.rejectUnproposed(command.CodeNoLeader, r.outOfService())
	r.tickPending = false
	for kind, queries := range r.readQueues {
		r.failReads(queries, command.CodeDiverged, r.outOfService())
		r.readQueues[kind] = nil
	}
	for _, s := range r.readable {
		r.failReads(s.queries, command.CodeDiverged, r.outOfService())
	}
	r.readable = nil
	r.tickDiverged()
}

// tickDiverged drives the recovery of a diverged member. A leader first transfers
// leadership. A new snapshot is requested once no local snapshot is being written or
// installed.
func (r *Replica) tickDiverged() {
	c := &r.consistency
	if r.IsLeader() {
		if r.raft.Configuration().OnlyVoter(r.cfg.Self.ID) {
			c.diverged = false
			r.note("keeping the state that diverged at index %d, because this node is now the only voter", c.last.At)
			return
		}
		if c.transferIn--; c.transferIn < 0 {
			c.transferIn = digestTicks
			r.transferFromDiverged()
		}
	}
	if !r.snapshotting && r.installing == 0 && !r.raft.Refetching() {
		r.raft.Refetch()
	}
}

// transferFromDiverged attempts a leadership transfer. Successive attempts rotate through the members,
// starting with those that have the majority's digest.
func (r *Replica) transferFromDiverged() {
	c := &r.consistency
	to := slices.Clone(c.agreeing)
	for _, m := range r.raft.Configuration().Members {
		if !slices.Contains(to, m.ID) {
			to = append(to, m.ID)
		}
	}
	for range to {
		c.transfers++
		if r.raft.Transfer(to[(c.transfers-1)%len(to)]) == nil {
			return
		}
	}
	r.note("this node has diverged, but no other voter can take over leadership")
}

func (r *Replica) outOfService() string {
	d := &r.consistency.last
	return fmt.Sprintf("this replica is out of service: its state diverged from the majority between index %d and %d; nothing happened", d.After+1, d.At)
}

// rejectIfDiverged rejects a request if this member has diverged, and reports whether it did.
// Membership changes and leadership transfers don't depend on the state, and are allowed.
func (r *Replica) rejectIfDiverged(t Ticket, op wire.Op, wasForwarded bool) bool {
	if !r.consistency.diverged || op == wire.OpMember || op == wire.OpTransfer {
		return false
	}
	code := command.CodeDiverged
	if wasForwarded { // the client's own node is healthy, so the client should retry once there is a new leader
		code = command.CodeNoLeader
	}
	r.fail(t, code, r.outOfService())
	return true
}

// failIfDiverged fails the tickets of committed calls if this member has diverged, since their
// results could be wrong. Otherwise it returns the tickets unchanged.
func (r *Replica) failIfDiverged(tickets []Ticket) []Ticket {
	if !r.consistency.diverged {
		return tickets
	}
	for _, t := range tickets {
		r.fail(t, command.CodeTimeout, "the call was committed, but this replica's state has diverged from the majority; outcome unknown")
	}
	return nil
}

// resetComparisons resets the comparisons after a snapshot at index i was installed.
func (r *Replica) resetComparisons(i raft.Index) {
	c := &r.consistency
	c.checks = nil
	c.floor = 0
	c.restored = i
	if c.agreed > i { // the later entries will be applied again
		c.agreed = i
	}
	if !c.diverged || r.raft.Refetching() {
		return
	}
	c.diverged, c.last.Healed = false, i
	r.note("healed: the state was restored from the snapshot at index %d", i)
}

const (
	// Every voter broadcasts its digest when the log passes a multiple of digestEvery.
	digestEvery = 4096
	// digestsKept is how many recent digests the applier retains, one per entry. A member
	// that is further ahead of the compared index can't take part in the comparison.
	digestsKept = 8192
)

// A Digest is the state's digest after the entry that ends at Index.
type Digest struct {
	Index raft.Index
	Sum   [16]byte
	Found bool // false if Index is not the end of a recent entry
}

// digests holds the latest digestsKept to 2*digestsKept digests, in index order. Entries
// end at the same indexes on every replica, so their digests are comparable.
type digests []Digest

func (d *digests) add(i raft.Index, sum [16]byte) {
	if len(*d) == 2*digestsKept {
		*d = slices.Delete(*d, 0, digestsKept)
	}
	*d = append(*d, Digest{i, sum, true})
}

func (d digests) find(i raft.Index) Digest {
	if k, ok := slices.BinarySearchFunc(d, i, func(x Digest, i raft.Index) int { return cmp.Compare(x.Index, i) }); ok {
		return d[k]
	}
	return Digest{Index: i}
}

// recordDigest records the digest after an entry, and reports it at multiples of digestEvery.
func (a *Applier) recordDigest(e raft.Entry, done *Done) {
	sum := a.machine.Digest()
	a.digests.add(e.Index, sum)
	if e.Index/digestEvery != (e.First()-1)/digestEvery {
		done.Digests = append(done.Digests, Digest{e.Index, sum, true})
	}
}
