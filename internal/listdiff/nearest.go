package listdiff

import (
	"math"
	"slices"
)

// nearest finds edits in linear time however many there are, but not always the fewest. Where the lists
// differ, it advances in the one that reaches the other's item sooner.
func nearest(before, after []uint64, add func(Edit)) {
	inOld := occurrencesIn(before)
	inNew := occurrencesIn(after)
	for i, j := 0, 0; i < len(before) || j < len(after); {
		both := i < len(before) && j < len(after)
		switch {
		case both && before[i] == after[j]:
			i++
			j++
		case j == len(after), both && inOld.distance(i, after[j]) <= inNew.distance(j, before[i]):
			i++
			add(Edit{Op: Remove, Position: i})
		default:
			j++
			add(Edit{Op: Insert, Position: j})
		}
	}
}

// occurrences finds the items of a list by their hashes. Unlike a map's, its memory is known in advance.
// It stores positions from 1, and 0 for none.
type occurrences struct {
	list  []uint64
	slots []int32 // a hash table with one position for each distinct item
	next  []int32 // by position: that of the next equal item
}

func occurrencesIn(list []uint64) occurrences {
	o := occurrences{list: list, slots: make([]int32, 2*len(list)+1), next: make([]int32, len(list)+1)}
	for i, item := range slices.Backward(list) {
		slot := o.slotOf(item)
		o.next[i+1] = *slot
		*slot = int32(i + 1)
	}
	return o
}

func (o occurrences) slotOf(item uint64) *int32 {
	i := int(item % uint64(len(o.slots)))
	for o.slots[i] != 0 && o.list[o.slots[i]-1] != item {
		i = (i + 1) % len(o.slots)
	}
	return &o.slots[i]
}

// distance returns how far beyond the passed items an item next occurs, or math.MaxInt. passed must never decrease.
func (o occurrences) distance(passed int, item uint64) int {
	slot := o.slotOf(item)
	for int(*slot) <= passed {
		if o.next[*slot] == 0 {
			return math.MaxInt
		}
		*slot = o.next[*slot]
	}
	return int(*slot) - passed
}
