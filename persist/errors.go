package persist

import (
	"errors"
	"fmt"
)

// Errors returned by this package, wrapped with context.
var (
	// ErrDamage is returned when stored data is corrupt; see DamageError. The member must
	// stop and be replaced by a new one with an empty directory.
	ErrDamage = errors.New("corrupt data")
	// ErrFormat is returned when a file's format is newer than this build supports.
	ErrFormat = errors.New("unknown format version")
	// ErrOldFormat is returned when a directory's format is no longer supported.
	ErrOldFormat = errors.New("created by an older build")
	// ErrIdentity is returned when a directory or file belongs to another node or cluster,
	// or when a new identity is invalid.
	ErrIdentity   = errors.New("identity mismatch")
	errNoIdentity = errors.New("directory has no identity")
	// errNotLoaded is returned by the log's methods before Load, and by a second
	// Load.
	errNotLoaded = errors.New("Load must be called exactly once before the log is used")
	errClosed    = errors.New("directory closed")
	// ErrDead is returned by the log's methods after a write or sync has failed. The next
	// Load, in a new process, determines what is on disk.
	ErrDead = errors.New("log unusable after a failed write")
	// ErrNoSpace is returned by Flush, Sync and Reserve when the disk has no space for
	// another log segment. The log remains usable: appended Saves are kept in memory and
	// written once there is space.
	ErrNoSpace = errors.New("no space for the log")
	// errBadSave is returned by Append for a Save that is not contiguous with the log.
	// Nothing is written.
	errBadSave = errors.New("save is not contiguous with the log")
	// errTooLarge is returned by Append for a Save larger than saveBytesMax, and by
	// SetIdentity for a name longer than nameBytesMax.
	errTooLarge = errors.New("too large")
	// errNoSnapshot is returned when a snapshot does not exist, and by Compact when no
	// snapshot covers the entries to be discarded.
	errNoSnapshot = errors.New("no such snapshot")
	// errOffset is returned by SnapshotReceiver.WriteAt for a chunk that is out of order or
	// extends past the end of the file.
	errOffset = errors.New("snapshot chunk out of order")
)

// A DamageError describes the location of corrupt data. It matches ErrDamage.
type DamageError struct {
	File   string // name in the data directory
	Offset int64
	Reason string
}

// Error returns "file@offset: reason".
func (e *DamageError) Error() string {
	return fmt.Sprintf("%s@%d: %s", e.File, e.Offset, e.Reason)
}

// Is reports whether target is ErrDamage.
func (e *DamageError) Is(target error) bool { return target == ErrDamage }

func damage(file string, offset int64, format string, args ...any) error {
	return &DamageError{File: file, Offset: offset, Reason: fmt.Sprintf(format, args...)}
}
