package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A second uploader may begin its log at a scheduled backup as soon as that is listed. So a backup that can't be read back
// stays, until it proves to be corrupt or archived. The retries read it again instead of uploading others, which would
// fill the destination.

// An unreadBackup has been sent to the store, but not verified.
type unreadBackup struct {
	name   Name // as a listing has it
	meta   raft.SnapshotMeta
	sentAt time.Time
}

// upload stores and verifies a scheduled backup. If the outcome stays open, it sets s.unread.
func (s *schedule) upload(ctx context.Context, name Name, snapshot *persist.RawSnapshot, now time.Time) error {
	s.unread = nil
	putErr, err := putAndReadBack(ctx, s.Store, name.String(), snapshot, snapshot.Meta)
	if err == nil {
		return nil
	}
	name.Time = name.Time.UTC().Truncate(time.Second)
	s.unread = &unreadBackup{name, snapshot.Meta, now}
	err = s.judgeUnread(ctx, err)
	if putErr != nil {
		return fmt.Errorf("write %s: %w", s.Store.Location(name.String()), putErr)
	}
	return err
}

// readAgain retries the verification of s.unread, and makes it the last backup if that succeeds. It fails while there is
// no point in uploading another. If it gives the backup up, it repeats the survey.
func (s *schedule) readAgain(ctx context.Context, v *survey) error {
	b := s.unread
	if b == nil || !slices.Contains(v.at.backups, b.name) || !s.isThisInterval(b.sentAt, v.now) {
		s.unread = nil
		return nil
	}
	if err := readBack(ctx, s.Store, b.name.String(), b.meta); err != nil {
		err = s.judgeUnread(ctx, err)
		if s.unread != nil {
			return err
		}
		s.Log.Warn("giving up a backup that could not be read back", "err", err)
		*v, err = s.survey(ctx, v.now)
		return err
	}
	s.unread = nil
	if last, known := s.lastName(); !known || compare(b.name, last) >= 0 {
		s.noteVerified(b.name, b.meta)
		s.intact = fileOf(v.files, b.name)
	}
	return nil
}

// judgeUnread takes the error from reading s.unread back, and returns it in full. If another read would not help, it gives
// the backup up. It deletes one that no restore could use.
func (s *schedule) judgeUnread(ctx context.Context, readErr error) error {
	name := s.unread.name.String()
	verdict := readErr
	if errors.Is(readErr, errOtherCopy) { // a proxy may have responded in the store's place
		_, verdict = checkStored(ctx, s.Store, name)
	}
	switch {
	case verdict == nil, errors.Is(verdict, fs.ErrNotExist): // an intact backup under that name is another node's
		s.unread = nil
	case isRuledOut(verdict):
		s.unread = nil
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), CleanupTimeout)
		defer cancel()
		if err := s.deleteBackup(ctx, name); err != nil {
			readErr = fmt.Errorf("%w; the file could not be deleted, so a restore may choose it: %w", readErr, err)
		}
	}
	return fmt.Errorf("verify %s: %w", s.Store.Location(name), readErr)
}
