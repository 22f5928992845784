package persist

import (
	"errors"
	"fmt"
	"slices"
)

func isAny(err error, targets []error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// inUse reports whether a file could not be opened, renamed or removed because another program,
// such as a backup tool on Windows, has it open.
func inUse(err error) bool { return isAny(err, inUseErrors) }

// spaceError wraps an error in ErrNoSpace if it means that the disk is full.
func spaceError(err error) error {
	if isAny(err, diskFullErrors) {
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	return err
}

// Reserve sees to it that the log can go on behind its present segment: from its
// middle on another one is ready. It returns ErrNoSpace while there is none for
// want of space; what was appended so far still finds space, and what else is
// appended while the caller waits for space may not. With Options.Go it returns
// what is known and tries again on another goroutine.
//
// The caller repeats it now and then; it is what notices that space is back.
// What Flush or Sync found no space for is tried again.
func (d *Dir) Reserve() error {
	l, err := d.ready()
	if err != nil {
		return err
	}
	if d.lacksSpace() { // the log goes on in the place of what only the older snapshot needs
		// Some file systems need space to remove a file: the disk stays full then.
		if err := spaceError(d.shorten(l, l.covered)); err != nil && !errors.Is(err, ErrNoSpace) {
			return l.die(err)
		}
	}
	if len(l.pending) > 0 {
		d.setFull(nil)
		if err := d.Flush(); err != nil {
			return err
		}
	}
	if l.offset > l.size/2 {
		d.prepareAhead(l.size, true)
	} else {
		d.setFull(nil) // a segment was begun since
	}
	return d.Space()
}

// lacksSpace tells whether a segment, or since the last time a snapshot, found no space.
func (d *Dir) lacksSpace() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	tight := d.tight
	d.tight = false
	return tight || d.full != nil
}

// setFull notes why a segment could not be made, or that there is space.
func (d *Dir) setFull(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = err
}

// Space is what Reserve knew last, or what was noticed since: ErrNoSpace, or nil.
func (d *Dir) Space() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.missing != nil {
		return fmt.Errorf("%w: %w", ErrNoSpace, d.missing)
	}
	return d.full
}

// hold keeps the records from the first one that found no space for a later
// flush.
func (l *log) hold(first int) {
	from := l.pending[first].start - recordHeadBytes
	end := l.pending[len(l.pending)-1].end // without the padding: the record may take more
	l.buf = append(l.buf[:0], l.buf[from:end]...)
	l.pending = append(l.pending[:0], l.pending[first:]...)
	for i := range l.pending {
		l.pending[i].start -= from
		l.pending[i].end -= from
	}
}
