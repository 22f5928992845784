// Package listdiff finds the items that a change removes from a list and inserts into it, for the previews of a dry run.
package listdiff

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

const (
	// editsMax limits the edits that are listed for one list.
	editsMax = 100
	// comparedItemsMax bounds the memory of a comparison, which is some hundred bytes for each item.
	comparedItemsMax = 250_000
)

// Values of Edit.Op.
const (
	Remove = "remove"
	Insert = "insert"
)

// An Edit is an item that a change removes from a list, or inserts into it.
type Edit struct {
	Op       string
	Position int    // from 1: in the old list for a removal, and in the new one for an insertion
	Value    []byte // msgpack
}

// Edits describes how one list becomes another. An item that changes or moves is removed and inserted.
type Edits struct {
	OldLength, NewLength int
	Removed, Inserted    int
	First                []Edit // in the order of the lists
}

// LeftOut returns the number of edits that First lacks.
func (e *Edits) LeftOut() int { return e.Removed + e.Inserted - len(e.First) }

// Of compares the two sides of a change. A dry run reports the whole list if items have shifted, which
// hides what has happened to it. ok is false unless both sides are lists of a size that can be compared.
func Of(c command.Changed) (edits Edits, ok bool) {
	before, wasList := itemsOf(c.Old)
	after, isList := itemsOf(c.New)
	if !wasList || !isList {
		return edits, false
	}
	edits = Edits{OldLength: len(before), NewLength: len(after)}
	numbers := map[string]int{}
	oldNumbers, newNumbers := numbered(before, numbers), numbered(after, numbers)
	all, ok := shortest(oldNumbers, newNumbers)
	if !ok {
		all, ok = anchored(oldNumbers, newNumbers)
	}
	for _, edit := range all {
		if edit.Op == Remove {
			edits.Removed++
			edit.Value = before[edit.Position-1]
		} else {
			edits.Inserted++
			edit.Value = after[edit.Position-1]
		}
		if len(edits.First) < editsMax {
			edits.First = append(edits.First, edit)
		}
	}
	return edits, ok
}

// anchored returns edits without their values, quickly however many there are. It aligns the lists only at
// unique items, so it may replace a long run of repeating ones that has merely shifted.
func anchored(before, after []int) (edits []Edit, ok bool) {
	unified := diff.Diff("old", asLines(before), "new", asLines(after))
	_, hunks, _ := strings.Cut(string(unified), "+++ new\n")
	var oldAt, newAt int // the positions of the next line
	for line := range strings.Lines(hunks) {
		switch line[0] {
		case '@':
			var length int
			if _, err := fmt.Sscanf(line, "@@ -%d,%d +%d", &oldAt, &length, &newAt); err != nil {
				return nil, false
			}
		case '-':
			edits = append(edits, Edit{Op: Remove, Position: oldAt})
			oldAt++
		case '+':
			edits = append(edits, Edit{Op: Insert, Position: newAt})
			newAt++
		default:
			oldAt++
			newAt++
		}
	}
	return edits, true
}

// itemsOf returns the encoded items of a list.
func itemsOf(s command.Seen) (items [][]byte, ok bool) {
	d := codec.NewDecoder(s.Value)
	length, err := d.ArrayLen()
	if err != nil || length > comparedItemsMax {
		return nil, false
	}
	items = make([][]byte, length)
	for i := range items {
		if items[i], err = d.Raw(); err != nil {
			return nil, false
		}
	}
	return items, true
}

// numbered returns a number for each item, which only equal items share.
func numbered(items [][]byte, numbers map[string]int) []int {
	list := make([]int, len(items))
	for i, item := range items {
		number, known := numbers[string(item)]
		if !known {
			number = len(numbers)
			numbers[string(item)] = number
		}
		list[i] = number
	}
	return list
}

func asLines(numbers []int) (lines []byte) {
	for _, number := range numbers {
		lines = strconv.AppendInt(lines, int64(number), 10)
		lines = append(lines, '\n')
	}
	return lines
}
