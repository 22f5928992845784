package node

import (
	"errors"
	"os"
	"sync/atomic"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

const (
	// filesTicks is how often the node checks that its files exist (0.1 s). After a file is
	// deleted, the node may keep acknowledging calls for that long.
	filesTicks = 5
	// repairTicks is how often the node tries to replace lost files with a snapshot (1
	// min).
	repairTicks = 3000
)

// fileWatch detects when files are deleted from the data directory. The node then rejects
// writes but does not stop, since its memory may hold the last copy of the state.
type fileWatch struct {
	missing    error
	repairedAt uint64 // tick of the last repair attempt
}

// rescue holds in-memory snapshots while the whole data directory is gone, so that a backup
// can still save the state.
type rescue struct {
	dir atomic.Pointer[persist.Dir]
	// backupsWaiting counts the backups that are waiting for a snapshot. While it is 0, no
	// snapshot is written to memory.
	backupsWaiting atomic.Int64
}

// watchFiles checks the data directory every filesTicks. If files are missing, it starts a
// snapshot, either to replace them or to hold the state in memory for a backup.
func (l *loop) watchFiles() error {
	f := &l.files
	if f.missing = l.replica.CheckFiles(); f.missing == nil {
		f.repairedAt = 0
		l.rescue.dir.Store(nil)
		l.clearAlarm(wire.AlarmLogMissing)
		return nil
	}
	if !errors.Is(f.missing, persist.ErrMissing) {
		return f.missing
	}
	l.setAlarm(wire.AlarmLogMissing, f.missing.Error())
	if l.rescue.dir.Load() != nil {
		return nil
	}
	if _, err := l.dir.ReadNote(persist.IdentityFile); err != nil {
		rescue, err := persist.Open("rescue", persist.Options{FS: l.rescueFS()})
		l.rescue.dir.Store(rescue)
		return err
	}
	if f.repairedAt == 0 || l.ticks-f.repairedAt >= repairTicks {
		f.repairedAt = l.ticks
		l.replica.Submit(make(answered), wire.Request{Op: wire.OpSnapshot})
	}
	return nil
}

// rescueFS returns the place for the snapshots of a rescue. That is the memory, unless the state exceeds it.
func (n *Node) rescueFS() persist.FS {
	if !n.hasColdData() {
		return persist.NewVolatileFS()
	}
	return persist.NewVolatileFSOn(persist.OSFS(), os.TempDir())
}

// errRescued marks an in-memory snapshot as failed, so that the log is not compacted.
var errRescued = errors.New("the data directory no longer exists")

// writeSnapshot writes v as a snapshot, and raises or clears the snapshot_failed alarm.
func (n *Node) writeSnapshot(v replica.Dumper, meta raft.SnapshotMeta) (raft.SnapshotMeta, error) {
	if rescue := n.rescue.dir.Load(); rescue != nil {
		if n.rescue.backupsWaiting.Load() == 0 {
			return meta, errRescued
		}
		meta, err := replica.NewStore(rescue, replica.Memory, luafsm.Options{}).WriteSnapshot(v, meta)
		return meta, errors.Join(errRescued, err)
	}
	n.backups.makeRoom(&n.budget)
	meta, err := n.store.WriteSnapshot(v, meta)
	if errors.Is(err, replica.ErrSuperseded) { // nothing is wrong with the node
		return meta, err
	}
	if err != nil {
		n.setAlarm(wire.AlarmSnapshotFailed, err.Error())
		return meta, err
	}
	n.clearAlarm(wire.AlarmSnapshotFailed)
	n.log.Info("snapshot written", "index", meta.Index, "bytes", meta.Bytes)
	return meta, nil
}

// rescued reports whether there is an in-memory snapshot at or after the given index.
func (n *Node) rescued(least raft.Index) bool {
	rescue := n.rescue.dir.Load()
	if rescue == nil {
		return false
	}
	raw, err := rescue.OpenNewestRaw()
	if err != nil {
		return false
	}
	defer raw.Close()
	return raw.Meta.Index >= least
}

// openNewestSnapshot opens the snapshot that a backup copies.
func (n *Node) openNewestSnapshot() (*persist.RawSnapshot, error) {
	if rescue := n.rescue.dir.Load(); rescue != nil {
		return rescue.OpenNewestRaw()
	}
	return n.dir.OpenNewestRaw()
}

// answered is a Replier whose channel is closed when the response arrives.
type answered chan struct{}

func (a answered) Reply(uint64, []byte) { close(a) }
