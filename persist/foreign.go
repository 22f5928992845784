package persist

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/syncsh/syncsh/raft"
)

// A snapshot holds no cluster ID, so a snapshot that was copied from another cluster passes every
// checksum. Its configuration reveals its origin. A configuration lists the current and the removed
// members, so two configurations of one cluster have an ID in common, and configurations of different
// clusters have none. It would take several thousand removals between two configurations to evict every
// common ID.
//
// The exception is a log that Recover has kept, as it did in release 0.1. Its entries up to the
// recovery list the members of the old cluster, and so does a snapshot taken while they were
// replayed. Snapshots from before a recovery are therefore never foreign.

// ForeignError describes a snapshot that belongs to a different cluster from the data directory that
// holds it. It matches ErrIdentity.
type ForeignError struct {
	File string // relative to the data directory
	Meta raft.SnapshotMeta
}

func (e *ForeignError) Error() string {
	return e.File + " belongs to another cluster: move it out of the data directory; to start from it, use 'syncsh restore'"
}

func (e *ForeignError) Unwrap() error { return ErrIdentity }

// memberSet holds the IDs of current and former members of one cluster.
type memberSet map[raft.ID]bool

func (s memberSet) add(c raft.Configuration) {
	for _, m := range c.Members {
		s[m.ID] = true
	}
	for _, id := range c.Removed {
		s[id] = true
	}
}

func (s memberSet) overlaps(c raft.Configuration) bool {
	return slices.ContainsFunc(c.Members, func(m raft.Member) bool { return s[m.ID] }) ||
		slices.ContainsFunc(c.Removed, func(id raft.ID) bool { return s[id] })
}

var errAllOurs = errors.New("no snapshot is foreign")

// Foreign returns the snapshots that belong to another cluster. If no snapshot lists this node and the
// log holds no configuration, Foreign can't tell, and known is false. That is normal while a node
// joins.
func (p *Past) Foreign() (foreign []*ForeignError, known bool) {
	self, ours := memberSet{p.Identity.NodeID: true}, memberSet{}
	for _, s := range p.Snapshots {
		if self.overlaps(s.Config) {
			ours.add(s.Config)
		}
	}
	isOurs := func(s raft.SnapshotMeta) bool { return ours.overlaps(s.Config) }
	suspects := slices.DeleteFunc(slices.Clone(p.Snapshots), isOurs)
	if len(suspects) == 0 {
		return nil, true
	}
	// The log's checksums include the node ID, so the configurations in the log belong to this cluster.
	// Corruption is reported elsewhere, and here only ends the search.
	var term raft.Term
	_ = p.Entries(0, func(e raft.Entry, _ bool) error {
		beginsTerm := e.Term > term
		term = e.Term
		if e.Kind != raft.EntryConfig {
			return nil
		}
		c, err := raft.DecodeConfiguration(e.Data)
		if err != nil {
			return err
		}
		ours.add(c)
		if beginsTerm && len(c.Members) == 1 && len(c.Removed) == 0 { // see recoveredLog; a leader begins its term with another kind of entry
			suspects = slices.DeleteFunc(suspects, func(s raft.SnapshotMeta) bool { return s.Index < e.Index })
		}
		if suspects = slices.DeleteFunc(suspects, isOurs); len(suspects) == 0 {
			return errAllOurs
		}
		return nil
	})
	if len(ours) == 0 {
		return nil, false
	}
	for _, s := range suspects {
		foreign = append(foreign, &ForeignError{p.relativeName(snapshotName(s)), s})
	}
	return foreign, true
}

// relativeName returns the path of one of p's files, relative to the data directory.
func (p *Past) relativeName(name string) string {
	if _, err := p.dir.fs.(pastFS).FS.ModTime(p.dir.file(name)); errors.Is(err, fs.ErrNotExist) {
		return filepath.Join(HistoryDir, name)
	}
	return name
}

// Foreign is Past.Foreign for the inspected directory and its history.
func (c *Contents) Foreign() (foreign []*ForeignError, known bool) {
	p, err := OpenPast(c.Path, c.dir.fs)
	if err != nil || p.Identity.NodeID == 0 {
		return nil, false
	}
	return p.Foreign()
}

// CheckSnapshotOrigin returns a ForeignError if the newest snapshot belongs to another cluster.
// Call it before Load, which would discard the log in favour of that snapshot.
func (d *Dir) CheckSnapshotOrigin() error {
	names, err := d.fs.List(d.path)
	if err != nil {
		return err
	}
	var newest SnapshotInfo
	for _, name := range names {
		if info, ok := d.inspectSnapshot(name, checkHeader); ok && info.Err == nil {
			newest = info
		}
	}
	if self := (memberSet{d.identity.NodeID: true}); newest.Name == "" || self.overlaps(newest.Meta.Config) {
		return nil
	}
	p, err := OpenPast(d.path, d.fs)
	if err != nil {
		return nil // an unreadable history must not keep the node from starting
	}
	foreign, _ := p.Foreign()
	for _, f := range foreign {
		if f.File == newest.Name {
			return fmt.Errorf("data directory %s: %w", d.path, f)
		}
	}
	return nil
}
