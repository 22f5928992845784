package shell

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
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

	text string // what follows the path; it may have several lines
}

type editJSON struct {
	Op       string `json:"op"`
	Position int    `json:"position"`
	Value    any    `json:"value"`
}

var editVerbs = map[string]string{listdiff.Remove: "removed", listdiff.Insert: "inserted"}

// explainChange describes a change, whose decoded form is place. If the lists are too long to show
// whole, the text has the edits instead.
func explainChange(place ChangedPlace, change command.Changed) (explainedChange, error) {
	c := explainedChange{ChangedPlace: place, text: place.Values()}
	edits, ok := listdiff.Of(change)
	if !ok {
		return c, nil
	}
	lines := []string{editCounts(edits)}
	for i, edit := range edits.First {
		text, value, err := seen(command.Seen{Value: edit.Value})
		if err != nil {
			return c, err
		}
		c.Edits = append(c.Edits, editJSON{edit.Op, edit.Position, *value})
		if i < editLinesMax {
			lines = append(lines, fmt.Sprintf("%s [%d]  %s", editVerbs[edit.Op], edit.Position, clipped(text)))
		}
	}
	c.EditsLeftOut = edits.LeftOut()
	if more := edits.Removed + edits.Inserted - editLinesMax; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	if place.isClipped {
		c.text = strings.Join(lines, "\n"+labelled("", "  "))
	}
	return c, nil
}

// editCounts returns a line such as "60 items -> 59 items: 1 removed".
func editCounts(edits listdiff.Edits) string {
	var counts []string
	if edits.Removed > 0 {
		counts = append(counts, fmt.Sprint(edits.Removed, " removed"))
	}
	if edits.Inserted > 0 {
		counts = append(counts, fmt.Sprint(edits.Inserted, " inserted"))
	}
	if len(counts) == 0 {
		return "the same " + tty.Count(edits.OldLength, "item")
	}
	return fmt.Sprintf("%s -> %s: %s", tty.Count(edits.OldLength, "item"), tty.Count(edits.NewLength, "item"), strings.Join(counts, ", "))
}
