package node

import (
	"cmp"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/sleep"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// While a snapshot is written, its version retains what calls overwrite, and the log keeps every call. The limits of
// both protect the memory, and calls that reach one wait for the snapshot.
//
// A spilled state takes several times as long to write, with the same limits. Calls would use them up early, and then
// wait for all the rest. So the limits are handed out as the snapshot advances, and too high a rate slows calls evenly.
// The log's part is in replica/budget.go. A snapshot's version also drops what has been written (PublishForDump), so
// only a far higher rate reaches the limit of old versions. A copy for backups can't do that, since it may need a second attempt.

const (
	// dumpShare is the part of a snapshot's progress that is its dump. The rest is syncing and verifying the file.
	dumpShare = 0.8
	// Old versions get versionsAtOnce of their free memory at the start, since the first writes copy the upper levels of
	// each tree. They get versionsInAll by the end. The rest is for the entry that crosses the line.
	versionsAtOnce = 0.6
	versionsInAll  = 0.95
	// snapshotPoll is how often a waiting applier checks the progress.
	snapshotPoll = 2 * time.Millisecond
)

// A dump is the writing of a version, as a snapshot or as a copy for backups.
type dump struct {
	version  *luafsm.Version
	index    raft.Index
	size     int64 // of the state
	expected int64 // the dump's length, estimated from the last one
	paced    bool  // the state has cold data
	final    bool  // the version is released when Dump returns
	began    time.Time

	written  atomic.Int64
	took     atomic.Int64  // the duration of Dump; 0 until that has succeeded
	release  func()        // releases the version; it may be called repeatedly
	released chan struct{} // closed by release

	othersRetain int64 // what older versions retained at the start; owned by the applier
}

// dumps has the state of the node's dumps, of which one runs at a time.
type dumps struct {
	current  atomic.Pointer[dump] // nil once the replica knows of the end
	perMille atomic.Int64         // the last dump's length, relative to its state's size; 0 before the first
}

// beginDump runs on the applier goroutine.
func (n *Node) beginDump(v *luafsm.Version, index raft.Index) *dump {
	a := n.pins.applier
	d := &dump{
		version: v, index: index, size: max(a.State().Usage.Bytes, 1), paced: n.hasColdData(), began: time.Now(),
		released: make(chan struct{}), othersRetain: a.Retained(),
	}
	d.expected = max(d.size*cmp.Or(n.dumps.perMille.Load(), 1000)/1000, 1)
	d.release = sync.OnceFunc(func() {
		d.version.Release()
		d.version = nil // it would keep a replaced state in memory
		close(d.released)
	})
	n.pins.dump = d
	n.dumps.current.Store(d)
	return d
}

// endDump runs on the loop goroutine, before the replica learns of the end and may start the next.
func (l *loop) endDump(d *dump) {
	if d.took.Load() > 0 {
		l.dumps.perMille.Store(d.written.Load()*1000/d.size + 1)
	}
	l.dumps.current.Store(nil)
}

// Dump writes the version, and measures the progress.
func (d *dump) Dump(w io.Writer) error {
	d.written.Store(0)
	d.took.Store(0)
	if err := d.version.Dump(countingWriter{w, &d.written}); err != nil {
		return err
	}
	d.took.Store(max(int64(time.Since(d.began)), 1))
	return nil
}

type countingWriter struct {
	io.Writer
	count *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	w.count.Add(int64(n))
	return n, err
}

// A finalDump releases its version at once, so that calls need not wait for the file to be synced and verified.
type finalDump struct{ *dump }

func (d finalDump) Dump(w io.Writer) error {
	defer d.release()
	return d.dump.Dump(w)
}

// progress estimates the fraction of the work that is done. It keeps rising however wrong the estimate is, so calls
// never stand still while the disk works.
func (d *dump) progress() float64 {
	const finishPerDump = (1 - dumpShare) / dumpShare
	took := time.Duration(d.took.Load())
	if took == 0 {
		return dumpShare * belowOne(float64(d.written.Load())/float64(d.expected))
	}
	finishing := time.Since(d.began) - took
	return dumpShare + (1-dumpShare)*belowOne(float64(finishing)/(float64(took)*finishPerDump))
}

// versionProgress is like progress, for the work that needs the version.
func (d *dump) versionProgress() float64 {
	if d.final {
		return min(d.progress()/dumpShare, 1)
	}
	return d.progress()
}

// belowOne returns x up to a bend, and from there on approaches 1.
func belowOne(x float64) float64 {
	const bend = 0.7
	if x <= bend {
		return x
	}
	return 1 - (1-bend)*(1-bend)/(x-bend+1-bend)
}

// WriteSnapshot writes a snapshot on a separate goroutine while calls continue.
func (e effects) WriteSnapshot(v *luafsm.Version, meta raft.SnapshotMeta) {
	n := e.n
	d := n.beginDump(v, meta.Index)
	d.final = true
	n.group.Go(func() {
		meta, err := n.writeSnapshot(finalDump{d}, meta)
		took := time.Since(d.began)
		d.release()
		n.inbox.do(func(l *loop) {
			l.endDump(d)
			if err == nil {
				l.spill.noteSnapshot(meta.Bytes, d.size)
				l.replica.SnapshotTook(int64(took))
			}
			l.replica.SnapshotWritten(meta, err)
		})
	})
}

// paceLog tells the replica on every tick how far the snapshot is.
func (l *loop) paceLog() {
	progress := 0.0
	if d := l.dumps.current.Load(); d != nil {
		progress = d.progress()
	}
	l.replica.PaceLog(l.hasColdData(), progress)
}

// paceVersions precedes each entry. It makes the applier wait while old versions retain more than the progress of a
// spilled state's snapshot has earned.
func (n *Node) paceVersions(a *replica.Applier) {
	d := n.pins.dump
	for d != nil && d.paced && n.pins.snapshotting() {
		limit := n.holders.versions.Limit()
		base := min(d.othersRetain, limit/2)
		share := versionsAtOnce + (versionsInAll-versionsAtOnce)*d.versionProgress()
		if a.Retained() <= base+int64(float64(limit-base)*share) {
			return
		}
		if d.othersRetain > base && n.pins.evictOldest(d.index) { // it would leave too little to hand out
			n.holders.versions.Shed()
			continue
		}
		n.flushReplies()
		n.stale.hold(a)
		if !sleep.For(n.ctx, snapshotPoll) {
			return
		}
	}
}
