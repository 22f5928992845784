package main

import (
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A follower whose disk is put back to an earlier copy has forgotten entries and votes, and can't
// tell. Only a leader that has its acknowledgements can, so the member is safe once that leader has
// reached it. This fault covers exactly that case: the member hears nothing else first, and gets its
// real disk back if the leader is gone before then.

// noticeTime is how long the leader has to reach a member that was rolled back.
const noticeTime = 2 * time.Second

// A diskCopy is a member's disk at an earlier time.
type diskCopy struct {
	fs   *persist.MemFS
	term raft.Term
	end  raft.Index // of its log
}

// A rollback is the state of a member that runs on a diskCopy, and has not been told so yet.
type rollback struct {
	leader raft.ID
	term   raft.Term
	end    raft.Index // of the copy's log

	// These are restored if the rollback is undone.
	disk     *persist.MemFS
	durable  onDisk
	lastVote ballot
}

// rollBack puts a follower back to the copy of its disk, and takes a copy of the disks that have none.
func (w *world) rollBack() {
	for _, m := range w.members {
		if m.copy == nil && m.up && w.atRisk != m {
			m.copyDisk()
		}
	}
	l, m := w.leader(), w.anyMember()
	noFollowerCopy := l == nil || m == l || m.copy == nil
	if noFollowerCopy || !m.up || m.Term() != l.Term() || !w.mayBreak(m) {
		return
	}
	if l.matchOf(m.id) <= m.copy.end {
		return
	}
	if m.copy.term < l.Term() {
		w.stats.RolledBackTerms++
	} else if w.chance(0.8) { // wait for an election
		return
	}
	w.stats.RolledBack++
	w.log("%v is put back to a copy from term %d, whose log ends at %d", m, m.copy.term, m.copy.end)
	back := &rollback{leader: l.id, term: l.Term(), end: m.copy.end, disk: m.disk.MemFS, lastVote: m.lastVote}
	w.atRisk, m.rollback = m, back
	m.restartOn(m.copy.fs, ballot{})
	back.durable = m.durable
	m.copy = nil
	w.After(noticeTime, func() {
		if m.rollback == back {
			w.log("%v gets its disk back", m)
			m.rollback = nil
			m.restartOn(back.disk, back.lastVote)
			m.durable = back.durable // a leader may count an earlier acknowledgement before the member starts
		}
	})
}

// copyDisk copies the member's disk, unless the member would elect itself on that copy.
func (m *member) copyDisk() {
	if rec, err := m.look(); err == nil && !rec.Configuration().OnlyVoter(m.id) {
		m.copy = &diskCopy{fs: m.disk.Clone(), term: rec.HardState.Term, end: logEnd(rec)}
	}
}

// matchOf returns the last index that a member has acknowledged to this leader.
func (m *member) matchOf(id raft.ID) raft.Index {
	for _, f := range m.Status().Followers {
		if f.ID == id {
			return f.Match
		}
	}
	return 0
}

// restartOn kills the member, and gives it another disk for its next start.
func (m *member) restartOn(fs *persist.MemFS, lastVote ballot) {
	m.soon = true
	m.kill()
	fs.SetSpace(-1) // fillDisk frees only the disk that the member has at the time
	m.disk.MemFS, m.lastVote = fs, lastVote
}

// hears reports whether a message may reach the member. After a rollback, the first one is a
// heartbeat that shows the loss.
func (m *member) hears(msg wire.PeerMessage) bool {
	back, r := m.rollback, msg.Raft
	if back == nil {
		return true
	}
	isHeartbeat := r != nil && r.Kind == raft.MsgHeartbeat
	return isHeartbeat && r.From == back.leader && r.Term == back.term && r.LogIndex > back.end
}

// noticeRollback ends a rollback once the member has heard from the leader. Like a real node, the
// member then remembers its loss across restarts.
func (m *member) noticeRollback() {
	if m.rollback != nil && m.Leader() != 0 {
		m.rollback = nil
		m.lossy = true
	}
}
