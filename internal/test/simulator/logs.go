package main

import (
	"cmp"
	"hash/fnv"
	"slices"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/raft"
)

// position identifies an entry by its last index and its term.
type position struct {
	index raft.Index
	term  raft.Term
}

// link records an entry's checksum and its predecessor.
type link struct {
	sum  uint64
	prev position // prev.term is 0 if the predecessor is unknown
	by   *member
}

// onDisk tracks the durable part of a member's log. Like the disk, it outlives the process.
type onDisk struct {
	base raft.Index // index of the snapshot that precedes the log
	tail []position
}

// has reports whether a committed position is on disk.
func (d *onDisk) has(p position) bool {
	if p.index <= d.base {
		return true
	}
	k, ok := slices.BinarySearchFunc(d.tail, p.index, func(x position, i raft.Index) int { return cmp.Compare(x.index, i) })
	return ok && d.tail[k] == p
}

func (d *onDisk) last() raft.Index {
	if n := len(d.tail); n > 0 {
		return d.tail[n-1].index
	}
	return d.base
}

func (d *onDisk) save(s *raft.Save) {
	if s.Reset != nil {
		d.base, d.tail = s.Reset.Index, nil
	}
	if s.Truncate {
		n := len(d.tail)
		for n > 0 && d.tail[n-1].index > s.TruncateTo {
			n--
		}
		d.tail = d.tail[:n]
	}
	for i := range s.Entries {
		d.tail = append(d.tail, position{s.Entries[i].Index, s.Entries[i].Term})
	}
}

// logs tracks all members' logs: every entry ever appended, every vote, and the highest
// commit.
type logs struct {
	entries map[position]link
	votes   map[vote]raft.ID // the candidate that each vote went to
	leaders map[raft.Term]*member

	began     map[raft.Term]bool // terms in which an entry of that term was committed
	committed position
	// committedIn is the term of the leader that committed the highest committed entry.
	committedIn raft.Term
}

type vote struct {
	by   raft.ID
	term raft.Term
}

func (l *logs) init() {
	*l = logs{entries: map[position]link{}, votes: map[vote]raft.ID{}, leaders: map[raft.Term]*member{}, began: map[raft.Term]bool{}}
}

// sumOf returns a hash that distinguishes different entries at the same position.
func sumOf(e *raft.Entry) uint64 {
	sum := fnv.New64a()
	sum.Write(e.Data)
	return sum.Sum64() ^ uint64(e.Span)<<32 ^ uint64(e.Kind)
}

// taken records entries appended to a member's log after prev. It checks that entries with
// the same index and term are equal and have the same predecessor. By induction, the logs
// are then equal up to that point (log matching, §3.5).
func (h *history) taken(m *member, entries []raft.Entry, prev position) {
	for i := range entries {
		e := &entries[i]
		got := link{sumOf(e), position{e.First() - 1, prev.term}, m}
		if prev.index != e.First()-1 {
			got.prev.term = 0
		}
		at := position{e.Index, e.Term}
		was, known := h.logs.entries[at]
		if known && was.prev.term == 0 {
			was.prev.term = got.prev.term
		}
		otherPredecessor := was.prev.index != got.prev.index || (got.prev.term != 0 && was.prev.term != got.prev.term)
		if known && (was.sum != got.sum || otherPredecessor) {
			h.w.fail(logMatching, "%v has entry %d/%d behind %d/%d, %v has another one there or behind %d/%d", m, at.index, at.term,
				got.prev.index, got.prev.term, was.by, was.prev.index, was.prev.term)
		}
		if !known {
			was = got
		}
		h.logs.entries[at] = was
		prev = at
	}
}

// saves checks that the entries in a Save satisfy the log matching property.
func (h *history) saves(m *member, s *raft.Save) {
	if len(s.Entries) == 0 {
		return
	}
	prev := position{}
	first := s.Entries[0].First() - 1
	if n := len(m.Saves); n > 0 { // earlier Saves are still in flight
		if e := m.Saves[n-1].Entries; len(e) > 0 && e[len(e)-1].Index == first {
			prev = position{first, e[len(e)-1].Term}
		}
	} else if k, ok := slices.BinarySearchFunc(m.durable.tail, first, func(x position, i raft.Index) int { return cmp.Compare(x.index, i) }); ok {
		prev = m.durable.tail[k]
	}
	if s.Reset != nil {
		prev = position{s.Reset.Index, s.Reset.Term}
	}
	h.taken(m, s.Entries, prev)
}

// commits checks an entry that a leader has just committed. The entry must be from the
// leader's term (§3.6.2) and on the disks of a majority, so that no crash can undo it. With
// async durability, an entry counts as on disk once it is flushed to the operating system,
// even if the member has since lost it and not yet caught up.
func (h *history) commits(m *member, out *replica.Output) {
	at := position{}
	for i := range out.Work {
		if w := &out.Work[i]; w.Kind == replica.WorkApply {
			at = position{w.Entry.Index, w.Entry.Term}
		}
	}
	if m.State() == raft.Leader && at.term == m.Term() { // check this leader even if a newer one has since committed more
		h.logs.began[at.term] = true
	}
	if at.index <= h.logs.committed.index || m.State() != raft.Leader {
		return
	}
	if at.term != m.Term() {
		h.w.fail(commitOwnTerm, "%v commits %d/%d in term %d", m, at.index, at.term, m.Term())
	}
	now := m.Configuration()
	if !h.onMajority(now, at) && !h.onMajority(m.config, at) {
		h.w.fail(commitDurable, "%v commits %d/%d in term %d, which is not on the disks of a majority of {%v}", m, at.index, at.term, m.Term(), now)
	}
	h.logs.committed, h.logs.committedIn = at, m.Term()
}

// changes checks the configurations that a leader appends. The previous configuration must
// already be committed, whether or not it is joint. So must an entry of the leader's term.
// Otherwise two leaders could each commit a change unknown to the other's majority (§4.1,
// scenarios 34 and 35). Changing more than one voter requires a joint configuration (§4.3).
func (h *history) changes(m *member, s *raft.Save) {
	term, commit := m.Term(), m.Commit()
	for _, e := range s.Entries {
		if e.Kind != raft.EntryConfig || e.Term != term || m.State() != raft.Leader {
			continue
		}
		c, err := raft.DecodeConfiguration(e.Data)
		if err != nil {
			h.w.fail(logMatching, "%v appends %d/%d: %v", m, e.Index, e.Term, err)
		}
		was := m.config
		if m.change.at.term == term {
			was = m.change.config
		}
		switch {
		case !h.logs.began[term] || (m.change.at.term == term && m.change.at.index > commit):
			h.w.fail(changesInTurn, "%v appends a configuration at %d in term %d behind that at %d/%d, its commit is %d", m, e.Index, term,
				m.change.at.index, m.change.at.term, commit)
		case !c.Joint() && !was.Joint() && votersMoved(was, c) > 1:
			h.w.fail(changesInTurn, "%v changes {%v} to {%v} at once", m, was, c)
		}
		m.change = change{position{e.Index, e.Term}, c}
	}
}

// change is a configuration that a leader has appended.
type change struct {
	at     position
	config raft.Configuration
}

// votersMoved counts the members that are voters in exactly one of two configurations.
func votersMoved(a, b raft.Configuration) (n int) {
	for _, x := range [2][2]raft.Configuration{{a, b}, {b, a}} {
		for _, m := range x[0].Members {
			if other, ok := x[1].Member(m.ID); m.Role == raft.Voter && (!ok || other.Role != raft.Voter) {
				n++
			}
		}
	}
	return n
}

// onMajority reports whether an entry is on the disks of a majority of the voters (in a
// joint configuration, a majority of each half).
func (h *history) onMajority(c raft.Configuration, at position) bool {
	voters := c.Voters()
	for _, half := range [][]raft.ID{voters, c.Outgoing} {
		n := 0
		for _, id := range half {
			m := h.w.machines[id]
			if m == nil {
				continue
			}
			mayHaveLost := h.w.atRisk == m && (h.w.profile.Async || m.rollback != nil || m.lossy)
			if m.durable.has(at) || mayHaveLost {
				n++
			}
		}
		if len(half) > 0 && n <= len(half)/2 {
			return false
		}
	}
	return len(voters) > 0
}

// leads checks that m is the only member that claims to be leader in the given term.
func (h *history) leads(m *member, term raft.Term) {
	if other := h.logs.leaders[term]; other != nil && other != m {
		h.w.fail(electionSafety, "%v and %v both lead term %d", m, other, term)
	}
	h.logs.leaders[term] = m
}

// elected checks that a new leader has every entry committed in earlier terms (§3.4). The
// log matching property makes it enough to check the last such entry.
func (h *history) elected(m *member, term raft.Term) {
	h.w.stats.Elections++
	if c := h.logs.committed; term > h.logs.committedIn && !m.durable.has(c) {
		h.w.fail(leaderComplete, "%v leads term %d with a log up to %d, but %d/%d was committed in term %d", m, term, m.durable.last(),
			c.index, c.term, h.logs.committedIn)
	}
}

// says checks the votes and leadership claims in an outgoing Raft message.
func (h *history) says(m *member, msg *raft.Message) {
	switch msg.Kind {
	case raft.MsgVote:
		h.votes(m, msg.Term, m.id)
	case raft.MsgVoteReply:
		if !msg.Reject {
			h.votes(m, msg.Term, msg.To)
		}
	case raft.MsgAppend, raft.MsgSnapshot, raft.MsgHeartbeat:
		h.leads(m, msg.Term)
	}
}

func (h *history) votes(m *member, term raft.Term, to raft.ID) {
	if was, ok := h.logs.votes[vote{m.id, term}]; ok && was != to {
		h.w.fail(oneVote, "%v votes for %d in term %d, and voted for %d before", m, to, term, was)
	}
	h.logs.votes[vote{m.id, term}] = to
	m.sentVote(term, to)
}
