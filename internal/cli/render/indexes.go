package render

import (
	"fmt"
	"io"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/wire"
)

// indexesShown is the number of indexes that a status lists, except in JSON.
const indexesShown = 20

// writeBuilds writes a line for each object that a deploy is waiting for.
func writeBuilds(w io.Writer, builds []wire.Build) {
	for _, b := range builds {
		work := "building indexes"
		if b.Converts {
			work = "converting rows"
		}
		waiting := ""
		if b.Percent == 100 {
			waiting = "; the deploy has yet to switch"
		}
		fmt.Fprintf(w, "%s of %s for a deploy: %d %%%s\n", work, b.Object, b.Percent, waiting)
	}
}

// writeIndexes lists the largest indexes. One with rows but no entries names a field that no row has.
func writeIndexes(w io.Writer, indexes []wire.IndexUsage) {
	if len(indexes) == 0 {
		return
	}
	rows := [][]string{{"INDEX", "TABLE", "ENTRIES", "ROWS", "SIZE"}}
	for _, ix := range indexes[:min(len(indexes), indexesShown)] {
		rows = append(rows, []string{ix.Name, ix.Object + "." + ix.Table, fmt.Sprint(ix.Entries), fmt.Sprint(ix.Rows), tty.Size(uint64(ix.Bytes))})
	}
	table(w, rows)
	if len(indexes) > indexesShown {
		fmt.Fprintf(w, "and smaller indexes: --json lists the %d largest\n", len(indexes))
	}
}
