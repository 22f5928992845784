package backup

import (
	"context"
	"fmt"
	"sync"
	"syscall"
)

// A room keeps the log in a directory smaller than the free space, as a node does with its history. Nothing else
// bounds the log after the newest backup, and the disk may also hold a data directory, which needs room
// for its own log, and for the backup that lets this one go.
type room struct {
	free func(path string) (int64, error)

	mu       sync.Mutex
	timeline Dir
	bytes    int64 // the size of timeline at its last listing, plus what was admitted since
}

// admit returns the error of a full disk unless a timeline has room for another piece. It leaves other errors to the upload.
func (r *room) admit(ctx context.Context, timeline Dir, bytes int64) error {
	free, err := r.free(string(timeline))
	if err != nil || free <= 0 { // some file systems always report 0
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	fits := func() bool { return r.bytes+bytes <= free-bytes }
	if r.timeline != timeline || !fits() { // pieces may have been deleted
		files, err := timeline.List(ctx)
		if err != nil {
			return nil
		}
		r.timeline = timeline
		r.bytes = 0
		for _, f := range files {
			r.bytes += f.Size
		}
	}
	if !fits() {
		return fmt.Errorf("the log would be larger than the free space of its disk; add space, or lower --backup-every: %w", syscall.ENOSPC)
	}
	r.bytes += bytes
	return nil
}
