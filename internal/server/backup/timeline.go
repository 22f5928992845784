package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// TimelinePrefix starts the name of a subdirectory that holds a log.
const TimelinePrefix = "log-"

// A Timeline is one branch of a cluster's log, with a subdirectory of its own. A cluster begins a new
// timeline if it can't continue its last timeline; see resume.go.
type Timeline struct {
	Cluster string
	Number  int // from 1
}

// String returns the name of the timeline's subdirectory.
func (l Timeline) String() string {
	if l.Number == 1 {
		return TimelinePrefix + l.Cluster
	}
	return fmt.Sprintf("%s%s-%d", TimelinePrefix, l.Cluster, l.Number)
}

var timelinePattern = lazyregexp.New(`^log-([0-9a-f]{32})(?:-([2-9]|[1-9]\d{1,8}))?/?$`)

// ParseTimeline accepts what Timeline.String returns, with or without a final slash.
func ParseTimeline(name string) (Timeline, bool) {
	m := timelinePattern.FindStringSubmatch(name)
	if m == nil {
		return Timeline{}, false
	}
	number, _ := strconv.Atoi(cmp.Or(m[2], "1"))
	return Timeline{m[1], number}, true
}

// IsTimeline reports whether a name denotes a timeline's subdirectory.
func IsTimeline(name string) bool {
	_, ok := ParseTimeline(name)
	return ok
}

func compareTimelines(a, b Timeline) int {
	return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Number, b.Number))
}

// timelinesIn returns a cluster's timelines in a listing, oldest first. If cluster is empty, it returns
// the timelines of all clusters.
func timelinesIn(files []File, cluster string) (timelines []Timeline) {
	for _, f := range files {
		if l, ok := ParseTimeline(f.Name); ok && (cluster == "" || l.Cluster == cluster) {
			timelines = append(timelines, l)
		}
	}
	slices.SortFunc(timelines, compareTimelines)
	return slices.Compact(timelines)
}

// newestTimeline returns the timeline that a cluster continues. That timeline may not exist yet.
func newestTimeline(files []File, cluster string) Timeline {
	if timelines := timelinesIn(files, cluster); len(timelines) > 0 {
		return timelines[len(timelines)-1]
	}
	return Timeline{cluster, 1}
}

// includes reports whether a backup was taken on the timeline. begin is when the timeline began, and until is
// when the cluster's next timeline began, or 0. Both are in Unix milliseconds, while a backup's name has whole seconds.
func (l Timeline) includes(n Name, begin, until int64) bool {
	if n.Timeline != 0 {
		return l == Timeline{n.Cluster, n.Timeline}
	}
	second := n.Time.Unix()
	return n.Cluster == l.Cluster && (l.Number == 1 || second >= begin/1000) && (until == 0 || second < until/1000)
}

// backupsOf returns a timeline's scheduled backups, oldest first. begin and until are as in Timeline.includes.
func backupsOf(files []File, l Timeline, begin, until int64) []Name {
	return slices.DeleteFunc(scheduled(files, l.Cluster), func(n Name) bool { return !l.includes(n, begin, until) })
}
