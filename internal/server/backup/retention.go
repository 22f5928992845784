package backup

import (
	"slices"
	"time"
)

// A retention decides which of the backups in a listing stay, and which are copied for a period. It does no I/O.
type retention struct {
	keep  Keep
	every time.Duration
	files []File
	at    *position // says which timeline is the cluster's
	now   time.Time
	unfit []Name // the backups that can't be kept for a period
}

// ranked returns the cluster's scheduled backups, the most valuable first: those of the position's timeline by index,
// and then the others by time. It leaves out those after an index. They hold a state that the cluster has lost or
// never had, so they are neither deleted nor counted.
func (r retention) ranked(index uint64) []Name {
	var own, others []Name
	for _, n := range slices.Backward(scheduled(r.files, r.at.timeline.Cluster)) {
		switch {
		case n.Index > index:
		case r.at.includes(n):
			own = append(own, n)
		default:
			others = append(others, n)
		}
	}
	slices.SortStableFunc(others, func(a, b Name) int { return b.Time.Compare(a.Time) })
	return append(own, others...)
}

// expired returns the backups to delete once the verified one has been stored, oldest first. Those of one
// interval count as one towards Keep.Newest, so that the extra backups after a gap displace no older ones. A corrupt backup
// does not count, and is deleted too.
func (r retention) expired(verified Name, isCorrupt func(Name) bool) (doomed []Name) {
	interval := func(n Name) int64 { return n.Time.Truncate(r.every).UnixMilli() }
	kept := map[int64]bool{interval(verified): true}
	oldest := verified.Time
	for _, n := range r.ranked(verified.Index) {
		switch {
		case n.String() == verified.String():
		case !r.at.includes(n) && n.Time.After(oldest): // a running copy of the cluster may rely on it
		case (len(kept) < r.keep.Newest || kept[interval(n)]) && !isCorrupt(n):
			kept[interval(n)] = true
			oldest = n.Time
		default:
			doomed = append(doomed, n)
		}
	}
	slices.Reverse(doomed)
	return doomed
}
