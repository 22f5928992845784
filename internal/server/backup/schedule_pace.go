package backup

import (
	"strings"
	"time"

	"github.com/syncsh/syncsh/client"
)

// This file decides when a Schedule acts less or more often than it polls.

// rebaseMin is the least time between two backups that the log needs.
const rebaseMin = time.Second

// circumstances are what a step depends on, apart from the store.
type circumstances struct {
	responsible                 string
	changedAt                   uint64
	interval                    int64
	last                        string
	undecided, tainted, nowhere bool
	untidy                      bool
}

func (s *Schedule) circumstances(responsible *client.StatusNode, now time.Time) circumstances {
	return circumstances{
		responsible: responsible.ID, changedAt: s.node.ChangedAt(), interval: now.Truncate(s.Every).UnixMilli(), last: s.last.Location,
		undecided: s.undecided, tainted: s.tainted, nowhere: s.nowhere, untidy: s.shipper.TidyFailure() != nil,
	}
}

// isSettled reports whether a step can be left out. A request to an object store costs money, so an idle cluster
// checks it only once per interval. A directory is checked at every poll, and so is a store that has raised an alarm.
func (s *Schedule) isSettled(now circumstances) bool {
	return now == s.settled && s.rolledBack == nil && strings.Contains(s.Store.Location(""), "://")
}

// mayRebase reports whether the log needs a backup to continue from, and may have one now.
func (s *Schedule) mayRebase(now time.Time) bool {
	return now.Sub(s.rebasedAt) >= s.rebaseIn && (s.spoiled || s.shipper.NeedsBackup())
}

// spoilsLog returns a function that reports whether a node may have uploaded the digests of a diverged state
// after the backup at an index. Its entries are right, but a restore refuses a state that such a digest contradicts.
func spoilsLog(backup uint64) func(client.StatusNode) bool {
	return func(n client.StatusNode) bool {
		d := n.Divergence
		return d != nil && n.Backup != nil && n.Backup.Log != nil && backup < max(d.At, d.HealedBy)
	}
}

// postponeRebase makes such backups rarer while they are needed again and again, because each displaces an older one.
func (s *Schedule) postponeRebase(now time.Time) {
	if now.Sub(s.rebasedAt) > 2*s.Every {
		s.rebaseIn = 0
	}
	s.rebasedAt = now
	s.rebaseIn = min(max(2*s.rebaseIn, rebaseMin), s.Every)
}
