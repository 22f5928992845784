package backup

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
)

// A Listing is what a destination holds.
type Listing struct {
	Choice   Choice     // among the backups alone
	Archives []*Archive // the timelines that have a backup, the one with the latest call or backup first
	Baseless []*Archive // the timelines without one, which can't be restored
}

// HasLog reports whether a destination's files include a log's subdirectory.
func HasLog(files []File) bool { return len(timelinesIn(files, "")) > 0 }

// HasPeriods reports whether any backup is kept for a day, a week or a month.
func HasPeriods(backups []Backup) bool {
	return slices.ContainsFunc(backups, func(b Backup) bool { return b.Period != "" })
}

// ListLogs lists the logs among a destination's files. The archives use ctx for all their requests.
func ListLogs(ctx context.Context, root Store, files []File) (*Listing, error) {
	l := &Listing{Choice: Choose(ctx, root, files)}
	stored := timelinesIn(files, "")
	timelines := slices.Clone(stored)
	for _, b := range l.Choice.Latest { // an earlier release, or a node without history, uploads no log
		timelines = append(timelines, Timeline{b.Cluster, 1})
	}
	slices.SortFunc(timelines, compareTimelines)
	until := map[string]int64{} // when each cluster's next timeline began
	for _, timeline := range slices.Backward(slices.Compact(timelines)) {
		a := &Archive{Timeline: timeline, ctx: ctx, root: root, store: openTimeline(root, timeline), hasDirectory: slices.Contains(stored, timeline)}
		if err := a.Refresh(); err != nil {
			return nil, err
		}
		a.takeBackups(l.Choice.Backups, until[timeline.Cluster])
		until[timeline.Cluster] = cmp.Or(a.begin, until[timeline.Cluster])
		if len(a.Backups) > 0 {
			l.Archives = append(l.Archives, a)
		} else {
			l.Baseless = append(l.Baseless, a)
		}
	}
	slices.SortStableFunc(l.Archives, func(a, b *Archive) int { return b.Newest().Compare(a.Newest()) })
	return l, nil
}

// takeBackups sets a.Backups to those that belong to the timeline.
func (a *Archive) takeBackups(backups []Backup, until int64) {
	logEnd := a.end
	for _, b := range backups {
		// A file that the user named may have come from `syncsh at`, and end within an entry. No log can follow it.
		if _, generated := parseName(b.File); !generated && b.Index <= logEnd {
			continue
		}
		if a.Timeline.includes(b.Name, a.begin, until) {
			a.Backups = append(a.Backups, b)
			a.end = max(a.end, b.Index)
		}
	}
	slices.SortFunc(a.Backups, func(a, b Backup) int { return compare(a.Name, b.Name) })
}

// Select returns a timeline's archive, or nil if it has no backup. If the timeline has no Number, Select returns
// the cluster's last one.
func (l *Listing) Select(timeline Timeline) (selected *Archive) {
	for _, a := range l.Archives {
		matches := a.Timeline == timeline || (timeline.Number == 0 && a.Timeline.Cluster == timeline.Cluster)
		if matches && (selected == nil || a.Timeline.Number > selected.Timeline.Number) {
			selected = a
		}
	}
	return selected
}

// Only returns the archive that the destination as a whole stands for. It returns nil if there is none,
// or if the user must choose. Nothing shows which of several clusters is the right one: the newest may be
// a drill, or have started empty. A cluster's last timeline is chosen if it has passed the others, and they
// have been silent since it began.
func (l *Listing) Only() *Archive {
	if len(l.Archives) == 0 {
		return nil
	}
	last := l.Select(Timeline{Cluster: l.Archives[0].Timeline.Cluster})
	for _, a := range l.Archives {
		passed := a.Timeline.Cluster == last.Timeline.Cluster && a.end < last.end && a.Newest().UnixMilli() < last.begin
		if a != last && !passed {
			return nil
		}
	}
	return last
}

// HasGeneratedName reports whether a path or URL ends in a name that Name.String returns.
func HasGeneratedName(location string) bool {
	_, generated := parseName(filepath.Base(location))
	return generated
}

// Clusters returns the number of clusters that have a backup.
func (l *Listing) Clusters() int { return len(l.Choice.Latest) }
