package backup

import (
	"context"
	"fmt"
	"time"
)

// standBy checks that this node could use its destination while another node takes the backups.
// A wrong destination or a missing permission would otherwise go unnoticed until the leader changes.
func (s *schedule) standBy(ctx context.Context, now time.Time) (ok bool) {
	s.pace.endRetries()
	s.unread = nil
	limited, cancel := context.WithTimeout(ctx, slowAfter)
	defer cancel()
	files, err := s.listBackups(limited)
	if err == nil && s.elsewhere && s.last.Verified {
		err = fmt.Errorf("its destination %s lacks the cluster's newest backup, %s; all hosts must share one destination, such as a network volume or a bucket",
			s.Store.Location(""), s.last.Location)
	} else if err == nil {
		err = s.probeIfDue(limited, files, now)
	}
	if err == nil {
		s.Host.BackupFailed(nil)
	} else if ctx.Err() == nil {
		s.Host.BackupFailed(fmt.Errorf("this node could not take over the backups: %w", err))
	}
	return err == nil
}

// probeIfDue probes the destination after the start, and then once in each interval unless the cluster is idle.
func (s *schedule) probeIfDue(ctx context.Context, files []File, now time.Time) error {
	interval, changed := now.Truncate(s.Every), s.Host.ChangedAt()
	if !s.probedIn.IsZero() && (interval.Equal(s.probedIn) || changed == s.probedAt) {
		s.probedAt = changed // the calls of a probed interval don't make the next one busy
		return nil
	}
	defer s.expectResponse()()
	if err := probe(ctx, s.Store, files, s.Host.Cluster(), s.Host.ID().String()); err != nil {
		return err
	}
	s.probedIn = interval
	s.probedAt = changed
	return nil
}
