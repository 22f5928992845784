package backup

import (
	"maps"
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

// A periodPlan lists the copies of one kind that are to be made and deleted.
type periodPlan struct{ missing, expired []Name }

// planPeriods considers the cluster's backups up to an index.
func (r retention) planPeriods(p Period, index uint64) (plan periodPlan) {
	count := *r.keep.count(p)
	if count == 0 {
		return plan
	}
	last := map[time.Time]Name{} // by the start of the period
	for _, n := range slices.Backward(r.ranked(index)) {
		if !slices.Contains(r.unfit, n) {
			n.Period = p
			last[p.start(n.Time)] = n
		}
	}
	copies := map[time.Time][]Name{}
	for _, f := range r.files {
		if n, ok := parseName(f.Name); ok && n.Cluster == r.at.timeline.Cluster && n.Period == p {
			copies[p.start(n.Time)] = append(copies[p.start(n.Time)], n)
		}
	}
	starts := slices.AppendSeq(slices.Collect(maps.Keys(last)), maps.Keys(copies))
	starts = slices.DeleteFunc(starts, r.now.Before) // a wrong clock must not use up the number
	slices.SortFunc(starts, func(a, b time.Time) int { return b.Compare(a) })
	for i, start := range slices.Compact(starts) {
		n, hasBackup := last[start]
		isCopied := slices.ContainsFunc(copies[start], func(copied Name) bool { return !copied.Time.Before(n.Time) })
		switch {
		case i >= count:
			plan.expired = append(plan.expired, copies[start]...)
		case hasBackup && !isCopied && start.Before(p.start(r.now)):
			plan.missing = append(plan.missing, n)
		}
	}
	return plan
}
