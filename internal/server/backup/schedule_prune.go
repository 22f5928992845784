package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/syncsh/syncsh/persist"
)

// This file decides when backups are deleted.

// ranked returns the cluster's scheduled backups, the most valuable first: those of the position's timeline by index,
// and then the others by time. It leaves out those after an index. They hold a state that the cluster has lost or
// never had, so they are neither deleted nor counted.
func ranked(files []File, at *position, index uint64) []Name {
	var own, others []Name
	for _, n := range slices.Backward(scheduled(files, at.timeline.Cluster)) {
		switch {
		case n.Index > index:
		case at.includes(n):
			own = append(own, n)
		default:
			others = append(others, n)
		}
	}
	slices.SortStableFunc(others, func(a, b Name) int { return b.Time.Compare(a.Time) })
	return append(own, others...)
}

// expired returns the backups to delete once the verified one has been stored, oldest first. Those of one
// interval count as one towards keep, so that the extra backups after a gap displace no older ones. A corrupt backup
// does not count, and is deleted too.
func expired(files []File, at *position, verified Name, keep int, every time.Duration, isCorrupt func(Name) bool) (doomed []Name) {
	interval := func(n Name) int64 { return n.Time.Truncate(every).UnixMilli() }
	kept := map[int64]bool{interval(verified): true}
	oldest := verified.Time
	for _, n := range ranked(files, at, verified.Index) {
		switch {
		case n.String() == verified.String():
		case !at.includes(n) && n.Time.After(oldest): // a running copy of the cluster may rely on it
		case (len(kept) < keep || kept[interval(n)]) && !isCorrupt(n):
			kept[interval(n)] = true
			oldest = n.Time
		default:
			doomed = append(doomed, n)
		}
	}
	slices.Reverse(doomed)
	return doomed
}

// prune deletes the backups that the verified one makes expire, unless the newer ones may hold a
// state that has diverged.
func (s *schedule) prune(ctx context.Context, v survey, verified Name) error {
	if s.undecided {
		return nil
	}
	uncopied, failure := s.keepPeriods(ctx, v, verified)
	doomed := expired(v.files, &v.at, verified, s.Keep.Newest, s.Every, func(Name) bool { return false })
	if len(doomed) > 0 { // only then are the headers worth their requests
		doomed = expired(v.files, &v.at, verified, s.Keep.Newest, s.Every, func(n Name) bool { return s.isCorrupt(ctx, n) })
	}
	for _, n := range doomed {
		if slices.Contains(uncopied, n) {
			continue
		}
		if err := s.deleteExpired(ctx, n); err != nil {
			return err
		}
	}
	return failure
}

func (s *schedule) deleteExpired(ctx context.Context, n Name) error {
	location := s.Store.Location(n.String())
	if err := s.deleteBackup(ctx, n.String()); err != nil {
		return fmt.Errorf("delete expired backup %s: %w", location, err)
	}
	s.Log.Info("expired backup deleted", "location", location)
	return nil
}

// isCorrupt reads a backup in full only if its header is wrong: reading all would multiply the traffic by their number.
func (s *schedule) isCorrupt(ctx context.Context, n Name) bool {
	_, err := readHeader(ctx, s.Store, n.String())
	if errors.Is(err, persist.ErrDamage) {
		_, err = checkStored(ctx, s.Store, n.String())
	}
	if !errors.Is(err, persist.ErrDamage) { // a backup that can't be read may just be archived
		return false
	}
	s.Host.BackupCorrupt(err)
	return true
}

// expireEarly makes room in a full destination, and reports whether it has deleted anything. It gives up only the
// backups that the next one would displace, since another program may have filled the disk. The newest always
// stays, and must be intact.
func (s *schedule) expireEarly(ctx context.Context, v survey) (deleted bool) {
	stored := ranked(v.files, &v.at, s.applied())
	keep := max(s.Keep.Newest-1, 1)
	if len(stored) <= keep || s.doubtful || s.tainted {
		return false
	}
	own, err := s.Host.DigestAt(ctx, stored[0].Index)
	if err != nil || s.checkBackup(ctx, fileOf(v.files, stored[0]), own) != nil {
		return false
	}
	var lastOfPeriod []Name
	for _, p := range periods {
		for _, copied := range s.planPeriods(v, p, s.applied()).missing {
			lastOfPeriod = append(lastOfPeriod, copied.source())
		}
	}
	for _, n := range slices.Backward(stored[keep:]) {
		if slices.Contains(lastOfPeriod, n) {
			continue
		}
		if s.deleteBackup(ctx, n.String()) != nil {
			break
		}
		s.Log.Warn("deleted an old backup early, because the next one did not fit", "location", s.Store.Location(n.String()))
		deleted = true
	}
	return deleted
}
