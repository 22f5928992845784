package persist

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/raft"
)

const (
	// DivergedFile is the name of the note that lists the node's Divergences.
	DivergedFile = "diverged"
	// divergencesMax bounds the size of that file. The oldest records are dropped.
	divergencesMax = 1000

	divergenceFormat = "%d %d\n"
)

// A Divergence is a range of indexes in which the node's state may have differed from the
// majority's. A snapshot that the node took at From or later, but before To, may be wrong.
type Divergence struct{ From, To raft.Index }

// Undecided is the To of a Divergence that has not ended, because no majority has decided whose state is correct.
const Undecided raft.Index = math.MaxUint64

func (v Divergence) String() string {
	if v.To == Undecided {
		return fmt.Sprintf("this node's state differs from another voter's after index %d, and no majority has decided which is correct", v.From)
	}
	return fmt.Sprintf("this node's state diverged between index %d and %d", v.From, v.To)
}

// Covers reports whether the node's state at index may have been wrong.
func (v Divergence) Covers(index raft.Index) bool { return v.From <= index && index < v.To }

// RecordDivergence durably adds v to the ranges that Divergences returns, and ends the earlier ranges
// at v.To. If the file is corrupt, its readable ranges are kept, and one invalid line stands for the
// rest.
func (d *Dir) RecordDivergence(v Divergence) error {
	var text []byte
	list, err := d.Divergences()
	if errors.Is(err, ErrDamage) {
		text = []byte("corrupt\n")
	} else if err != nil {
		return err
	}
	list = append(list, v)
	for _, v := range list[max(len(list)-divergencesMax, 0):] {
		text = fmt.Appendf(text, divergenceFormat, v.From, v.To)
	}
	return d.WriteNote(DivergedFile, text)
}

// Divergences is like Dir.Divergences.
func (p *Past) Divergences() ([]Divergence, error) { return p.dir.Divergences() }

// Divergences returns the ranges that the node has recorded. They may overlap. If the file is corrupt,
// it returns the readable ranges and a DamageError.
func (d *Dir) Divergences() ([]Divergence, error) {
	text, err := d.ReadNote(DivergedFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	list, err := ParseDivergences(text)
	if err != nil {
		return list, damage(DivergedFile, 0, "%v", err)
	}
	return list, nil
}

// ParseDivergences returns the valid ranges in the content of DivergedFile, and an error for the
// first invalid line.
func ParseDivergences(text []byte) (list []Divergence, invalid error) {
	for line := range strings.Lines(string(text)) {
		var v Divergence
		if _, err := fmt.Sscanf(line, divergenceFormat, &v.From, &v.To); err == nil && v.From <= v.To {
			list = append(list, v)
		} else if invalid == nil {
			invalid = fmt.Errorf("line %d is not a range of indexes", len(list)+1)
		}
	}
	// A later record has newer information about where the wrong state ends.
	for i := len(list) - 2; i >= 0; i-- {
		list[i].To = min(list[i].To, list[i+1].To)
	}
	return slices.DeleteFunc(list, func(v Divergence) bool { return v.From >= v.To }), invalid
}

const uncheckedDivergence = "could not check whether the node's state had diverged: %v"

// suspectNotes returns a note if the snapshot at index may hold a diverged state.
func suspectNotes(list []Divergence, index raft.Index) []string {
	for _, v := range slices.Backward(list) {
		if v.Covers(index) {
			return []string{fmt.Sprintf("%v, so its snapshot at index %d may be wrong", v, index)}
		}
	}
	return nil
}

// noteDivergences adds a note for each snapshot that may hold a diverged state, and one more note if no
// snapshot has replaced that state.
func (c *Contents) noteDivergences() {
	list, err := c.dir.Divergences()
	if err != nil {
		c.Notes = append(c.Notes, fmt.Sprintf(uncheckedDivergence, err))
	}
	for _, s := range c.Snapshots {
		if s.Err == nil {
			c.Notes = append(c.Notes, suspectNotes(list, s.Meta.Index)...)
		}
	}
	if n := len(list); n > 0 && (c.Snapshot == nil || c.Snapshot.Index < list[n-1].To) {
		c.Notes = append(c.Notes, fmt.Sprintf("%v, so the state that this directory holds may be wrong; compare with another node's directory", list[n-1]))
	}
}

// SnapshotFileNotes returns warnings about a snapshot in a data directory or its history: the directory
// may record that the node's state had diverged. It returns nil for any other file.
func SnapshotFileNotes(path string, index raft.Index) []string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	if _, ok := parseSnapshotName(filepath.Base(path)); !ok {
		return nil
	}
	if dir := filepath.Dir(path); filepath.Base(dir) == HistoryDir {
		path = dir
	}
	list, err := standaloneDir(path, nil).Divergences()
	notes := suspectNotes(list, index)
	if err != nil {
		notes = append(notes, fmt.Sprintf(uncheckedDivergence, err))
	}
	return notes
}
