package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// The last backup of a day, a week or a month is kept as a copy, whose name says which kind it is. So only a node that
// has a number for that kind ever deletes it. The copy is made as soon as the period is over, because the next
// responsible node may lack the number, and would then let the original expire.

// keepPeriods makes and deletes the copies. It returns the backups that must stay, because their periods lack a copy.
func (s *schedule) keepPeriods(ctx context.Context, v survey, verified Name) (needed []Name, failure error) {
	s.uncopyable = slices.DeleteFunc(s.uncopyable, func(n Name) bool { return fileOf(v.files, n).Name == "" })
	listed := len(v.files)
	for _, p := range periods {
		plan, err := s.copyMissing(ctx, &v, p, verified.Index)
		switch {
		case err == nil:
			for _, n := range plan.expired {
				failure = cmp.Or(failure, s.deleteExpired(ctx, n))
			}
			continue
		case persist.IsDiskFull(err): // the earlier backups of those periods must make room for the copies
			for _, n := range plan.missing {
				needed = append(needed, n.source())
			}
		default:
			needed = append(needed, plan.candidates...)
		}
		failure = cmp.Or(failure, fmt.Errorf("keep a %s backup: %w", p, err))
	}
	if len(v.files) > listed { // the inventory must have the new copies, and an idle cluster may not list again soon
		_, err := s.listBackups(ctx)
		failure = cmp.Or(failure, err)
	}
	return needed, failure
}

// copyMissing makes the copies of one kind, and adds them to the survey. It returns what remains to be done.
func (s *schedule) copyMissing(ctx context.Context, v *survey, p Period, index uint64) (periodPlan, error) {
	for {
		plan := s.retention(*v).planPeriods(p, index)
		if len(plan.missing) == 0 {
			return plan, nil
		}
		next := plan.missing[0]
		s.deleteAbandoned(ctx, *v)
		switch err := s.copyBackup(ctx, next); {
		case err == nil:
			v.files = append(slices.Clip(v.files), File{Name: next.String()})
		case isRuledOut(err) && s.isUnfit(ctx, next.source()): // the backup before it takes its place
			s.uncopyable = append(s.uncopyable, next.source())
		default:
			return plan, err
		}
	}
}

// isUnfit reports whether a backup is ruled out. It raises the alarm, unless another node may have let the backup expire.
func (s *schedule) isUnfit(ctx context.Context, n Name) bool {
	_, err := checkStored(ctx, s.Store, n.String())
	if isRuledOut(err) && !errors.Is(err, fs.ErrNotExist) {
		s.Host.BackupCorrupt(err)
	}
	return isRuledOut(err)
}

// copyBackup verifies a backup, and stores it under the name of its copy.
func (s *schedule) copyBackup(ctx context.Context, copied Name) error {
	source := copied.source().String()
	t, err := openTransfer(ctx, s.Store, source)
	if err != nil {
		return err
	}
	defer t.body.Close()
	file, isLocal := t.body.(io.ReaderAt)
	if !isLocal { // an upload reads its content more than once
		staged, err := os.CreateTemp(s.ScratchDir, persist.ScratchPattern)
		if err != nil {
			return err
		}
		defer os.Remove(staged.Name())
		defer staged.Close()
		if _, err := io.CopyN(staged, t, t.size); err != nil {
			return fmt.Errorf("download %s: %w", s.Store.Location(source), err)
		}
		file = staged
	}
	local := transfer{body: io.NopCloser(io.NewSectionReader(file, 0, t.size)), size: t.size}
	if _, err := local.digest(source, s.Store.Location(source)); err != nil {
		return err
	}
	hash := xxh3.New()
	if _, err := io.Copy(hash, io.NewSectionReader(file, 0, t.size)); err != nil {
		return err
	}
	meta := raft.SnapshotMeta{Bytes: uint64(t.size), Sum: hash.Sum128().Bytes()}
	if err := s.uploadMakingRoom(ctx, func() error { return Upload(ctx, s.Store, copied.String(), file, meta) }); err != nil {
		return err
	}
	s.Log.Info("backup kept for its period", "location", s.Store.Location(copied.String()))
	return nil
}
