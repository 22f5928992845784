package backup

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	// gapsMax bounds the gaps that a node remembers and reports. The oldest are left out.
	gapsMax = 32
	// listSlowAfter is how long a listing of the destination may take.
	listSlowAfter = 15 * time.Second
	// listWait limits the listings of a timeline, which may have thousands of pieces if nothing could merge them.
	listWait = time.Minute
)

// view is the part of a Coordinator that says what the destination holds.
type view struct {
	safe uint64 // the highest index that is known to be restorable

	listedAt   time.Time
	unverified string // the backup that this node is storing, and may yet delete

	left          verdict  // on the last timeline that Tidy has found unfit
	begun         Timeline // the last one that this node has begun
	timelinePause pause    // began with that timeline
	refusals      refusalStreak
}

// A position is what an uploader knows about its timeline. Coordinator.mu guards the fields after rival.
type position struct {
	foundIn  epoch
	timeline timelineStore
	begin    int64 // in Unix milliseconds
	rival    rival

	backups    []Name  // the timeline's scheduled backups, oldest first
	start, end uint64  // the timeline should hold the entries in (start, end]; 0 until there is a backup
	gaps       []Range // those that it lacks, in order
	expired    uint64  // the log up to here is given up; another uploader may yet store a piece between here and start

	signedAt    int64 // the time in this node's marker, or 0 if it is to write one; see sign
	signedLast  int64 // the latest time in any node's marker
	inspections       // belong to Tidy
}

// A rival describes the timelines after a position's own, which a running copy of the cluster has begun.
// It is zero if there are none.
type rival struct {
	number      int   // of the last one
	first, last int64 // when the first and the last one began
}

// includes reports whether a backup was taken on the position's timeline.
func (p *position) includes(n Name) bool { return p.timeline.includes(n, p.begin, p.rival.first) }

// backupsIn returns the timeline's scheduled backups in a listing, oldest first.
func (p *position) backupsIn(files []File) []Name {
	return backupsOf(files, p.timeline.Timeline, p.begin, p.rival.first)
}

// newest returns the index of the newest backup, or 0.
func (p *position) newest() uint64 {
	if len(p.backups) == 0 {
		return 0
	}
	return p.backups[len(p.backups)-1].Index
}

// backupAfter returns the index of the first backup after an index, or 0.
func (p *position) backupAfter(index uint64) uint64 {
	if i := slices.IndexFunc(p.backups, func(n Name) bool { return n.Index > index }); i >= 0 {
		return p.backups[i].Index
	}
	return 0
}

// hasBase reports whether the timeline has a backup from after its rivals began. Until then, a restore takes
// the timeline for one that the cluster has given up; see Listing.Only.
func (p *position) hasBase() bool {
	return slices.ContainsFunc(p.backups, func(n Name) bool { return n.Time.UnixMilli() >= p.rival.last })
}

// isContiguous reports whether the log leads from the newest backup to the end without a gap. A backup that was still
// unverified when the position was found may be older than the log's start, and no gap records that.
func (p *position) isContiguous() bool {
	return p.hasBase() && p.start <= p.newest() && (len(p.gaps) == 0 || p.gaps[len(p.gaps)-1].Last <= p.newest())
}

// restorable returns the index of the newest state that the timeline can restore.
func (p *position) restorable() uint64 {
	switch {
	case p.isContiguous():
		return max(p.end, p.newest())
	case p.hasBase():
		return p.newest()
	}
	return 0
}

// nameBackup returns the name for a new backup, which puts it in the timeline whatever the clocks say.
func (p *position) nameBackup(now time.Time, index uint64) Name {
	n := Name{Time: now, Cluster: p.timeline.Cluster, Index: index}
	earliest := int64(0)
	if p.timeline.Number > 1 {
		earliest = p.begin
	}
	if p.rival.number != 0 {
		n.Timeline = p.timeline.Number
		earliest = max(earliest, p.rival.last+1000) // a name has whole seconds
	}
	if p.newest() == index && index != 0 { // it replaces a backup that may not be this cluster's
		earliest = max(earliest, p.backups[len(p.backups)-1].Time.Add(time.Second).UnixMilli())
	}
	if now.UnixMilli() < earliest {
		n.Time = time.UnixMilli(earliest)
	}
	return n
}

// setBackups takes a listing's backups. A new log starts at the newest, and none reaches before the oldest.
func (p *position) setBackups(backups []Name) {
	p.backups = backups
	if len(backups) == 0 {
		return
	}
	if p.end == 0 {
		p.start = p.newest()
	}
	p.keepFrom(backups[0].Index)
}

// keepFrom gives up the log up to an index.
func (p *position) keepFrom(index uint64) {
	p.expired = max(p.expired, index)
	p.start = max(p.start, index)
	p.end = max(p.end, p.start)
	p.setGaps(p.gaps)
}

// setGaps replaces the slice, because a task may be reading it.
func (p *position) setGaps(gaps []Range) {
	p.gaps = nil
	for _, gap := range gaps[max(len(gaps)-gapsMax, 0):] {
		if gap.Last > p.start {
			p.gaps = append(p.gaps, Range{max(gap.After, p.start), gap.Last})
		}
	}
}

func (p *position) addGap(gap Range) {
	p.setGaps(append(slices.Clone(p.gaps), gap))
	p.end = max(p.end, gap.Last)
}

// forgetPosition makes Upload resume. c.mu is held.
func (c *Coordinator) forgetPosition() {
	c.epochs.advance(ofPosition)
	c.becomeResuming()
	c.uploadPace = uploadPace{}
	c.failure = nil
	c.tidyFailures = 0
}

// list returns the files in the destination, and updates the position from them. It leaves out a backup that this node
// has yet to verify, so that nothing relies on it. If a later backup follows, it stays listed, or its log would be deleted.
func (c *Coordinator) list(ctx context.Context, limit time.Duration) ([]File, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var began epoch
	var unverified string
	c.locked(func() {
		began = c.epochs.current
		unverified = c.unverified
	})
	files, err := c.Store.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", c.Store.Location(""), err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	files = withoutIfNewest(files, c.unverified)
	files = withoutIfNewest(files, unverified)
	c.listedAt = c.Host.Now()
	if c.hasPosition() && !c.epochs.changedSince(began, ofPosition, ofBackups) {
		c.updatePosition(files)
	}
	return files, nil
}

// withoutIfNewest removes the named backup from a listing, unless its cluster has one with a higher index.
func withoutIfNewest(files []File, name string) []File {
	own, _ := parseName(name)
	if slices.ContainsFunc(scheduled(files, own.Cluster), func(n Name) bool { return n.Index > own.Index }) {
		return files
	}
	return slices.DeleteFunc(files, func(f File) bool { return f.Name == name })
}

// updatePosition takes a listing. It drops the position if that shows what this node can't explain. c.mu is held.
func (c *Coordinator) updatePosition(files []File) {
	at := c.at
	backups := at.backupsIn(files)
	hasLater := newestTimeline(files, at.timeline.Cluster).Number > max(at.timeline.Number, at.rival.number)
	if hasLater || (len(backups) > 0 && backups[len(backups)-1].Index > c.applied()) {
		c.forgetPosition()
	} else if !slices.Equal(backups, at.backups) {
		at.setBackups(backups)
		c.requestTidy()
		c.requestPoll()
	}
}

// noteBackups records that this node has stored or deleted a backup. change returns the timeline's backups
// after that, given a copy of those before.
func (c *Coordinator) noteBackups(change func(at *position, backups []Name) []Name) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epochs.advance(ofBackups)
	if at := c.at; at != nil {
		at.setBackups(change(at, slices.Clone(at.backups)))
		c.requestTidy()
	}
}

func listTimeline(ctx context.Context, timeline timelineStore) (contents, error) {
	ctx, cancel := context.WithTimeout(ctx, listWait)
	defer cancel()
	return timeline.contents(ctx)
}
