package node

import (
	"errors"
	"sync/atomic"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

const (
	// filesTicks is how often the node checks that its files exist: 0.1 s. Calls can be
	// acknowledged for that long after a deletion.
	filesTicks = 5
	// repairTicks is how often it tries to replace missing files by a snapshot: 1 min.
	repairTicks = 3000
)

// fileWatch looks for a data directory that is deleted under the running node. The node
// then refuses writes but does not stop: its memory may hold the last copy of the state.
type fileWatch struct {
	missing    error
	repairedAt uint64 // ticks at the last attempt
}

// rescue, while the directory is gone altogether, takes snapshots in memory so that a
// backup can still save the state.
type rescue struct {
	dir atomic.Pointer[persist.Dir]
	// backupsWaiting for a snapshot. Without one, memory is not risked on a rescue.
	backupsWaiting atomic.Int64
}

// watchFiles runs every filesTicks.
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
		rescue, err := persist.Open("rescue", persist.Options{FS: persist.NewVolatileFS()})
		l.rescue.dir.Store(rescue)
		return err
	}
	if f.repairedAt == 0 || l.ticks-f.repairedAt >= repairTicks {
		f.repairedAt = l.ticks
		l.replica.Submit(make(answered), wire.Request{Op: wire.OpSnapshot})
	}
	return nil
}

// errRescued fails a snapshot that went to memory: the log must not be compacted for it.
var errRescued = errors.New("the data directory is gone")

// writeSnapshot stores a version and keeps the alarm snapshot_failed current.
func (n *Node) writeSnapshot(v *luafsm.Version, meta raft.SnapshotMeta) (raft.SnapshotMeta, error) {
	if rescue := n.rescue.dir.Load(); rescue != nil {
		if n.rescue.backupsWaiting.Load() == 0 {
			return meta, errRescued
		}
		meta, err := replica.NewStore(rescue, replica.Memory, luafsm.Options{}).Dump(v, meta)
		return meta, errors.Join(errRescued, err)
	}
	meta, err := n.store.Dump(v, meta)
	if err != nil {
		n.setAlarm(wire.AlarmSnapshotFailed, err.Error())
		return meta, err
	}
	n.clearAlarm(wire.AlarmSnapshotFailed)
	n.log.Info("snapshot written", "index", meta.Index, "bytes", meta.Bytes)
	return meta, nil
}

// rescued reports whether a snapshot in memory has reached an index.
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
