package replica

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// A load makes the log skip indexes; see luafsm.Machine.IndexFloor. A distance between two indexes is
// then no longer a number of calls, so the limits that count calls use this type to discount the
// skipped indexes.
type skips struct {
	last          raft.Index // the end of the latest committed skip
	sinceSnapshot uint64     // indexes skipped since the latest snapshot began
}

func (s *skips) noteCommitted(e raft.Entry) {
	if e.Skips() {
		s.last = e.Index
		s.sinceSnapshot += uint64(e.Span) - 1
	}
}

// skipToFloor advances a leader's log as far as an unfinished load or a drop requires. Only a machine
// version that supports loads requests a skip, so a member that would reject the skip entries never
// receives them.
func (r *Replica) skipToFloor() {
	if r.floor() > r.emitted && !r.consistency.diverged && r.Refusal() == "" {
		r.raft.SkipTo(r.floor())
	}
}

func (r *Replica) floor() raft.Index { return max(r.applied.Floor, r.applied.LostCounter) }

// needsMargin reports whether a command commits a load of objects that issue numbers. Such a command
// must directly follow a skip, since any call in between could take numbers that are ahead of the log.
func (r *Replica) needsMargin(cmd []byte) bool {
	return r.applied.LoadMargin > 0 && commitsLoad(cmd)
}

// skipMargin appends the skip that must precede a command for which needsMargin is true.
func (r *Replica) skipMargin() {
	r.raft.SkipTo(max(r.raft.Status().LastIndex, r.floor()) + raft.Index(r.applied.LoadMargin))
}

// marginUnknown reports whether a command commits a load that this leader may not have applied yet,
// although an earlier leader has skipped to the load's floor.
func (r *Replica) marginUnknown(cmd []byte) bool {
	replaying := r.emittedTerm != r.raft.Term() || r.applied.Index < r.skips.last
	return replaying && r.applied.Floor == 0 && commitsLoad(cmd)
}

func commitsLoad(cmd []byte) bool {
	cmd = command.WithoutBy(cmd)
	if head, _, err := command.Split(cmd); err != nil || head.Kind != command.Load {
		return false
	}
	c, err := command.Decode(cmd)
	return err == nil && c.CommitsLoad()
}

// callsUnapplied returns the number of committed calls that the applier has yet to report, not
// counting those before a skip.
func (r *Replica) callsUnapplied() uint64 {
	return uint64(r.emitted - min(r.emitted, max(r.applied.Index, r.skips.last)))
}
