package backup

import (
	"slices"
	"time"
)

// A periodPlan lists the copies of one kind that are to be made and deleted.
type periodPlan struct {
	missing    []Name // newest first
	candidates []Name // all backups of the periods in missing, any of which may have to stand in for the last
	expired    []Name
}

// planPeriods considers the cluster's backups up to an index.
func (r retention) planPeriods(p Period, index uint64) (plan periodPlan) {
	count := *r.keep.count(p)
	if count == 0 {
		return plan
	}
	isForeign := func(n Name) bool { return n.Index > index || r.isOfRival(n) }
	backups := slices.DeleteFunc(r.ranked(index), func(n Name) bool { return isForeign(n) || slices.Contains(r.unfit, n) })
	allCopies := copiesIn(r.files, r.at.timeline.Cluster, p)
	copies := slices.DeleteFunc(slices.Clone(allCopies), isForeign)

	oldest := p.oldestKept(r.withoutPostdated(p, slices.Concat(backups, copies)), count, r.now)
	for _, n := range allCopies {
		if n.Time.Before(oldest) {
			plan.expired = append(plan.expired, n)
		}
	}
	byPeriod := map[time.Time][]Name{} // by its start; the most valuable backup comes first
	for _, n := range backups {
		byPeriod[p.start(n.Time)] = append(byPeriod[p.start(n.Time)], n)
	}
	for _, start := range p.starts(backups) {
		last := byPeriod[start][0]
		isCopied := slices.ContainsFunc(copies, func(copied Name) bool { return p.start(copied.Time).Equal(start) && r.standsFor(copied, last) })
		if !isCopied && !start.Before(oldest) && start.Before(p.start(r.now)) {
			last.Period = p
			plan.missing = append(plan.missing, last)
			plan.candidates = append(plan.candidates, byPeriod[start]...)
		}
	}
	return plan
}

// isOfRival reports whether a backup is neither from the cluster's timeline nor from before that timeline began.
// A copy of the cluster has taken it, so it neither counts nor stands for a period.
func (r retention) isOfRival(n Name) bool {
	isEarlier := n.Timeline < r.at.timeline.Number && n.Time.UnixMilli() < r.at.begin
	return !r.at.includes(n) && !isEarlier
}

// standsFor reports whether a copy makes it needless to copy a backup of the same period.
func (r retention) standsFor(copied, backup Name) bool {
	if r.at.includes(backup) {
		return r.at.includes(copied) && compare(copied, backup) >= 0
	}
	return r.at.includes(copied) || !copied.Time.Before(backup.Time)
}

// withoutPostdated leaves out the timeline's backups that a later state follows in an earlier period. A clock that was
// ahead has dated them. If they counted, each jump of a clock would cost as many copies as all earlier jumps have left.
func (r retention) withoutPostdated(p Period, names []Name) (counted []Name) {
	var own []Name
	for _, n := range names {
		if r.at.includes(n) {
			own = append(own, n)
		} else {
			counted = append(counted, n)
		}
	}
	starts := p.starts(own)
	slices.SortFunc(own, compare)
	var earliest time.Time // the start of the earliest period with a later state
	for _, n := range slices.Backward(own) {
		start := p.start(n.Time)
		isPostdated := !earliest.IsZero() && start.After(earliest)
		if !isPostdated {
			counted = append(counted, n)
		}
		// The very first period may be from a clock that was behind, so it says nothing against the others.
		if !isPostdated && start.After(starts[len(starts)-1]) {
			earliest = start
		}
	}
	return counted
}

// starts returns the starts of the periods that have a backup, newest first.
func (p Period) starts(backups []Name) (starts []time.Time) {
	for _, n := range backups {
		starts = append(starts, p.start(n.Time))
	}
	slices.SortFunc(starts, func(a, b time.Time) int { return b.Compare(a) })
	return slices.Compact(starts)
}

// oldestKept returns when the last count periods with a backup began, or the zero time if there are fewer.
// A period in the future doesn't count.
func (p Period) oldestKept(backups []Name, count int, now time.Time) time.Time {
	starts := slices.DeleteFunc(p.starts(backups), now.Before)
	if len(starts) < count {
		return time.Time{}
	}
	return starts[count-1]
}

// copiesIn returns a cluster's copies of one kind.
func copiesIn(files []File, cluster string, p Period) (copies []Name) {
	for _, f := range files {
		if n, ok := parseName(f.Name); ok && n.Cluster == cluster && n.Period == p {
			copies = append(copies, n)
		}
	}
	return copies
}
