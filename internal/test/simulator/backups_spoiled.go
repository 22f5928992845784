package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	serverhistory "github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
	"github.com/syncsh/syncsh/raft"
)

// A spoiler is a lasting fault, after which the cluster may have to begin another timeline. A world has at most one kind.
type spoiler string

const (
	copiedNode   spoiler = "a copy of a node"
	shortListing spoiler = "a short listing"
	refusedReads spoiler = "refused reads"
)

// spoilerNoticeTime is how long a cluster may take to notice a spoiler.
const spoilerNoticeTime = 2 * time.Minute

// injectSpoilers spoils the destination once or more often, while the faults last.
func (b *backups) injectSpoilers() {
	w := b.w
	w.After(b.between(2*time.Second, faultTime-2*time.Second), func() {
		if !w.faults {
			return
		}
		switch w.profile.Spoiler {
		case copiedNode:
			b.startCopy()
		case shortListing:
			b.shortenListing()
		case refusedReads:
			b.archiveFiles()
		}
		b.injectSpoilers()
	})
}

// shortenListing makes the listings of the last timeline end before one of its files.
func (b *backups) shortenListing() {
	timelines := b.timelines()
	if len(timelines) == 0 {
		return
	}
	last := timelines[len(timelines)-1]
	files, _ := last.List(context.Background())
	b.listedBefore[last.Location("")] = files[b.rng.IntN(len(files))].Name
	b.w.log("the listings of %s end before %s", last.Location(""), b.listedBefore[last.Location("")])
	b.w.stats.ShortListings++
	b.isSpoiled = true
}

// archiveFiles makes the store refuse to hand out any of its present files, as a lifecycle rule may.
func (b *backups) archiveFiles() {
	for _, s := range append(b.timelines(), b.store) {
		files, _ := s.List(context.Background())
		for _, f := range files {
			b.archived[s.Location(f.Name)] = true
		}
	}
	b.w.log("the destination archives its files")
	b.isSpoiled = true
}

func (b *backups) timelines() (stores []backup.Store) {
	files, _ := b.store.List(context.Background())
	for _, f := range files {
		if backup.IsTimeline(f.Name) {
			stores = append(stores, b.store.Sub(strings.TrimSuffix(f.Name, "/")))
		}
	}
	return stores
}

// shortened is the destination as the commands list it.
type shortened struct {
	backup.Store
	b *backups
}

func (s shortened) List(ctx context.Context) ([]backup.File, error) {
	files, err := s.Store.List(ctx)
	if end, isShort := s.b.listedBefore[s.Location("")]; isShort {
		files = slices.DeleteFunc(files, func(f backup.File) bool { return f.Name >= end })
	}
	return files, err
}

func (s shortened) Sub(name string) backup.Store { return shortened{s.Store.Sub(name), s.b} }

// lacksAfterSpoiler says why the cluster's state at an index, or a later one, is not what a restore gives or
// offers, or returns "".
func (b *backups) lacksAfterSpoiler(changed uint64) string {
	l, err := backuptest.List(context.Background(), shortened{b.store, b})
	if err != nil {
		b.w.fail(simulatorItself, "%v", err)
	}
	offered := l.Archives
	if only := l.Only(); only != nil {
		offered = []*backup.Archive{only}
	}
	why := "there is no backup"
	for _, a := range offered {
		err := b.restoreNewest(a, changed)
		if err == nil {
			return ""
		}
		why = fmt.Sprintf("of the %d timelines that a restore offers, %s fails: %v", len(offered), a.Timeline, err)
	}
	return why
}

func (b *backups) restoreNewest(a *backup.Archive, changed uint64) error {
	switch newest := a.Backups[len(a.Backups)-1].File; {
	case a.Truncated != nil:
		return a.Truncated
	case a.End() < changed:
		return fmt.Errorf("it ends at index %d, before %d", a.End(), changed)
	case b.archived[b.store.Location(newest)]:
		return fmt.Errorf("%s is archived", newest)
	}
	if err := a.CheckOrigin(a.End()); err != nil {
		return err
	}
	m, err := serverhistory.OpenArchive(a).At(context.Background(), a.End())
	if err != nil {
		return err
	}
	if m.Digest() != b.w.history.entries[raft.Index(a.End())].digest {
		return fmt.Errorf("its state at index %d is not the cluster's", a.End())
	}
	b.w.stats.RestoredPoints++
	return nil
}
