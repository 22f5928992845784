package render

import (
	"fmt"
	"io"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/wire"
)

// indexesShown is the number of indexes that a status lists, except in JSON.
const indexesShown = 20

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
