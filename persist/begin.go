package persist

import (
	"errors"
	"fmt"
	"hash/crc32"
	"syscall"
)

// segmentOverhead is the maximum size of a segment's header and first record.
const segmentOverhead = segmentHeadBytes + recordHeadBytes + 72

// beginSegment creates a segment of at least head.size bytes and makes it the active segment. m is
// the current state of the log. The file is renamed into place only after it has its full
// size, header and first record, so every existing segment is complete.
func (d *Dir) beginSegment(l *log, head segmentHead, m mark) error {
	final := segmentName(head.number)
	name, size := d.takeSpare(head.size)
	if name == "" {
		if err := d.Space(); err != nil {
			return err // leave retries to Reserve, because each attempt may write a whole segment of zeros
		}
		name, size = final+tmpSuffix, head.size
		if err := spaceError(d.makeZeroed(name, size, size)); err != nil {
			if errors.Is(err, ErrNoSpace) {
				d.setFull(err)
			}
			return err
		}
	}
	f, err := d.fs.Open(d.file(name))
	if name == spareName && inUse(err) {
		return d.beginSegment(l, head, m) // retry with a new file; the spare has been consumed
	}
	if err != nil {
		return err
	}
	wanted := head
	head.node, head.size = d.identity.NodeID, size
	b, prev := encodeStart(head, m)
	end := int64(len(b))
	_, err = f.WriteAt(b, 0)
	if err == nil {
		err = f.Sync()
	}
	cerr := f.Close()
	if err == nil { // Windows can't rename an open file
		err = cerr
	}
	if err == nil {
		err = d.fs.Rename(d.file(name), d.file(final))
	}
	if name == spareName && inUse(err) {
		return d.beginSegment(l, wanted, m) // retry with a new file; Load removes the partly written spare segment
	}
	if err == nil {
		err = d.fs.SyncDir(d.path)
	}
	if err == nil {
		f, err = d.fs.Open(d.file(final))
	}
	if err != nil {
		return fmt.Errorf("wal %s@0: %w", final, err)
	}
	l.segments = append(l.segments, segment{number: head.number, end: m.end})
	l.file = f
	l.size = size
	l.offset = end
	l.synced = end
	l.prev = prev
	l.unsynced = false
	d.setFull(nil)
	return nil
}

// encodeStart encodes a segment's header and first record. It also returns the checksum of
// that record's header.
func encodeStart(head segmentHead, m mark) (b []byte, prev uint32) {
	b = head.append(make([]byte, 0, segmentOverhead))
	headSum := crc32.Checksum(b[:segmentHeadBytes-4], castagnoli)
	at := place{node: head.node, segment: head.number, offset: segmentHeadBytes}
	first, prev := newRecord(appendHardState(appendHead(nil, m.end, m.term), m.hard), headSum, segmentHeadBytes, at)
	return append(b, first...), prev
}

// takeSpare claims the preallocated spare segment and returns its name and size. The name
// is empty if there is no spare, or if it is smaller than the requested size.
func (d *Dir) takeSpare(size int64) (name string, got int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.spareBytes < size {
		return "", 0
	}
	got, d.spareBytes = d.spareBytes, 0
	return spareName, got
}

// prepareSpareIfNeeded preallocates a spare segment in the background if there is none, so that a
// full disk is noticed before a record needs the space. The size argument is the size of
// the active segment. If an earlier attempt ran out of space, prepareSpareIfNeeded retries only if
// the again argument is true.
func (d *Dir) prepareSpareIfNeeded(size int64, again bool) {
	if d.opt.Go == nil && !again {
		return
	}
	size = min(d.opt.SegmentBytes, size*segmentGrowth)
	d.mu.Lock()
	if d.spareBytes > 0 {
		d.full = nil
	}
	needed := d.spareBytes == 0 && !d.preparing && (d.full == nil || again)
	d.preparing = d.preparing || needed
	d.mu.Unlock()
	switch {
	case !needed:
	case d.opt.Go == nil:
		d.createSpare(size)
	default:
		d.inBackground(func() { d.createSpare(size) })
	}
}

func (d *Dir) createSpare(size int64) {
	err := d.makeZeroed(spareName+tmpSuffix, size, stepBytes)
	if err == nil {
		if err = d.fs.Rename(d.file(spareName+tmpSuffix), d.file(spareName)); err != nil {
			_ = d.fs.Remove(d.file(spareName + tmpSuffix))
		}
	}
	err = spaceError(err)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.preparing = false
	switch {
	case err == nil:
		d.spareBytes, d.full = size, nil
	case errors.Is(err, ErrNoSpace):
		d.full = err
	} // other errors will recur, and be reported, when the log needs the segment
}

// makeZeroed creates a file filled with zeros. It writes the zeros rather than just
// allocating space, so that later syncs have no metadata to update. It syncs after every step bytes.
func (d *Dir) makeZeroed(name string, size, step int64) error {
	return d.withSpace(size, func() error {
		// Check the free space first, so that a failing attempt does not fill up the disk.
		free, err := d.fs.Free(d.path)
		if err != nil {
			return err
		}
		if free >= 0 && free < size {
			return fmt.Errorf("%s needs %d bytes, but only %d are free: %w", name, size, free, syscall.ENOSPC)
		}
		if err := d.createFile(name, func(f File) error { return zeroInSteps(f, size, step) }); err != nil {
			// Best effort: Load removes leftover temporary files.
			_ = d.fs.Remove(d.file(name))
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	})
}

// zeroInSteps writes size zeros to f, and syncs it between the steps.
func zeroInSteps(f File, size, step int64) error {
	var at int64
	for ; size-at > step; at += step {
		if err := zero(f, at, at+step); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
	}
	return zero(f, at, size)
}

// zeros is never written to.
var zeros [zeroBytes]byte

func zero(f File, from, to int64) error {
	for at := from; at < to; at += zeroBytes {
		if _, err := f.WriteAt(zeros[:min(zeroBytes, to-at)], at); err != nil {
			return err
		}
	}
	return nil
}
