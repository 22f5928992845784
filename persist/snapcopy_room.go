package persist

import (
	"errors"
	"io"

	"github.com/syncsh/syncsh/raft"
)

// PruningHelps reports whether pruning the history would free the space that WriteCopy lacked when it
// failed with copyErr. A snapshot with the same content would then fit. PruningHelps calls dump to learn
// the size, and changes no file.
func (d *Dir) PruningHelps(copyErr error, meta raft.SnapshotMeta, dump func(io.Writer) error) bool {
	if !isAny(copyErr, diskFullErrors) && !errors.Is(copyErr, errCopyDeleted) {
		return false
	}
	prunable := d.PrunableBytes()
	free, err := d.fs.Free(d.path)
	if prunable == 0 || err != nil {
		return false
	}
	measured, err := writeCopyTo(discardingFile{room: max(free, 0) + prunable}, meta, dump)
	if err != nil {
		return false
	}
	// If the copy should have fitted in the free space, the reported free space is unreliable, as it is
	// under a disk quota.
	size := int64(measured.Bytes)
	return size > free || size <= prunable
}

// PrunableBytes returns the space that the history would give up to the log or a snapshot. It lists a directory, and may
// be used concurrently with the log.
func (d *Dir) PrunableBytes() int64 {
	d.trimming.Lock()
	defer d.trimming.Unlock()
	p, names, err := d.openHistory()
	if err != nil {
		return 0
	}
	_, bytes := p.historyFiles(names)
	return bytes
}

// A discardingFile stores nothing, and fails writes beyond its room. It supports only what writeCopyTo uses.
type discardingFile struct {
	File
	room int64
}

func (f discardingFile) WriteAt(p []byte, offset int64) (int, error) {
	if offset+int64(len(p)) > f.room {
		return 0, ErrNoSpace
	}
	return len(p), nil
}

func (discardingFile) Sync() error { return nil }
