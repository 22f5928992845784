package backup

import (
	"context"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

const (
	// standInPoll is how often the nodes look for a new uploader while the leader uploads no log.
	standInPoll = 500 * time.Millisecond
	// firstBackupPoll is how often they look for the cluster's first backup, which each must find in its own destination.
	firstBackupPoll = 2 * time.Second
)

// A Status is what the members of a cluster report.
type Status struct {
	HasLeader bool
	Commit    uint64 // the highest index that is known to be committed
	Members   []Member
}

// A Member is a node's part of a Status. It has only an ID if the node has not responded.
type Member struct {
	ID         raft.ID
	IsLeader   bool
	IsObserver bool
	Follows    bool // it follows the cluster's leader, or is that leader
	CatchingUp bool
	Diverged   bool
	Undecided  bool // the voters' digests differ, and none has a majority
	Divergence *wire.Divergence
	Backup     *wire.BackupStatus // nil if it has no destination
}

func (m *Member) canUpload() bool { return m.Backup != nil && m.Backup.Log != nil }

// responsible picks the node that uploads the log and takes the backups, or returns nil. If no node can upload a
// log, one that can't takes the backups, and deletes what is left of a log.
func (s Status) responsible() *Member {
	if m := s.pick((*Member).canUpload); m != nil {
		return m
	}
	return s.pick(func(m *Member) bool { return m.Backup != nil })
}

// pick returns the leader if it is able, and otherwise the first able node that is up to date.
func (s Status) pick(isAble func(*Member) bool) (chosen *Member) {
	for i := range s.Members {
		m := &s.Members[i]
		if !isAble(m) || m.Diverged || !m.Follows {
			continue
		}
		if m.IsLeader {
			return m
		}
		if chosen == nil || (chosen.CatchingUp && !m.CatchingUp) {
			chosen = m
		}
	}
	return chosen
}

// A role is a node's part in the uploads.
type role int

const (
	standingBy role = iota
	// A rescuing node has no leader. It uploads what it has, since the leader may have died with the last
	// second. It may be far behind, so it decides and deletes nothing.
	rescuing
	uploading
)

// roles is the part of a Coordinator that follows the cluster.
type roles struct {
	role      role
	roleSince time.Time
	relieved  time.Time // when the node last began to stand by

	leader      raft.ID // the last one that the host has named
	assigned    bool    // the node is responsible, although it is not a leader that uploads a log
	followAt    time.Time
	committed   uint64  // as in the latest Status
	heardBackup string  // the location of the responsible node's last backup
	foreignGaps []Range // as reported by the responsible node
}

func (c *Coordinator) chooseRole(now time.Time) {
	leader := c.Host.Leader()
	if leader != 0 && leader != c.leader {
		c.leader = leader
		c.epochs.advance(ofLeader)
		c.assigned = false
		c.followAt = time.Time{}
	}
	role := standingBy
	switch {
	case leader != 0 && c.assigned, leader == c.Host.ID() && c.Delay > 0:
		role = uploading
	case leader == 0 && c.Delay > 0:
		role = rescuing
	}
	if role == c.role {
		return
	}
	if role == standingBy {
		c.relieved = now
	}
	if role != rescuing { // another node may upload meanwhile, or may have done so
		c.forgetPosition()
	}
	c.role = role
	c.epochs.advance(ofRole)
	c.roleSince = now
}

// Follow asks the cluster which node is responsible, and how far that node has come.
func (c *Coordinator) Follow(ctx context.Context) {
	var due bool
	var began epoch
	c.locked(func() {
		now := c.Host.Now()
		if due = !now.Before(c.followAt); due {
			c.followAt = now.Add(standInPoll)
			began = c.epochs.current
		}
	})
	if !due {
		return
	}
	status, err := c.Host.Status(ctx)
	if err != nil || !status.HasLeader { // other alarms report that
		return
	}
	c.locked(func() {
		if !c.epochs.changedSince(began, ofLeader) { // otherwise the status may be outdated, and Follow is due again
			c.hear(status)
		}
	})
}

// hear takes a status that has a leader. c.mu is held.
func (c *Coordinator) hear(status Status) {
	c.committed = status.Commit
	chosen := status.responsible()
	isSelf := chosen != nil && chosen.ID == c.Host.ID()
	c.assigned = isSelf && (!chosen.IsLeader || c.Delay == 0)
	if chosen == nil {
		return
	}
	if chosen.IsLeader || c.Delay == 0 {
		wait := c.pollInterval()
		if chosen.Backup.Location == "" {
			wait = min(wait, firstBackupPoll)
		}
		c.followAt = c.Host.Now().Add(wait)
	}
	// After a diverged leader has handed over, its last calls can't be restored until the next backup.
	spoiled := slices.ContainsFunc(status.Members, spoilsLog(chosen.Backup.Index))
	if spoiled || (!isSelf && chosen.Backup.Location != c.heardBackup) {
		c.requestPoll()
	}
	c.heardBackup = chosen.Backup.Location
	if !isSelf && chosen.canUpload() && chosen.Backup.Log.Uploads {
		c.hearUploader(*chosen.Backup.Log)
	}
}

// hearUploader takes the status of another node that uploads. c.mu is held.
func (c *Coordinator) hearUploader(log wire.BackupLogStatus) {
	if c.role != standingBy || c.Delay == 0 {
		return
	}
	c.safe = log.Index
	if gaps := rangesOf(log.Gaps); !slices.Equal(c.foreignGaps, gaps) {
		c.foreignGaps = gaps
		c.tidyPace.want()
	}
}
