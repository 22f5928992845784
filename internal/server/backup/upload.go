package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

const (
	// A request is abandoned after requestWait, plus the time for its bytes at slowestBytesPerSecond.
	// The store itself would wait for minutes.
	requestWait           = 5 * time.Second
	slowestBytesPerSecond = 100_000
	// diskWait is how long an entry that has left the buffer may take to appear on the node's own disk.
	diskWait = 2 * time.Second
	// finishWithin is how recently a stopping node must have had a role to upload its last entries. A leader
	// transfers leadership before it stops, and its successor may be stopping too.
	finishWithin = 5 * time.Second
	// recentKept is how long uploaded entries stay in the buffer at least. Undo reads them there, so that it need
	// not list the destination while it holds the cluster.
	recentKept = time.Minute
)

// uploads is the part of a Coordinator that concerns Upload.
type uploads struct {
	exposure exposure
	uploaded sample // the entries up to its index have been in the destination since its time

	uploadPace uploadPace
	failure    error // of the last upload
}

// release drops the entries from the buffer that the destination has had for recentKept. c.mu is held.
func (c *Coordinator) release(now time.Time) {
	if now.Sub(c.uploaded.since) < recentKept {
		return
	}
	c.Host.Recent().Release(c.uploaded.index)
	c.uploaded = sample{c.safe, now}
	if c.hasPosition() { // a backup may be ahead of the log
		c.uploaded.index = min(c.safe, c.at.end)
	}
}

// pieceBytes returns the size of the entries in one piece. Encoding them takes twice as much again.
func (c *Coordinator) pieceBytes() int64 { return c.WorkBytes / 8 }

// within returns a context for a request that transfers the given bytes.
func within(ctx context.Context, bytes int64) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, requestWait+time.Duration(bytes)*(time.Second/slowestBytesPerSecond))
}

func (c *Coordinator) uploadDue(now time.Time) bool {
	if c.role == standingBy || c.shortage.has(forBackup) {
		return false
	}
	paused := c.uploadPace.isPaused(now)
	recent := c.Host.Recent()
	_, applied := recent.Range()
	switch {
	case !c.hasPosition() && c.role == rescuing && c.Host.ChangedAt() <= c.safe:
		return false
	case c.phase == resuming:
		return !paused
	case c.phase == awaiting:
		return !paused && applied >= c.awaited
	case c.Delay == 0 || c.at.end == 0 || min(c.Host.ChangedAt(), applied) <= c.at.end:
		return false
	}
	// Under a heavy load, the buffer would overflow within the delay.
	return !paused || (!c.uploadPace.isBackingOff() && c.phase == shipping && recent.BytesAfter(c.at.end) > recent.Limit()/2)
}

// Upload uploads the entries that are due. A failure shows in the reports of Watch.
func (c *Coordinator) Upload(ctx context.Context) {
	for ctx.Err() == nil {
		began := c.Host.Now()
		var due bool
		var at *position
		c.locked(func() {
			due = c.uploadDue(began)
			at = c.at
		})
		switch {
		case !due:
			return
		case at == nil:
			c.noteUpload(c.resume(ctx), began)
		default:
			c.ship(ctx, at, began)
		}
	}
}

// noteUpload records the outcome of a step, and the time of the next one if it has succeeded.
func (c *Coordinator) noteUpload(err error, next time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil && c.failure == nil && !c.hasPosition() { // BackUp waits for the outcome of resume
		c.requestPoll()
	}
	c.failure = err
	if err == nil {
		if c.uploadPace.isBackingOff() { // the outage may have stopped the other tasks too
			c.tidyPace.endPause()
			c.recovered = true
			c.requestPoll()
		}
		c.uploadPace.succeeded(next)
		return
	}
	c.uploadPace.failed(c.Host.Now())
	if persist.IsDiskFull(err) && c.hasPosition() && c.at.backupAfter(c.at.start) != 0 && !c.shortage.has(forPiece) {
		c.shortage.begin(forPiece)
		c.requestTidy()
	}
}

// ship uploads all applied entries that the timeline lacks at its end, or else skips those that this node lacks.
func (c *Coordinator) ship(ctx context.Context, at *position, began time.Time) {
	err := c.extend(ctx, at)
	lacks, isLack := errors.AsType[*lackError](err)
	if !isLack {
		c.noteUpload(err, began.Add(c.Delay-WatchEvery/2))
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.Host.Now()
	if !c.holds(at) {
		c.failure = err
		c.uploadPace.waitForDisk(now, 0)
		return
	}
	waited := c.becomeStuck(now)
	if c.role != uploading || (!lacks.certain && waited < diskWait) {
		c.failure = err
		c.uploadPace.waitForDisk(now, waited)
		return
	}
	c.becomeUnstuck()
	c.failure = nil
	if at.end > lacks.after { // that part of the log has expired meanwhile
		return
	}
	next := at.backupAfter(at.end)
	if next == 0 {
		next, _ = c.Host.Recent().Range()
	}
	c.Host.BackupGap(fmt.Sprintf("the calls from index %d to %d did not reach %s, and %v; unless another node has them, no point between them can be restored",
		at.end+1, next, c.Store.Location(""), err))
	at.addGap(Range{at.end, next})
	c.requestTidy()
}

// extend uploads the applied entries after the end of the timeline.
func (c *Coordinator) extend(ctx context.Context, at *position) error {
	var end uint64
	c.locked(func() { end = at.end })
	applied := c.applied()
	err := c.fill(ctx, at.timeline, end, applied, func(last uint64) {
		c.mu.Lock()
		defer c.mu.Unlock()
		at.end = max(at.end, last)
		c.failure = nil
		c.becomeUnstuck()
		c.tidyPace.notePiece()
	})
	if err == nil && applied > end {
		c.sign(ctx, at)
	}
	return err
}

// sign records that this node is the last to have uploaded to a timeline, unless that is on record. A restore prints
// it, since nothing else tells a copy of the cluster from the original. After a failure, the next upload tries again.
func (c *Coordinator) sign(ctx context.Context, at *position) {
	var ms int64
	c.locked(func() {
		if at.signedAt == 0 {
			ms = max(c.Host.Now().UnixMilli(), at.signedLast+1)
			at.signedAt = ms
		}
	})
	if ms == 0 {
		return
	}
	ctx, cancel := within(ctx, 0)
	defer cancel()
	if err := at.timeline.sign(ctx, ms, c.Uploader); err != nil {
		c.locked(func() { at.signedAt = 0 })
	}
}

// Finish uploads the last entries of a node that has stopped. It includes those without calls, which
// the history might no longer have when the next call arrives.
func (c *Coordinator) Finish(ctx context.Context) error {
	var responsible bool
	var at *position
	c.locked(func() {
		responsible = c.role != standingBy || c.Host.Now().Sub(c.relieved) < finishWithin
		c.role = rescuing
		at = c.at
	})
	if !responsible || c.Delay == 0 {
		return nil
	}
	if at == nil {
		if err := c.resume(ctx); err != nil {
			return err
		}
	}
	var end uint64
	c.locked(func() {
		if at = c.at; at != nil {
			end = at.end
		}
	})
	if end == 0 {
		return nil
	}
	return c.extend(ctx, at)
}

// A lackError says that the entry after an index is neither in the node's buffer nor on its disk.
type lackError struct {
	after   uint64
	certain bool  // the disk has a later entry, or there is no disk
	cause   error // of a failure to read the disk
}

func (e *lackError) Error() string {
	if e.cause != nil {
		return fmt.Sprintf("this node's history can't be read after index %d: %v", e.after, e.cause)
	}
	return fmt.Sprintf("this node's history lacks index %d", e.after+1)
}

// fill uploads the entries in (after, last], oldest first, and calls stored after each piece. It returns
// a *lackError at the first entry that this node lacks.
func (c *Coordinator) fill(ctx context.Context, timeline timelineStore, after, last uint64, stored func(last uint64)) error {
	write := func(entries []raft.Entry, digest [16]byte) error {
		c.backdate(entries)
		frame := piece.Encode(entries, digest)
		ctx, cancel := within(ctx, int64(len(frame.Bytes)))
		defer cancel()
		if _, err := timeline.write(ctx, frame); err != nil {
			return err
		}
		after = frame.Last
		stored(after)
		return nil
	}
	recent := c.Host.Recent()
	for after < last {
		var err error
		switch entries, digest, ok := recent.Entries(after, last, c.pieceBytes()); {
		case !ok:
			base, _ := recent.Range()
			err = c.readHistory(after, min(base, last), func(entries []raft.Entry) error { return write(entries, [16]byte{}) })
		case len(entries) == 0: // the host has not applied them yet
			return &lackError{after: after}
		case uint64(entries[0].First()) != after+1:
			return fmt.Errorf("%s ends at index %d, which is within an entry of this cluster", timeline.Location(""), after)
		default:
			err = write(entries, digest)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readHistory passes the committed entries in (after, last] from the disk to write, one piece at a time.
func (c *Coordinator) readHistory(after, last uint64, write func([]raft.Entry) error) error {
	var entries []raft.Entry
	var size int64
	var failed error
	lack := &lackError{after: after}
	lack.cause = c.committedAfter(after, func(e raft.Entry) error {
		if uint64(e.First()) != lack.after+1 {
			lack.certain = true
			return fs.SkipAll
		}
		entries = append(entries, e)
		size += int64(len(e.Data)) + entryBytes
		lack.after = uint64(e.Index)
		if size >= c.pieceBytes() {
			failed = write(entries)
			entries = nil
			size = 0
		}
		if failed != nil || lack.after >= last {
			return fs.SkipAll
		}
		return nil
	})
	if len(entries) > 0 {
		failed = write(entries)
	}
	if errors.Is(lack.cause, errNoDisk) {
		return &lackError{after: after, certain: true}
	}
	if failed != nil || lack.after >= last {
		return failed
	}
	return lack
}

// entryBytes is the memory of an entry from the disk, beside its data.
const entryBytes = 128

var errNoDisk = errors.New("the node has no data directory")

// committedAfter visits the entries on the disk that end after an index and are known to be committed.
// They may have gaps. It ends without an error if visit returns fs.SkipAll.
func (c *Coordinator) committedAfter(after uint64, visit func(raft.Entry) error) error {
	past, err := c.Host.OpenHistory()
	if err != nil {
		return err
	}
	if past == nil {
		return errNoDisk
	}
	err = past.Entries(raft.Index(after), func(e raft.Entry, committed bool) error {
		if !committed && !c.Host.Recent().ProvesCommitted(e) {
			return fs.SkipAll
		}
		return visit(e)
	})
	if errors.Is(err, fs.SkipAll) {
		return nil
	}
	return err
}

// backdate takes the age of calls that have been waiting since before the node started from the log clock.
func (c *Coordinator) backdate(entries []raft.Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range entries {
		if uint64(e.Index) > c.exposure.inherited {
			return
		}
		if uint64(e.Index) > c.safe && piece.HasCommands(e) {
			c.exposure.backdate(time.UnixMilli(piece.Clock(e)))
			return
		}
	}
}
