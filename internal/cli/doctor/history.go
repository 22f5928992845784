package doctor

import (
	"fmt"

	"github.com/syncsh/syncsh/client"
)

// advisedSnapshots is the size limit that doctor advises for a history, in snapshots.
const advisedSnapshots = 4

// shortHistories warns of each node whose history has no room for a snapshot. A replay starts from
// one, so such a history keeps nothing to undo from.
func shortHistories(nodes []client.StatusNode) (checks []Check) {
	const megabyte = 1_000_000 // as in --history
	const gigabyte = 1000 * megabyte
	for _, n := range nodes {
		limit := uint64(n.HistoryBytes)
		if !n.Alive || limit == 0 || limit > n.SnapshotBytes {
			continue
		}
		seen := fmt.Sprintf("its limit of %dMB has no room for a snapshot of %.1fMB, so undo reaches back only two snapshots",
			limit/megabyte, float64(n.SnapshotBytes)/megabyte)
		advice := fmt.Sprintf("raise the size in --history to %dGB or more, or give only an age", advisedSnapshots*n.SnapshotBytes/gigabyte+1)
		checks = append(checks, Check{"history", n.Name, Warn, seen, advice})
	}
	return checks
}
