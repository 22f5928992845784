package undo

import (
	"fmt"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// followUndo follows an undo that has run since the mistake. The replay leaves it out, since its values were
// computed from the real state. So this undo must take back that one's mistake too, and in the same way.
func (r *Replay) followUndo(s *step, earlier command.Undo) error {
	index, own := s.real.Index, r.mistake.name
	if earlier.Fix != 0 && own.Fix != 0 && earlier.Fix != own.Fix {
		return fmt.Errorf("index %d is an undo with another --fix, and a replay can have only one; %s", index, UseLoad)
	}
	// Repeating an undo may change what it keeps, reruns and skips.
	repeated := slices.Equal(own.Indexes, earlier.Indexes) && includes(earlier.Selections, own.Selections)
	if !r.covers(earlier) || !repeated && !includes(own.Keep, earlier.Keep) {
		// Its answers would also apply to this mistake's later calls, which the operator has yet to see.
		earlier.Rerun = nil
		earlier.Skip = nil
		return fmt.Errorf("index %d is an earlier undo, which can't be replayed; add its arguments to this one: %s", index, earlier.Arguments())
	}
	if repeated {
		r.Undone = true
	} else { // a repetition of the earlier undo may have corrected its answers, so only the last one counts
		mistake := command.Undo{Indexes: earlier.Indexes, Selections: earlier.Selections}.Arguments()
		r.contradictions[mistake] = r.checkAnswers(index, earlier)
	}
	return r.settle(s)
}

// checkContradictions returns an error if this undo reverses the answers of an earlier one.
func (r *Replay) checkContradictions() error {
	for _, mistake := range slices.Sorted(maps.Keys(r.contradictions)) {
		if err := r.contradictions[mistake]; err != nil {
			return err
		}
	}
	return nil
}

// covers reports whether the mistake includes that of an undo which the replay has reached.
func (r *Replay) covers(earlier command.Undo) bool {
	own := r.mistake.name
	for _, index := range earlier.Indexes {
		if !hasIndex(own.Indexes, index) && !hasIndex(r.selected, index) {
			return false
		}
	}
	for _, inner := range earlier.Selections {
		if !slices.ContainsFunc(own.Selections, func(outer command.Selection) bool { return contains(outer, inner) }) {
			return false
		}
	}
	return includes(own.Imports, earlier.Imports)
}

func includes[T comparable](all, some []T) bool {
	return !slices.ContainsFunc(some, func(v T) bool { return !slices.Contains(all, v) })
}
