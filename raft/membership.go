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

// Errors of membership changes and transfers.
var (
	// ErrNotReady is returned for a change that would leave the new
	// configuration without a majority that is alive and close to the leader: a
	// learner that is far behind is to be promoted, or too many of the voters
	// that stay don't answer (scenarios 38, 39).
	ErrNotReady = errors.New("raft: members are not ready for the change")
	// ErrBadTarget is returned when leadership can't be handed to that member.
	ErrBadTarget = errors.New("raft: transfer target must be another reachable voter")
)

// ConfigChange is what ProposeConfig does to the configuration. Removals come
// first, so a member can be replaced at once.
type ConfigChange struct {
	// Add lets learners and observers in. A voter is added as a learner first
	// and promoted when it has caught up (§4.2.1, scenario 38).
	Add []Member
	// Remove takes members of any role out, for good: see Configuration.Removed.
	Remove []ID
	// Expire takes observers out without barring their ids. They have never voted, so one that
	// returns with its log can be added again.
	Expire []ID
	// Promote makes learners voters.
	Promote []ID
	// Demote makes voters learners.
	Demote []ID
}

// configAt is a configuration of the log: in force from its append on, not from
// its commit (scenarios 36, 75).
type configAt struct {
	index    Index
	config   Configuration
	voters   []ID   // of config.Members, sorted
	halves   [][]ID // of each a majority is needed: voters, and config.Outgoing if it is joint
	electors []ID   // all of both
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

// isVoter tells whether a vote of id counts in either half.
func (c *configAt) isVoter(id ID) bool { return slices.Contains(c.electors, id) }

func (c *configAt) joint() bool { return len(c.config.Outgoing) > 0 }

// Member returns the member with that id.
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

// Voters are the members that vote. Those on their way out are in Outgoing.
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

// Joint tells whether two majorities are needed (§4.3).
func (c Configuration) Joint() bool { return len(c.Outgoing) > 0 }

// OnlyVoter tells whether a member needs nobody else.
func (c Configuration) OnlyVoter(id ID) bool {
	return !c.Joint() && slices.Equal(c.Voters(), []ID{id})
}

// Majority tells whether something is so of a majority of the voters, in a joint
// configuration of each half.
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

// WasRemoved tells whether a member was taken out for good. While the configuration is
// joint its vote still counts for the old half: it must get through (§4.3).
func (c Configuration) WasRemoved(id ID) bool {
	if len(c.Removed) == 0 || slices.Contains(c.Outgoing, id) {
		return false
	}
	_, ok := slices.BinarySearch(c.Removed, id)
	return ok
}

// String is short, for transcripts and the simulator: ids are decimal.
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

// ids are those of the members of a role.
func (c *Configuration) ids(role Role) (ids []ID) {
	for _, m := range c.Members {
		if m.Role == role {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// validate holds for every configuration that is ever in a log (scenario 42).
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
			if id == 0 || i > 0 && ids[i-1] >= id {
				return fmt.Errorf("%w: id %v is zero, duplicated or out of order", ErrBadConfig, id)
			}
		}
	}
	return nil
}

// AppendConfiguration appends the canonical encoding of c, the data of an
// EntryConfig: [version, members, outgoing, removed], the last three as by
// AppendMembers.
func AppendConfiguration(b []byte, c Configuration) []byte {
	b = codec.AppendArrayLen(b, 4)
	b = codec.AppendUint(b, configurationVersion)
	return AppendMembers(b, c)
}

const configurationVersion = 1

// DecodeConfiguration reads what AppendConfiguration wrote, and nothing else.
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

// AppendMembers appends a configuration as it is in every format: the three elements
// [[id, role, name, addr]...], [outgoing id...] and [removed id...] of an array that
// the caller has begun.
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

// ReadMembers reads what AppendMembers wrote.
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

// lenUpTo reads the head of a list that has at most so many elements, before they take memory.
func lenUpTo(r *codec.Reader, most int) int {
	n := r.Len()
	if n > most {
		r.Refuse(fmt.Errorf("%w: %d members or ids, limit is %d", ErrBadConfig, n, most))
		return 0
	}
	return n
}

func readIDs(r *codec.Reader) (ids []ID) {
	for range lenUpTo(r, removedMax) {
		if ids = append(ids, ID(r.UintIn("id", 1, math.MaxUint64))); r.Err() != nil {
			return nil
		}
	}
	return ids
}

// AppendMember appends the four elements id, role, name and address.
func AppendMember(b []byte, m Member) []byte {
	b = codec.AppendUints(b, uint64(m.ID), uint64(m.Role))
	return codec.AppendString(codec.AppendString(b, m.Name), m.Addr)
}

// ReadMember reads what AppendMember wrote.
func ReadMember(r *codec.Reader) Member {
	m := Member{ID: ID(r.Uint()), Role: Role(min(r.Uint(), 255)), Name: r.String(), Addr: r.String()}
	r.Refuse(m.validate())
	return m
}

// validate holds for every member that is stored or sent.
func (m *Member) validate() error {
	switch {
	case m.ID == 0 || m.Role < Voter || m.Role > Observer:
		return fmt.Errorf("%w: invalid member %v with role %d", ErrBadConfig, m.ID, m.Role)
	case len(m.Name) > nameBytesMax || len(m.Addr) > nameBytesMax:
		return fmt.Errorf("%w: member %v: name or address longer than %d bytes", ErrBadConfig, m.ID, nameBytesMax)
	}
	return nil
}

// Bootstrap returns the first entry of a new cluster. Every founding member
// starts with Initial{HardState: HardState{Term: 1, Commit: 1}, Entries:
// []Entry{Bootstrap(c)}}, written to its disk first: it is as if a leader of
// term 1 had committed it on all of them.
func Bootstrap(c Configuration) Entry {
	return Entry{Index: 1, Term: 1, Span: 1, Kind: EntryConfig, Data: AppendConfiguration(nil, c)}
}

// ProposeConfig proposes a change. One at a time, and only after an entry of the
// present term is committed: otherwise two leaders could each commit a change
// that the other's majority doesn't know (scenario 35). When more than one voter
// changes, the configuration is joint first and left automatically (§4.3); a
// single voter changes directly (§4.1).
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
	if err := r.ready(&after, change.Promote); err != nil {
		return 0, 0, err
	}
	if differ(now.voters, after.voters) > 1 {
		next.Outgoing = now.voters
	}
	r.appendOwn(EntryConfig, AppendConfiguration(nil, next), 1)
	return r.log.last(), r.term, nil
}

// apply returns the configuration after the change.
func (c *Configuration) apply(change ConfigChange) (Configuration, error) {
	next := Configuration{Members: slices.Clone(c.Members), Removed: slices.Clone(c.Removed)}
	if len(change.Add)+len(change.Remove)+len(change.Expire)+len(change.Promote)+len(change.Demote) == 0 {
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
			// Ids are random, so the next one is any of those that were removed before. If that
			// node comes back it is let in as a learner; see Configuration.Removed.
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
	return next, next.validate()
}

// differ counts the ids that are in one of two sorted lists only.
func differ(a, b []ID) (n int) {
	for _, id := range slices.Concat(a, b) {
		if !slices.Contains(a, id) || !slices.Contains(b, id) {
			n++
		}
	}
	return n
}

// ready makes sure that the change does not stop the cluster.
func (r *Raft) ready(next *configAt, promote []ID) error {
	for _, id := range promote {
		p := r.progressOf(id)
		if p == nil || p.state != replicating || !r.alive(p) || r.log.bytesAfter(p.match, r.cfg.InflightBytesMax) > r.cfg.InflightBytesMax {
			return fmt.Errorf("%w: learner %v has not caught up", ErrNotReady, id)
		}
	}
	alive := 0
	for _, id := range next.voters {
		if p := r.progressOf(id); id == r.id || p != nil && r.alive(p) {
			alive++
		}
	}
	if alive <= len(next.voters)/2 {
		return fmt.Errorf("%w: only %d of the %d resulting voters are reachable", ErrNotReady, alive, len(next.voters))
	}
	return nil
}

// config is the configuration in force: the last of the log, committed or not.
func (r *Raft) config() *configAt {
	return &r.configs[len(r.configs)-1]
}

// configBefore is the last configuration up to an index.
func (r *Raft) configBefore(i Index) *configAt {
	k := len(r.configs) - 1
	for k > 0 && r.configs[k].index > i {
		k--
	}
	return &r.configs[k]
}

// removed tells whether id was taken out for good. Only a committed removal
// counts: until then the member may be needed, and may even be the leader.
func (r *Raft) removed(id ID) bool { return r.configBefore(r.commit).config.WasRemoved(id) }

// pushConfig puts the configuration of an entry just appended in force.
func (r *Raft) pushConfig(e *Entry) {
	c, err := DecodeConfiguration(e.Data)
	if err != nil { // checked when it arrived
		r.invariant("entry %d/%d: %v", e.Index, e.Term, err)
	}
	r.configs = append(r.configs, newConfigAt(e.Index, c))
	r.changed = true
	if r.state == Leader {
		r.syncProgress()
	}
}

// undoConfigs forgets the configurations behind position to (scenario 36).
func (r *Raft) undoConfigs(to Index) {
	for len(r.configs) > 1 && r.config().index > to {
		r.configs = r.configs[:len(r.configs)-1]
		r.changed = true
	}
}

// syncProgress makes the leader know exactly the members. A member that is new, or was
// away, gets a stream of its own.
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

// configCommitted goes on with a change whose entry is committed.
func (r *Raft) configCommitted() {
	c := r.config()
	if r.state != Leader || c.index > r.commit {
		return
	}
	if c.joint() {
		if r.commit >= r.termStart { // a new leader finishes what the old one began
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

// stepDown makes a follower of a leader that is no voter any more (§4.2.2). The
// most advanced voter is told to campaign, so that nobody waits for a timeout.
func (r *Raft) stepDown() {
	// The others must hear of the commit, or they would not know that the removal
	// is over.
	r.replicate()
	if p := r.bestPrepared(); p != nil && p.match == r.log.last() {
		r.send(Message{Kind: MsgTimeoutNow, To: p.id, Term: r.term})
	}
	r.note("leader %v of term %d is no longer a voter; stepping down", r.id, r.term)
	r.becomeFollower(r.term, 0)
}
