package raft

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
)

// Errors returned by membership changes and leadership transfers.
var (
	// ErrNotReady is returned for a change that would promote a lagging learner, or leave
	// the new configuration without a live majority (scenarios 38, 39).
	ErrNotReady = errors.New("raft: members are not ready for the change")
	// ErrBadTarget is returned when leadership cannot be transferred to the given member.
	ErrBadTarget = errors.New("raft: transfer target must be another reachable voter")
)

// ConfigChange describes a membership change for ProposeConfig. Removals are applied first,
// so one change can replace a member.
type ConfigChange struct {
	// Add lists new learners and observers. A voter must be added as a learner and promoted
	// once it has caught up (§4.2.1, scenario 38).
	Add []Member
	// Remove lists members of any role to remove permanently; see Configuration.Removed.
	Remove []ID
	// Expire lists observers to remove without banning their IDs. Observers never vote, so
	// it is safe to add one again if it returns with its old log.
	Expire []ID
	// Promote lists learners that become voters.
	Promote []ID
	// Demote lists voters that become learners.
	Demote []ID
	// Move lists members whose Addr has changed. Their other fields, apart from ID, are ignored.
	Move []Member
}

// configAt is a configuration and its log index. A configuration takes effect when it is
// appended, not when it is committed (scenarios 36, 75).
type configAt struct {
	index    Index
	config   Configuration
	voters   []ID   // the voters in config.Members, sorted
	halves   [][]ID // the sets that each need a majority: the voters field and, if joint, config.Outgoing
	electors []ID   // all IDs that appear in the halves field
}

func newConfigAt(i Index, c Configuration) configAt {
	at := configAt{index: i, config: c, voters: c.ids(Voter)}
	at.halves, at.electors = [][]ID{at.voters}, slices.Clip(at.voters)
	if at.joint() {
		at.halves = append(at.halves, c.Outgoing)
	}
	for _, id := range c.Outgoing {
		if !slices.Contains(at.voters, id) {
			at.electors = append(at.electors, id)
		}
	}
	return at
}

// isVoter reports whether id is a voter, counting the outgoing voters of a joint
// configuration.
func (c *configAt) isVoter(id ID) bool { return slices.Contains(c.electors, id) }

func (c *configAt) joint() bool { return len(c.config.Outgoing) > 0 }

// Member returns the member with the given ID.
func (c Configuration) Member(id ID) (Member, bool) {
	i, ok := c.find(id)
	if !ok {
		return Member{}, false
	}
	return c.Members[i], true
}

func (c *Configuration) find(id ID) (int, bool) {
	return slices.BinarySearchFunc(c.Members, id, func(m Member, id ID) int { return cmp.Compare(m.ID, id) })
}

// Voters returns the IDs of the voters in Members. It does not include Outgoing.
func (c Configuration) Voters() (ids []ID) {
	for _, m := range c.Members {
		if m.Role == Voter {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Full reports whether there is no room for another member.
func (c Configuration) Full() bool { return len(c.Members) >= membersMax }

// Joint reports whether c is a joint configuration, which requires two majorities (§4.3).
func (c Configuration) Joint() bool { return len(c.Outgoing) > 0 }

// OnlyVoter reports whether id is the sole voter.
func (c Configuration) OnlyVoter(id ID) bool {
	return !c.Joint() && slices.Equal(c.Voters(), []ID{id})
}

// Majority reports whether the predicate holds for a majority of the voters. A joint
// configuration requires a majority of both the old and the new voters.
func (c Configuration) Majority(is func(ID) bool) bool {
	most := func(half []ID) bool {
		n := 0
		for _, id := range half {
			if is(id) {
				n++
			}
		}
		return n > len(half)/2
	}
	return most(c.Voters()) && (!c.Joint() || most(c.Outgoing))
}

// WasRemoved reports whether a member has been permanently removed. It returns false while
// the member is in Outgoing, because its vote still counts towards the old majority (§4.3).
func (c Configuration) WasRemoved(id ID) bool {
	if len(c.Removed) == 0 || slices.Contains(c.Outgoing, id) {
		return false
	}
	_, ok := slices.BinarySearch(c.Removed, id)
	return ok
}

// String returns a compact form with decimal IDs, for transcripts and the simulator.
func (c Configuration) String() string {
	var b strings.Builder
	for _, l := range []struct {
		name string
		ids  []ID
	}{
		{"voters=", c.ids(Voter)}, {" learners=", c.ids(Learner)}, {" observers=", c.ids(Observer)},
		{" outgoing=", c.Outgoing}, {" removed=", c.Removed},
	} {
		sep := l.name
		for _, id := range l.ids {
			fmt.Fprintf(&b, "%s%d", sep, id)
			sep = ","
		}
	}
	return b.String()
}

func (c *Configuration) ids(role Role) (ids []ID) {
	for _, m := range c.Members {
		if m.Role == role {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// validate checks the invariants that every configuration in a log must satisfy (scenario
// 42).
func (c Configuration) validate() error {
	voters := 0
	for i, m := range c.Members {
		if err := m.validate(); err != nil {
			return err
		}
		if i > 0 && c.Members[i-1].ID >= m.ID {
			return fmt.Errorf("%w: members %v and %v are duplicated or out of order", ErrBadConfig, c.Members[i-1].ID, m.ID)
		}
		if _, gone := slices.BinarySearch(c.Removed, m.ID); gone {
			return fmt.Errorf("%w: member %v was removed, and ids cannot be reused", ErrBadConfig, m.ID)
		}
		if m.Role == Voter {
			voters++
		}
	}
	switch {
	case voters == 0:
		return fmt.Errorf("%w: no voters", ErrBadConfig)
	case len(c.Members) > membersMax || len(c.Outgoing) > membersMax:
		return fmt.Errorf("%w: more than %d members", ErrBadConfig, membersMax)
	case len(c.Removed) > removedMax:
		return fmt.Errorf("%w: more than %d removed ids", ErrBadConfig, removedMax)
	}
	for _, ids := range [][]ID{c.Outgoing, c.Removed} {
		for i, id := range ids {
			if id == 0 || (i > 0 && ids[i-1] >= id) {
				return fmt.Errorf("%w: id %v is zero, duplicated or out of order", ErrBadConfig, id)
			}
		}
	}
	return nil
}

// AppendConfiguration appends the canonical encoding of c, which is the data of an
// EntryConfig: [version, members, outgoing, removed]. See AppendMembers for the last three.
func AppendConfiguration(b []byte, c Configuration) []byte {
	b = codec.AppendArrayLen(b, 4)
	b = codec.AppendUint(b, configurationVersion)
	return AppendMembers(b, c)
}

const configurationVersion = 1

// DecodeConfiguration decodes and validates the output of AppendConfiguration.
func DecodeConfiguration(b []byte) (c Configuration, err error) {
	r := codec.NewReader(b)
	r.Array(4)
	if v := r.Uint(); v != configurationVersion {
		r.Refuse(fmt.Errorf("%w: unsupported version %d, expected %d", ErrBadConfig, v, configurationVersion))
	}
	c = ReadMembers(&r)
	if err := r.End(); err != nil {
		return c, err
	}
	return c, c.validate()
}

// AppendMembers appends c as three msgpack values: [[id, role, name, addr]...], [outgoing
// id...] and [removed id...]. Every format that contains a configuration uses this
// encoding. The caller writes the header of the enclosing array.
func AppendMembers(b []byte, c Configuration) []byte {
	b = codec.AppendArrayLen(b, len(c.Members))
	for _, m := range c.Members {
		b = AppendMember(codec.AppendArrayLen(b, 4), m)
	}
	for _, ids := range [][]ID{c.Outgoing, c.Removed} {
		b = codec.AppendArrayLen(b, len(ids))
		for _, id := range ids {
			b = codec.AppendUint(b, uint64(id))
		}
	}
	return b
}

// ReadMembers decodes the output of AppendMembers.
func ReadMembers(r *codec.Reader) (c Configuration) {
	last := ID(0)
	for range lenUpTo(r, membersMax) {
		r.Array(4)
		m := ReadMember(r)
		if m.ID <= last {
			r.Refuse(fmt.Errorf("%w: members %v and %v are duplicated or out of order", ErrBadConfig, last, m.ID))
		}
		if r.Err() != nil {
			return c
		}
		last = m.ID
		c.Members = append(c.Members, m)
	}
	c.Outgoing, c.Removed = readIDs(r), readIDs(r)
	return c
}

// lenUpTo reads an array header and rejects a length above the given maximum, before
// anything is allocated.
func lenUpTo(r *codec.Reader, most int) int {
	n := r.Len()
	if n > most {
		r.Refuse(fmt.Errorf("%w: the list has %d members or ids, but the limit is %d", ErrBadConfig, n, most))
		return 0
	}
	return n
}

func readIDs(r *codec.Reader) (ids []ID) {
	for range lenUpTo(r, removedMax) {
		ids = append(ids, ID(r.UintIn("id", 1, math.MaxUint64)))
		if r.Err() != nil {
			return nil
		}
	}
	return ids
}

// AppendMember appends m as four msgpack values: ID, role, name and address.
func AppendMember(b []byte, m Member) []byte {
	b = codec.AppendUints(b, uint64(m.ID), uint64(m.Role))
	return codec.AppendString(codec.AppendString(b, m.Name), m.Addr)
}

// ReadMember decodes the output of AppendMember.
func ReadMember(r *codec.Reader) Member {
	m := Member{ID: ID(r.Uint()), Role: Role(min(r.Uint(), 255)), Name: r.String(), Addr: r.String()}
	r.Refuse(m.validate())
	return m
}

// validate checks the invariants that every stored or transmitted Member must satisfy.
func (m *Member) validate() error {
	switch {
	case m.ID == 0 || m.Role < Voter || m.Role > Observer:
		return fmt.Errorf("%w: invalid member %v with role %d", ErrBadConfig, m.ID, m.Role)
	case len(m.Name) > nameBytesMax || len(m.Addr) > nameBytesMax:
		return fmt.Errorf("%w: member %v: name or address longer than %d bytes", ErrBadConfig, m.ID, nameBytesMax)
	}
	return nil
}

// Bootstrap returns the first entry of a new cluster. Every initial member must persist and
// then start from Initial{HardState: HardState{Term: 1, Commit: 1}, Entries:
// []Entry{Bootstrap(c)}}, as if a leader of term 1 had committed the entry on all of them.
func Bootstrap(c Configuration) Entry {
	return Entry{Index: 1, Term: 1, Span: 1, Kind: EntryConfig, Data: AppendConfiguration(nil, c)}
}

// ProposeConfig proposes a membership change. Only one change may be pending, and the
// leader must first commit an entry of its term. Otherwise two leaders could each commit a
// change unknown to the other's majority (scenario 35). A change that affects one voter
// takes effect directly (§4.1). A change that affects several goes through a joint
// configuration, which the leader ends automatically (§4.3).
func (r *Raft) ProposeConfig(change ConfigChange) (Index, Term, error) {
	if r.state != Leader || r.transferee != 0 {
		return 0, 0, ErrNotLeader
	}
	now := r.config()
	if now.index > r.commit || now.joint() || r.commit < r.termStart {
		return 0, 0, ErrConfigPending
	}
	next, err := now.config.apply(change)
	if err != nil {
		return 0, 0, err
	}
	after := newConfigAt(0, next)
	if err := r.checkReady(&after, change.Promote); err != nil {
		return 0, 0, err
	}
	if countDifferences(now.voters, after.voters) > 1 {
		next.Outgoing = now.voters
	}
	r.appendOwn(EntryConfig, AppendConfiguration(nil, next), 1)
	return r.log.last(), r.term, nil
}

func (c *Configuration) apply(change ConfigChange) (Configuration, error) {
	next := Configuration{Members: slices.Clone(c.Members), Removed: slices.Clone(c.Removed)}
	if len(change.Add)+len(change.Remove)+len(change.Expire)+len(change.Promote)+len(change.Demote)+len(change.Move) == 0 {
		return next, fmt.Errorf("%w: nothing to change", ErrBadConfig)
	}
	for _, id := range change.Remove {
		i, ok := next.find(id)
		if !ok {
			return next, fmt.Errorf("%w: %v is not a member", ErrBadConfig, id)
		}
		next.Members = slices.Delete(next.Members, i, i+1)
		at, _ := slices.BinarySearch(next.Removed, id)
		next.Removed = slices.Insert(next.Removed, at, id)
		if n := len(next.Removed); n > removedMax {
			// The list is full, so evict the ID that follows the new one. IDs are random,
			// so this choice is arbitrary. If the evicted node returns, it is added as a
			// learner; see Configuration.Removed.
			at = (at + 1) % n
			next.Removed = slices.Delete(next.Removed, at, at+1)
		}
	}
	for _, id := range change.Expire {
		i, ok := next.find(id)
		if !ok || next.Members[i].Role != Observer {
			return next, fmt.Errorf("%w: %v is not an observer", ErrBadConfig, id)
		}
		next.Members = slices.Delete(next.Members, i, i+1)
	}
	for _, m := range change.Add {
		i, ok := next.find(m.ID)
		if ok {
			return next, fmt.Errorf("%w: %v is already a member", ErrBadConfig, m.ID)
		}
		if m.Role == Voter {
			return next, fmt.Errorf("%w: %v must be added as a learner and promoted when it has caught up", ErrBadConfig, m.ID)
		}
		next.Members = slices.Insert(next.Members, i, m)
	}
	for _, id := range change.Promote {
		i, ok := next.find(id)
		if !ok || next.Members[i].Role != Learner {
			return next, fmt.Errorf("%w: %v is not a learner", ErrBadConfig, id)
		}
		next.Members[i].Role = Voter
	}
	for _, id := range change.Demote {
		i, ok := next.find(id)
		if !ok || next.Members[i].Role != Voter {
			return next, fmt.Errorf("%w: %v is not a voter", ErrBadConfig, id)
		}
		next.Members[i].Role = Learner
	}
	for _, m := range change.Move {
		i, ok := next.find(m.ID)
		if !ok {
			return next, fmt.Errorf("%w: %v is not a member", ErrBadConfig, m.ID)
		}
		next.Members[i].Addr = m.Addr
	}
	return next, next.validate()
}

// countDifferences returns the number of IDs that are in exactly one of a and b.
func countDifferences(a, b []ID) (n int) {
	for _, id := range slices.Concat(a, b) {
		if !slices.Contains(a, id) || !slices.Contains(b, id) {
			n++
		}
	}
	return n
}

// checkReady returns ErrNotReady if the change could make the cluster unavailable.
func (r *Raft) checkReady(next *configAt, promote []ID) error {
	for _, id := range promote {
		p := r.progressOf(id)
		if p == nil || p.state != replicating || !r.alive(p) || r.log.bytesAfter(p.match, r.cfg.InflightBytesMax) > r.cfg.InflightBytesMax {
			return fmt.Errorf("%w: learner %v has not caught up", ErrNotReady, id)
		}
	}
	alive := 0
	for _, id := range next.voters {
		if p := r.progressOf(id); id == r.id || (p != nil && r.alive(p)) {
			alive++
		}
	}
	if alive <= len(next.voters)/2 {
		return fmt.Errorf("%w: only %d of the %d resulting voters are reachable", ErrNotReady, alive, len(next.voters))
	}
	return nil
}

// config returns the active configuration: the last one in the log, committed or not.
func (r *Raft) config() *configAt {
	return &r.configs[len(r.configs)-1]
}

// configBefore returns the last configuration at or before index i.
func (r *Raft) configBefore(i Index) *configAt {
	k := len(r.configs) - 1
	for k > 0 && r.configs[k].index > i {
		k--
	}
	return &r.configs[k]
}

// isRemoved reports whether the removal of id is committed. Until then the member may still
// be needed, and may even be the leader.
func (r *Raft) isRemoved(id ID) bool { return r.configBefore(r.commit).config.WasRemoved(id) }

// pushConfig activates the configuration in a newly appended entry.
func (r *Raft) pushConfig(e *Entry) {
	c, err := DecodeConfiguration(e.Data)
	if err != nil { // cannot happen: the entry was validated when it arrived
		r.invariant("entry %d/%d: %v", e.Index, e.Term, err)
	}
	r.configs = append(r.configs, newConfigAt(e.Index, c))
	r.changed = true
	if r.state == Leader {
		r.syncProgress()
	}
}

// undoConfigs discards the configurations after the given index (scenario 36).
func (r *Raft) undoConfigs(to Index) {
	for len(r.configs) > 1 && r.config().index > to {
		r.configs = r.configs[:len(r.configs)-1]
		r.changed = true
	}
}

// syncProgress updates r.progress to match the configuration. New and re-added members
// start a new replication stream.
func (r *Raft) syncProgress() {
	c := r.config()
	ids := slices.Clone(c.electors)
	for _, m := range c.config.Members {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	all := make([]*progress, 0, len(ids))
	for _, id := range ids {
		p := r.progressOf(id)
		if p == nil {
			p = &progress{id: id, heardAt: r.now}
			r.newStream(p)
		}
		p.voter = c.isVoter(id)
		all = append(all, p)
	}
	r.progress = all
	if p := r.progressOf(r.transferee); p == nil || !p.voter {
		r.transferee = 0
	}
}

func (r *Raft) progressOf(id ID) *progress {
	if i := slices.IndexFunc(r.progress, func(p *progress) bool { return p.id == id }); i >= 0 {
		return r.progress[i]
	}
	return nil
}

// advanceConfigChange takes the next step of a membership change once its entry is committed.
func (r *Raft) advanceConfigChange() {
	c := r.config()
	if r.state != Leader || c.index > r.commit {
		return
	}
	if c.joint() {
		if r.commit >= r.termStart { // a new leader completes its predecessor's change
			next := c.config
			next.Outgoing = nil
			r.appendOwn(EntryConfig, AppendConfiguration(nil, next), 1)
		}
		return
	}
	if !c.isVoter(r.id) {
		r.stepDown()
	}
}

// stepDown demotes a leader that is no longer a voter (§4.2.2). It asks the most up-to-date
// voter to campaign, so that the cluster need not wait for an election timeout.
func (r *Raft) stepDown() {
	// Send the new commit index first, so that the others learn that the change is
	// complete.
	r.replicate()
	if p := r.mostUpToDateVoter(); p != nil && p.match == r.log.last() {
		r.send(Message{Kind: MsgTimeoutNow, To: p.id, Term: r.term})
	}
	r.note("leader %v of term %d is no longer a voter; stepping down", r.id, r.term)
	r.becomeFollower(r.term, 0)
}
