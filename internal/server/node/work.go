package node

import (
	"errors"
	"runtime"
	"time"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// doneBytes is after how much applied data the applier reports in the middle of
// a long queue, so that the replica's bound on unapplied data is given back.
const doneBytes = 4 << 20

// yieldBytes is after how much applied data the applier, in the middle of a long
// queue, lets others run. On two processors the runtime's collector takes its
// share in slices that grow with those of the others: up to 8 ms, in which nothing
// is applied, beside an applier that runs for 10 ms at a time.
const yieldBytes = 16 << 10

// reportEvery is how often the applier reports in the middle of a long queue, so that the
// leader admits more calls before the queue runs dry.
const reportEvery = 5 * time.Millisecond

// apply is the applier's goroutine. What waits for it is bounded by the replica, which
// stops taking proposals and reads before.
func (n *Node) apply(a *replica.Applier) {
	var works []replica.Work
	n.backups.changedAt.Store(uint64(a.State().Index))
	n.census.take(a)
	for {
		select {
		case <-n.works.wake:
		case <-n.census.due:
			n.census.take(a)
			continue
		case <-n.ctx.Done():
			return
		}
		works = n.works.take(works)
		var done replica.Done
		var yielded uint64 // done.Bytes when it last did
		reported := time.Since(n.started)
		for i := range works {
			n.stale.before(&works[i], a)
			began := time.Since(n.started)
			if n.cfg.onWork != nil {
				n.cfg.onWork(&works[i])
			}
			n.applyBegan.Store(int64(time.Since(n.started)))
			n.backups.noteChange(&works[i])
			a.Do(&works[i], &done)
			if err := a.Err(); err != nil {
				n.inbox.do(func(l *loop) { l.failed = err })
				return
			}
			if works[i].Kind == replica.WorkApply {
				n.watches.applied.Store(uint64(works[i].Entry.Index))
			}
			if works[i].Tickets != nil {
				n.flushReplies()
			}
			if done.Bytes >= yielded+yieldBytes {
				yielded = done.Bytes
				runtime.Gosched()
			}
			now := time.Since(n.started)
			if works[i].Kind == replica.WorkApply {
				done.ApplyNs += int64(now - began)
			}
			if done.Bytes > doneBytes || done.Installed != nil || now-reported > reportEvery || n.ctx.Err() != nil {
				n.report(a, done)
				done, yielded, reported = replica.Done{}, 0, now
			}
		}
		if len(works) > 0 {
			n.report(a, done)
		}
		n.serveStale(a)
	}
}

func (n *Node) report(a *replica.Applier, done replica.Done) {
	done.Applied = a.State()
	if done.Bytes > 0 || done.Installed != nil {
		n.census.changed(a)
	}
	n.inbox.do(func(l *loop) { l.replica.Done(done) })
}

// effects does for the applier what needs goroutines and disks.
type effects struct{ n *Node }

// Read gives the queries to the pool.
func (e effects) Read(v *luafsm.Version, queries []replica.Query) {
	e.n.readers.push(v, queries)
	v.Release()
}

// Dump writes a snapshot on a goroutine of its own while calls go on.
func (e effects) Dump(v *luafsm.Version, meta raft.SnapshotMeta) {
	n := e.n
	n.group.Go(func() {
		began := time.Now()
		meta, err := n.writeSnapshot(v, meta)
		took := time.Since(began)
		v.Release()
		n.inbox.do(func(l *loop) {
			if err == nil {
				l.replica.DumpTook(int64(took))
			}
			l.replica.Dumped(meta, err)
		})
	})
}

// Changed gives what is watched to the distributor.
func (e effects) Changed(changes []luafsm.Change) { e.n.watches.addChanges(changes) }

// Replaced makes all watches start over.
func (e effects) Replaced(index raft.Index) { e.n.watches.replaced(index) }

// Users takes the list of users who may log in.
func (e effects) Users(u access.Users) {
	e.n.setUsers(u)
	e.n.watches.usersChanged()
}

func (e effects) Install(meta raft.SnapshotMeta) (*luafsm.Machine, error) {
	m, err := e.n.store.Install(meta)
	if err != nil {
		if errors.Is(err, luafsm.ErrVersion) { // another try would end the same
			e.n.inbox.do(func(l *loop) { l.failed = err })
		}
		e.n.inbox.do(func(l *loop) { l.progress.transferErr = err })
		e.n.log.Warn("snapshot of the leader not installed", "index", meta.Index, "err", err)
		return nil, err
	}
	e.n.log.Info("snapshot of the leader installed", "index", meta.Index, "bytes", meta.Bytes)
	return m, nil
}
