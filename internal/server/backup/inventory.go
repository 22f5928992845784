package backup

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// inventoryMax bounds the copies that a node remembers, so that their note stays below 500 kB. The oldest are left out.
const inventoryMax = 4096

// An inventory has the daily, weekly and monthly copies that a node has seen in its destination. It lies in the node's data
// directory, because whatever deletes the copies may delete any other file beside them. It does no I/O.
type inventory struct {
	Destination string           `json:"destination"`
	Sizes       map[string]int64 `json:"sizes"`    // by file name; it includes the copies that are lost
	Accepted    int              `json:"accepted"` // the highest number in the name of an acceptance
}

// An acceptance is a file with which an operator accepts the losses so far. Every node takes each number only once.
func acceptancePrefix(cluster string) string { return ".loss-accepted-" + cluster + "-" }

func (v inventory) nextAcceptance(cluster string) string {
	return fmt.Sprint(acceptancePrefix(cluster), v.Accepted+1)
}

// after returns the inventory after a listing, and the copies that have disappeared or changed their size, oldest first.
// It forgets those that keep has let expire.
func (v inventory) after(files []File, cluster string, keep Keep, now time.Time) (next inventory, lost []string) {
	next = inventory{Destination: v.Destination, Sizes: map[string]int64{}, Accepted: v.Accepted}
	listed := map[string]int64{}
	for _, f := range files {
		listed[f.Name] = f.Size
		if digits, isAcceptance := strings.CutPrefix(f.Name, acceptancePrefix(cluster)); isAcceptance {
			number, _ := strconv.ParseInt(digits, 10, 31) // 0 accepts nothing
			next.Accepted = max(next.Accepted, int(number))
		}
	}
	seen := maps.Clone(listed)
	if next.Accepted == v.Accepted {
		maps.Copy(seen, v.Sizes)
	}
	for _, n := range keptCopies(seen, cluster, keep, now) {
		name := n.String()
		next.Sizes[name] = seen[name]
		size, isListed := listed[name]
		_, canBeRemade := listed[n.source().String()] // another node may have failed to verify the copy
		if (isListed && size != seen[name]) || (!isListed && !canBeRemade) {
			lost = append(lost, name)
		}
	}
	return next, lost
}

// keptCopies returns the copies among some file names that no node with the given numbers has let expire, oldest first.
func keptCopies(names map[string]int64, cluster string, keep Keep, now time.Time) (kept []Name) {
	byKind := map[Period][]Name{}
	for name := range names {
		if n, generated := parseName(name); generated && n.Cluster == cluster && !n.Manual {
			byKind[n.Period] = append(byKind[n.Period], n)
		}
	}
	for _, p := range periods {
		count := *keep.count(p)
		if count == 0 {
			continue
		}
		// Every period counts here, whatever its timeline, so a node's retention keeps at least these. So does
		// one in the future, which the responsible node's clock may have reached.
		starts := p.starts(slices.Concat(byKind[""], byKind[p]))
		for len(starts) > 1 && starts[1].After(now) {
			starts = starts[1:]
		}
		for _, n := range byKind[p] {
			if len(starts) < count || !n.Time.Before(starts[count-1]) {
				kept = append(kept, n)
			}
		}
	}
	slices.SortFunc(kept, func(a, b Name) int { return strings.Compare(a.String(), b.String()) })
	return kept[max(len(kept)-inventoryMax, 0):]
}
