package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// A loggedUndo is an undo that has succeeded at an index.
type loggedUndo struct {
	command.Undo
	index uint64
}

// followUndo follows an undo that has run since the mistake. The replay leaves it out, since its values were
// computed from the real state. So this undo must take back that one's mistake too, and in the same way.
func (r *Replay) followUndo(s *step, earlier command.Undo) error {
	index, own := s.real.Index, r.mistake.name
	// Repeating an undo may change what it keeps, reruns and skips.
	repeated := slices.Equal(own.Indexes, earlier.Indexes) && includes(earlier.Selections, own.Selections)
	if !r.covers(earlier) || fixesDiffer(own.Fix, earlier.Fix) || !repeated && !includes(own.Keep, earlier.Keep) {
		// The replay goes on, because the advice depends on the undos that follow.
		r.uncovered = append(r.uncovered, loggedUndo{earlier, index})
		return r.settle(s)
	}
	if repeated {
		r.Undone = true
	} else { // a repetition of the earlier undo may have corrected its answers, so only the last one counts
		mistake := command.Undo{Indexes: earlier.Indexes, Selections: earlier.Selections}.Arguments()
		r.contradictions[mistake] = r.checkAnswers(index, earlier)
	}
	return r.settle(s)
}

// checkCovered returns an error with the arguments to add, unless this undo includes all earlier ones.
//
// It omits the arguments of an undo that was itself undone, since the operator wants those calls to stay.
// It also omits --rerun and --skip, which would apply to later calls that the operator has yet to see.
func (r *Replay) checkCovered() error {
	if len(r.uncovered) == 0 {
		return nil
	}
	var missing command.Undo
	for _, earlier := range slices.Backward(r.uncovered) {
		if slices.Contains(missing.Indexes, earlier.index) {
			continue
		}
		if fixesDiffer(cmp.Or(r.mistake.name.Fix, missing.Fix), earlier.Fix) {
			return fmt.Errorf("index %d is an undo with another --fix, and a replay can have only one; %s", earlier.index, UseLoad)
		}
		missing.Fix = cmp.Or(missing.Fix, earlier.Fix)
		missing.Indexes = union(earlier.Indexes, missing.Indexes)
		missing.Imports = union(earlier.Imports, missing.Imports)
		missing.Selections = union(earlier.Selections, missing.Selections)
		missing.Keep = union(earlier.Keep, missing.Keep)
	}
	first := r.uncovered[0].index
	if len(r.uncovered) == 1 {
		return fmt.Errorf("index %d is an earlier undo, which can't be replayed; add its arguments to this one: %s", first, missing.Arguments())
	}
	return fmt.Errorf("%d earlier undos, the first at index %d, can't be replayed; add these arguments to this one: %s", len(r.uncovered), first, missing.Arguments())
}

func fixesDiffer(a, b uint64) bool { return a != 0 && b != 0 && a != b }

// union returns the distinct values of two lists, in their order.
func union[T comparable](a, b []T) (distinct []T) {
	found := map[T]bool{}
	for _, v := range slices.Concat(a, b) {
		if !found[v] {
			found[v] = true
			distinct = append(distinct, v)
		}
	}
	return distinct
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
