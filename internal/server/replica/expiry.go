package replica

import (
	"bytes"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// A deleted value stays in the log, in both snapshots and in the results that sessions keep, until
// later entries displace them. If the history has a maximum age, the value must disappear even if no
// calls arrive. So the log clock is divided into periods of Config.PeriodMs, and each period begins
// with:
//
//   - an entry, which the leader logs itself if no call arrives, and further entries until no expired
//     session is left;
//   - a new log segment, unless one has just filled up;
//   - a snapshot, which retires the older snapshot into the history, and prunes the history.
//
// The segment that holds a value ends within two periods. At most three periods later, the history
// keeps a snapshot. Whatever precedes that snapshot is pruned one age later, or at most one period
// after that. In all, a deleted value lasts for at most the age plus six periods.

const (
	// periodsPerAge is chosen so that those six periods are half of the age.
	periodsPerAge = 12
	// periodMinMs keeps a tiny age from causing a snapshot at every tick.
	periodMinMs = 250
	// periodsKept is how many whole periods of entries are kept for absent followers. Older entries would
	// bring a deleted value back to the disk of a new member.
	periodsKept = 3
	// periodsPerTransfer is the number of periods between a leader's snapshots while it is sending a
	// snapshot. The wait is limited, because a follower that can't install the snapshot must not keep
	// deleted values alive.
	periodsPerTransfer = periodsPerAge / 2
	// requestsPerPeriod limits how often a follower requests an entry.
	requestsPerPeriod = 4
)

// PeriodMs returns the Config.PeriodMs for a history of the given age, or 0 if the history has no age limit.
func PeriodMs(ageMs int64) int64 {
	if ageMs <= 0 {
		return 0
	}
	return max(ageMs/periodsPerAge, periodMinMs)
}

type expiry struct {
	starts  [periodsKept + 1]raft.Index // the end of the log when each of the latest periods began, oldest first
	rollDue bool                        // the next Write must begin a new segment

	requestAt int64 // when this follower will request an entry, on Replica.Clock; 0 if it needs none

	requested      bool       // a follower has requested an entry from this leader
	requestedAfter raft.Index // the applied index when that request arrived
}

// tickCommand is the payload of an entry that is only logged to let time pass.
var tickCommand = command.AppendTick(nil)

// periodEnded reports whether a time on the log clock lies in a later period than the last applied entry.
func (r *Replica) periodEnded(clock int64) bool {
	period, last := r.cfg.PeriodMs, r.applied.Clock
	return period > 0 && last > 0 && clock/period > last/period
}

// advancePeriod begins a period if the applier has reached one. It must be called before r.applied
// is updated.
func (r *Replica) advancePeriod(applied *Applied) {
	if !r.periodEnded(applied.Clock) {
		return
	}
	e := &r.expiry
	copy(e.starts[:], e.starts[1:])
	e.starts[periodsKept] = r.raft.Status().LastIndex
	e.rollDue = true
	r.raft.Release(e.starts[0])
}

// takeRoll reports whether the next Write must begin a new segment.
func (r *Replica) takeRoll() bool {
	due := r.expiry.rollDue
	r.expiry.rollDue = false
	return due
}

// periodSnapshotDue reports whether a segment that was closed at the end of a period is not yet covered by a
// snapshot, and one should be taken now.
//
// A transfer starts over once two newer snapshots have displaced its file, so a transfer that outlasts
// two periods would never end. A leader therefore takes fewer snapshots while it is sending a snapshot.
func (r *Replica) periodSnapshotDue() bool {
	for _, start := range r.expiry.starts {
		if r.snapshot.Index < start && start <= r.emitted {
			return r.tickedMs-r.snapshotAt >= periodsPerTransfer*r.cfg.PeriodMs || !r.sendingSnapshot()
		}
	}
	return false
}

// needsEntry reports whether this member needs a new log entry in order to expire data, at the given
// time on the log clock.
func (r *Replica) needsEntry(clock int64) bool {
	return r.periodEnded(clock) || (r.cfg.PeriodMs > 0 && r.applied.SessionsExpired)
}

// expiryTickDue reports whether the leader must log an entry, for itself or for a follower.
func (r *Replica) expiryTickDue() bool {
	e := &r.expiry
	if r.applied.Index != e.requestedAfter && !r.applied.SessionsExpired {
		e.requested = false
	}
	return e.requested || r.needsEntry(r.logClock())
}

// requestEntry makes a follower request the entry that it needs, if the leader doesn't log one by
// itself. That can happen because the leader's history has a greater age limit, or none.
func (r *Replica) requestEntry() {
	e := &r.expiry
	clock := max(r.logClock(), r.wall) // after a restart, a follower's log clock lacks the downtime
	if !r.needsEntry(clock) || r.IsLeader() || r.Leader() == 0 || r.Behind() {
		e.requestAt = 0
		return
	}
	if r.Clock() < e.requestAt {
		return
	}
	if e.requestAt != 0 {
		r.sendToPeer(r.Leader(), wire.PeerMessage{Forward: &wire.Request{Op: wire.OpPropose, Payload: tickCommand}})
	}
	e.requestAt = r.Clock() + r.cfg.PeriodMs/requestsPerPeriod
}

// isEntryRequest reports whether a forwarded request comes from requestEntry. Such a request has no id,
// unlike a client's request. Clients may not propose a tick.
func isEntryRequest(req *wire.Request) bool {
	return req.ID == 0 && req.Op == wire.OpPropose && bytes.Equal(req.Payload, tickCommand)
}

// stepEntryRequest handles a follower's request for an entry, which gets no response.
func (r *Replica) stepEntryRequest() {
	r.expiry.requested = r.IsLeader()
	r.expiry.requestedAfter = r.applied.Index
}

// IsHousekeeping reports whether e, the next entry, is a batch that will only advance the clock and
// remove expired sessions: it holds nothing but ticks, and no timer or migration step is due to run in
// them.
func (a *Applier) IsHousekeeping(e raft.Entry) bool {
	d := codec.NewDecoder(e.Data)
	head, err := command.DecodeBatchHead(&d)
	if err != nil || e.Kind != raft.EntryBatch {
		return false
	}
	for range head.Count {
		if cmd, err := d.Bytes(); err != nil || !bytes.Equal(cmd, tickCommand) {
			return false
		}
	}
	if migrating, _ := a.machine.Migrations(); migrating > 0 {
		return false
	}
	next, ok := a.machine.NextTimer()
	return !ok || next > max(head.Clock, a.machine.Clock())
}
