package backup

import (
	"context"
	"fmt"
	"time"
)

// standBy checks that this node could use its destination while another node takes the backups.
// A wrong destination or a missing permission would otherwise go unnoticed until the leader changes.
func (s *Schedule) standBy(ctx context.Context, cluster string, now time.Time) (ok bool) {
	s.backoff, s.retryAt = 0, time.Time{}
	limited, cancel := context.WithTimeout(ctx, slowAfter)
	defer cancel()
	files, err := s.list(limited, cluster)
	if err == nil {
		err = s.probeIfDue(limited, files, cluster, now)
	}
	if err == nil {
		s.node.BackupFailed(nil)
	} else if ctx.Err() == nil {
		s.node.BackupFailed(fmt.Errorf("this node could not take over the backups: %w", err))
	}
	return err == nil
}

// probeIfDue probes the destination after the start, and then once in each interval unless the cluster is idle.
func (s *Schedule) probeIfDue(ctx context.Context, files []File, cluster string, now time.Time) error {
	interval, changed := now.Truncate(s.Every), s.node.ChangedAt()
	if !s.probedIn.IsZero() && (interval.Equal(s.probedIn) || changed == s.probedAt) {
		s.probedAt = changed // the calls of a probed interval don't make the next one busy
		return nil
	}
	slow := time.AfterFunc(listSlowAfter, s.reportUnresponsive)
	defer slow.Stop()
	if err := probe(ctx, s.Store, files, cluster, s.node.ID().String()); err != nil {
		return err
	}
	s.probedIn = interval
	s.probedAt = changed
	return nil
}
