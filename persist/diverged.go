package persist

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/syncsh/syncsh/raft"
)

const (
	divergedName = "diverged"
	// divergencesMax bounds the size of that file. The oldest records are dropped.
	divergencesMax = 1000
)

// A Divergence is a range of indexes in which the node's state may have differed from the
// majority's. A snapshot that the node took at From or later, but before To, may be wrong.
type Divergence struct{ From, To raft.Index }

// Covers reports whether the node's state at index may have been wrong.
func (v Divergence) Covers(index raft.Index) bool { return v.From <= index && index < v.To }

// RecordDivergence durably adds v to the ranges that Past.Divergences returns.
func (d *Dir) RecordDivergence(v Divergence) error {
	old, err := d.ReadNote(divergedName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	lines := strings.SplitAfter(string(old), "\n")
	kept := strings.Join(lines[max(len(lines)-divergencesMax, 0):], "")
	return d.WriteNote(divergedName, fmt.Appendf([]byte(kept), "%d %d\n", v.From, v.To))
}

// Divergences returns the ranges that the node has recorded. They may overlap. After an error,
// it returns those that precede it.
func (p *Past) Divergences() (list []Divergence, err error) {
	text, err := p.dir.ReadNote(divergedName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range strings.Lines(string(text)) {
		var v Divergence
		if _, err := fmt.Sscanf(line, "%d %d\n", &v.From, &v.To); err != nil {
			return list, fmt.Errorf("%s: line %d: %w", divergedName, len(list)+1, err)
		}
		list = append(list, v)
	}
	return list, err
}
