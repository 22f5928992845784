package replica

// A snapshot takes time in proportion to the state's size, and saves a restart from
// replaying the entries since the previous one. With Config.SnapshotByCost the replica
// measures both costs and balances them.
const (
	// workPerDump is the ratio of apply time to snapshot time. It keeps snapshots below a
	// tenth of the node's CPU time.
	workPerDump = 10
	// replayNsMax triggers a snapshot earlier, however few the entries, to bound restart
	// time.
	replayNsMax = 6000 * nsPerMs
	// workPerDumpMin in turn overrides replayNsMax. A state that is so slow to snapshot
	// takes longer to load than the log takes to replay.
	workPerDumpMin = 4
)

// cadence holds the measured costs, in nanoseconds.
type cadence struct {
	replayNs  int64 // applying the entries since the newest snapshot
	coveredNs int64 // the part of replayNs that the snapshot in progress covers
	dumpNs    int64 // writing the last snapshot; 0 before the first
}

// due reports whether a snapshot is worth its cost. The argument says whether
// Config.SnapshotEntries entries have been applied.
func (c *cadence) due(enough bool) bool {
	return enough && c.replayNs >= workPerDump*c.dumpNs || c.replayNs >= max(replayNsMax, workPerDumpMin*c.dumpNs)
}

// DumpTook records how long writing a snapshot took. Call it before Dumped.
func (r *Replica) DumpTook(ns int64) { r.cadence.dumpNs = ns }

// entriesDue reports whether a snapshot is due, given the number of entries since the last.
func (r *Replica) entriesDue(fresh uint64) bool {
	enough := r.cfg.SnapshotEntries > 0 && fresh >= r.cfg.SnapshotEntries
	if !r.cfg.SnapshotByCost {
		return enough
	}
	return r.cadence.due(enough)
}
