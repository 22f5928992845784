package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/persist"
)

// This file deletes the backups that the retention gives up.

func (s *schedule) retention(v survey) retention {
	return retention{keep: s.Keep, every: s.Every, files: v.files, at: &v.at, now: v.now, unfit: s.uncopyable}
}

// prune deletes the backups that the verified one makes expire, unless the newer ones may hold a
// state that has diverged.
func (s *schedule) prune(ctx context.Context, v survey, verified Name) error {
	if s.undecided {
		return nil
	}
	needed, failure := s.keepPeriods(ctx, v, verified)
	doomed := s.retention(v).expired(verified, func(Name) bool { return false })
	if len(doomed) > 0 { // only then are the headers worth their requests
		doomed = s.retention(v).expired(verified, func(n Name) bool { return s.isCorrupt(ctx, n) })
	}
	for _, n := range doomed {
		if slices.Contains(needed, n) {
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
	stored := s.retention(v).ranked(s.applied())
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
		for _, copied := range s.retention(v).planPeriods(p, s.applied()).missing {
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
