package listdiff

import "slices"

// shortestMax limits the edits that shortest searches for. Its time grows with their number times the
// length of the lists, and its memory with the square of their number.
const shortestMax = 500

// A trail is a series of edits, and of the equal items between them.
type trail struct {
	oldAt, newAt int    // how many items of each list it has passed
	last         Edit   // without a Value
	previous     *trail // nil if there are no edits
}

// shortest returns the fewest edits that turn one list into another, without their values. ok is false if
// there are more than shortestMax. It is the greedy algorithm of Myers, "An O(ND) Difference Algorithm
// and Its Variations".
func shortest(before, after []int) (edits []Edit, ok bool) {
	// In each round, trails[i] gets furthest among those with i removals. All have as many edits.
	trails := []*trail{{}}
	for range shortestMax + 1 {
		for _, t := range trails {
			for t.oldAt < len(before) && t.newAt < len(after) && before[t.oldAt] == after[t.newAt] {
				t.oldAt++
				t.newAt++
			}
			if t.oldAt == len(before) && t.newAt == len(after) {
				return t.edits(), true
			}
		}
		trails = extended(trails)
	}
	return nil, false
}

// extended returns the trails that have one more edit.
func extended(trails []*trail) []*trail {
	next := make([]*trail, len(trails)+1)
	for i := range next {
		if i == 0 || i < len(trails) && trails[i-1].oldAt < trails[i].oldAt {
			t := trails[i]
			next[i] = &trail{t.oldAt, t.newAt + 1, Edit{Op: Insert, Position: t.newAt + 1}, t}
		} else {
			t := trails[i-1]
			next[i] = &trail{t.oldAt + 1, t.newAt, Edit{Op: Remove, Position: t.oldAt + 1}, t}
		}
	}
	return next
}

func (t *trail) edits() (edits []Edit) {
	for ; t.previous != nil; t = t.previous {
		edits = append(edits, t.last)
	}
	slices.Reverse(edits)
	return edits
}
