package luatext

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/listdiff"
)

// editLinesMax is how many edits of one list the text of an explanation shows.
const editLinesMax = 10

// An explainedChange is a change in an explanation. Between two lists, it also has the edits.
type explainedChange struct {
	ChangedPlace
	Edits        []editJSON `json:"edits,omitempty"`
	EditsLeftOut int        `json:"edits_left_out,omitempty"`

	byField comparison
}

type editJSON struct {
	Op       string `json:"op"`
	Position int    `json:"position"`
	Value    any    `json:"value"`
}

// explainChange describes a change, whose decoded form is place.
func explainChange(place ChangedPlace, change command.Changed) explainedChange {
	c := explainedChange{ChangedPlace: place}
	c.byField.compare(place.Path, change.Old, change.New)
	if edits, ok := listdiff.Of(change); ok {
		for _, edit := range edits.First {
			c.Edits = append(c.Edits, editJSON{edit.Op, edit.Position, plainOrText(ValidValue(edit.Value))})
		}
		c.EditsLeftOut = edits.LeftOut()
	}
	return c
}

// compareLists compares by position if no item has shifted. Otherwise it adds short lists whole, and the edits of long ones.
func (c *comparison) compareLists(path string, before, after command.Seen) {
	edits, ok := listdiff.Of(command.Changed{Old: before, New: after})
	switch {
	case ok && edits.OldLength == edits.NewLength && differingPositions(before, after) <= edits.Removed:
		c.compareTables(path, before, after)
	case ok && (isLong(before) || isLong(after)):
		c.tally(before, after)
		c.addEdits(path, edits)
	default:
		c.addValues(path, before, after)
	}
}

// differingPositions counts the positions at which two lists of the same length differ.
func differingPositions(before, after command.Seen) (n int) {
	oldItems := codec.NewReader(before.Value)
	newItems := codec.NewReader(after.Value)
	for range min(oldItems.Len(), newItems.Len()) {
		if !bytes.Equal(oldItems.Raw(), newItems.Raw()) {
			n++
		}
	}
	return n
}

// An itemChange is an item that is removed, inserted or, if it has both values, replaced.
type itemChange struct {
	position      int // in the old list, unless the item is inserted
	before, after command.Seen
}

func (c *comparison) addEdits(path string, edits listdiff.Edits) {
	items := itemChanges(edits)
	replaced := len(edits.First) - len(items)
	c.add(fieldChange(path, tty.Count(edits.OldLength, "item"), tty.Count(edits.NewLength, "item")+": "+editCounts(edits, replaced)))
	shown := items[:min(len(items), editLinesMax)]
	c.leftOut += len(items) - len(shown) + edits.LeftOut()
	c.details(func() {
		for _, item := range shown {
			c.addItem(path, item)
		}
	})
}

func (c *comparison) addItem(list string, item itemChange) {
	key := fmt.Sprintf("[%d]", item.position)
	path := list + key
	inserted := func(text string) {
		c.add(FieldChange{Path: path, Old: "(inserted)", New: text, line: "inserted " + key + "  " + text})
	}
	switch {
	case item.after.Value == nil:
		text := Clipped(textOfSeen(item.before))
		c.add(FieldChange{Path: path, Old: text, New: "(removed)", line: "removed " + key + "  " + text})
	case item.before.Value != nil:
		c.compare(path, item.before, item.after)
	case isLongRecord(item.after):
		inserted(recordHeading(item.after))
		c.compareTables(path, item.before, item.after)
	default:
		inserted(Clipped(textOfSeen(item.after)))
	}
}

// itemChanges returns the listed edits. Where as many items are inserted as are removed at the same place, it pairs them.
func itemChanges(edits listdiff.Edits) (items []itemChange) {
	var removed, inserted []itemChange // at the current place
	endPlace := func(isWhole bool) {
		if isWhole && len(removed) == len(inserted) {
			for i := range removed {
				removed[i].after = inserted[i].after
			}
			inserted = nil
		}
		items = append(append(items, removed...), inserted...)
		removed = nil
		inserted = nil
	}
	earlier := map[string]int{} // the number of edits so far, by Op
	place := 0                  // the number of unchanged items before an edit
	for _, edit := range edits.First {
		if unchanged := edit.Position - 1 - earlier[edit.Op]; unchanged != place {
			endPlace(true)
			place = unchanged
		}
		earlier[edit.Op]++
		if edit.Op == listdiff.Remove {
			removed = append(removed, itemChange{position: edit.Position, before: command.Seen{Value: edit.Value}})
		} else {
			inserted = append(inserted, itemChange{position: edit.Position, after: command.Seen{Value: edit.Value}})
		}
	}
	endPlace(edits.LeftOut() == 0)
	return items
}

// editCounts returns a text such as "2 removed, 1 changed". If some edits are not listed, not all replaced
// items are known, so each counts as removed and inserted.
func editCounts(edits listdiff.Edits, replaced int) string {
	if edits.LeftOut() > 0 {
		replaced = 0
	}
	var counts []string
	if edits.Removed > replaced {
		counts = append(counts, fmt.Sprint(edits.Removed-replaced, " removed"))
	}
	if edits.Inserted > replaced {
		counts = append(counts, fmt.Sprint(edits.Inserted-replaced, " inserted"))
	}
	if replaced > 0 {
		counts = append(counts, fmt.Sprint(replaced, " changed"))
	}
	return strings.Join(counts, ", ")
}
