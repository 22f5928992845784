package history

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A source has a log and its snapshots. Its methods are those of persist.Past.
type source interface {
	Entries(after raft.Index, visit func(e raft.Entry, committed bool) error) error
	Starts() []raft.Index
	OpenSnapshot(raft.SnapshotMeta) (*persist.SnapshotReader, error)
}

// An Archive is a cluster's history in a backup destination. backup.Archive documents the methods.
type Archive interface {
	source
	Cluster() string
	End() uint64
	Snapshots() []raft.SnapshotMeta
	ClockAt(index uint64) int64
	DigestNear(from, index, to raft.Index) (raft.Index, [16]byte)
}

// files is the source of a Past. Exactly one of dir and archive is set.
type files struct {
	source
	Snapshots []raft.SnapshotMeta
	dir       *persist.Past
	archive   Archive
}

// OpenArchive opens the history in a backup destination.
func OpenArchive(a Archive) *Past {
	p := newPast(&files{source: a, Snapshots: a.Snapshots(), archive: a})
	p.last = raft.Index(a.End())
	p.committed = p.last
	return p
}

// checkBackup finishes the reading of m from a backup. It reads the rest, which verifies the file's checksum and
// completes the download. It also fails if m is earlier than calls that the log has before its index. The log
// clock never decreases, so that state is not the result of this log.
func (p *Past) checkBackup(rest io.Reader, m *luafsm.Machine) error {
	if _, err := io.Copy(io.Discard, rest); err != nil {
		return err
	}
	if m.Clock() < p.files.archive.ClockAt(uint64(m.Index())) {
		return fmt.Errorf("the backup at index %d is older than calls with lower indexes, so a copy of the cluster has written it", m.Index())
	}
	return nil
}

// recordedDigest returns the digest that can best confirm an archive's state at an index: the first one at
// or after that index, or else the last one before it. It looks only between the neighbouring snapshots,
// and returns the index 0 if there is none.
func (p *Past) recordedDigest(index raft.Index) (raft.Index, luafsm.Digest) {
	if p.files.archive == nil {
		return 0, luafsm.Digest{}
	}
	snapshots := p.files.Snapshots
	next, _ := slices.BinarySearchFunc(snapshots, index+1, byIndex)
	if next == 0 {
		return 0, luafsm.Digest{}
	}
	to := p.last
	if next < len(snapshots) {
		to = snapshots[next].Index
	}
	return p.files.archive.DigestNear(snapshots[next-1].Index, index, to)
}

// Confirm is like Check for a caller that has just got the state from At, and passes its digest. It saves
// the second replay if the cluster has recorded that digest, or if the state is that of a backup.
func (p *Past) Confirm(ctx context.Context, index uint64, got luafsm.Digest) (verified bool, err error) {
	at, want := p.recordedDigest(raft.Index(index))
	switch {
	case uint64(at) == index && got == want:
		return true, nil
	case uint64(at) != index && uint64(p.at.Index) == index:
		return true, nil
	}
	return p.Check(ctx, index)
}

// An archiveTail is like persist.Tail for an Archive.
type archiveTail struct {
	archive Archive
	after   raft.Index
}

func (t *archiveTail) Read(to raft.Index, visit func(raft.Entry) error) error {
	if t.after >= to {
		return nil
	}
	err := t.archive.Entries(t.after, func(e raft.Entry, _ bool) error {
		if e.Index > to {
			return ErrEnough
		}
		if err := visit(e); err != nil {
			return err
		}
		if t.after = e.Index; t.after == to {
			return ErrEnough
		}
		return nil
	})
	return ignore(err, ErrEnough)
}
