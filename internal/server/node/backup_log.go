package node

import (
	"math"
	"sync/atomic"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// This file is the node's API for the uploads of the log; see backup.Coordinator.

// silentLeaderTicks is how long a follower must have heard nothing before it stands in for the leader's uploads.
// An election takes too long, since the leader may have died with a second of calls.
const silentLeaderTicks = 3 * replica.HeartbeatTicks

// uploadBytesMin lets a node that uploads no log still prune an earlier one.
const uploadBytesMin = 256 << 10

// uploads is the node's side of the uploads.
type uploads struct {
	recent *piece.Buffer
	leader atomic.Uint64                        // see Leader
	status atomic.Pointer[wire.BackupLogStatus] // see ReportBackupLog
}

// Recent returns the latest applied entries. It is empty unless Config.UploadsLog is set.
func (n *Node) Recent() *piece.Buffer { return n.uploads.recent }

// UploadBytes returns the memory that the budget has for uploads, beside that of Recent.
func (n *Node) UploadBytes() int64 {
	return max(n.budget.Backup-n.uploads.recent.Limit(), uploadBytesMin)
}

// noteApplied must be called after the applier has started, and after it has applied an entry or installed a snapshot.
func (n *Node) noteApplied(e raft.Entry, a *replica.Applier) {
	if !n.cfg.UploadsLog {
		e = raft.Entry{}
	}
	index, digest := a.Position()
	n.uploads.recent.Note(e, index, digest)
}

// OpenHistory returns the log and the history on disk, or nil if the node has no data directory.
func (n *Node) OpenHistory() (*persist.Past, error) {
	if n.cfg.Data == "" {
		return nil, nil
	}
	return persist.OpenPast(n.cfg.Data, n.cfg.FS)
}

// Leader returns the member that leads, or 0 if there is none or it has fallen silent.
func (n *Node) Leader() raft.ID { return raft.ID(n.uploads.leader.Load()) }

func (l *loop) publishLeader() {
	leader := l.replica.Leader()
	if l.cfg.UploadsLog && leader != l.id && l.replica.Status().Elapsed > silentLeaderTicks {
		leader = 0
	}
	l.uploads.leader.Store(uint64(leader))
}

// ReportBackupLog sets the status of the uploads.
func (n *Node) ReportBackupLog(s wire.BackupLogStatus) { n.uploads.status.Store(&s) }

// BackupBehind raises the alarm backup_behind, or clears it if text is empty.
func (n *Node) BackupBehind(text string) { n.updateAlarm(wire.AlarmBackupBehind, text) }

// BackupGap raises the alarm backup_gap, which remains for an hour.
func (n *Node) BackupGap(text string) { n.alarm(wire.AlarmBackupGap, text) }

// recentLog serves an OpRecentLog. It counts as a backup request, since it holds as much memory.
func (l *loop) recentLog(to replica.Replier, req wire.Request) {
	after, err := wire.DecodeRecentLog(req.Payload)
	if err != nil {
		l.failBackup(to, req.ID, command.CodeBadArgument, "recent log: "+err.Error())
		return
	}
	if l.backups.asks.Load() >= backupAsksMax {
		l.failBackup(to, req.ID, command.CodeOverloaded, "recent log: too many requests in flight on this node")
		return
	}
	l.backups.asks.Add(1)
	l.group.Go(func() { l.serveRecentLog(backupAsk{to, &l.backups}, req.ID, after) })
}

func (n *Node) serveRecentLog(to replica.Replier, id, after uint64) {
	entries, digest, ok := n.uploads.recent.Entries(after, math.MaxUint64, wire.BackupChunkBytesMax)
	if !ok {
		n.failBackup(to, id, command.CodeNotFound, "recent log: those entries are not in this node's memory")
		return
	}
	var frame []byte
	if len(entries) > 0 {
		frame = piece.Encode(entries, digest).Bytes
	}
	to.Reply(id, command.AppendOK(nil, 0, wire.AppendBackupPart(nil, frame)))
	n.flushReplies()
}
