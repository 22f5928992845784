package replica

import (
	"fmt"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// readKind says what a read index has to rest on.
type readKind uint8

const (
	strict  readKind = iota // a round of heartbeats
	byLease                 // the leader's lease will do
)

// behindMs, plus two round trips, is how long a follower lets a read wait for entries that it lacks. Then the
// client is sent elsewhere: a full disk or a cut link may keep them away for long.
const behindMs = 250

// readyRead is a batch of queries whose read index is known.
type readyRead struct {
	index   raft.Index
	queries []Query
	since   uint64 // ms of the monotonic clock
}

// readRound is a question to the core and those who wait for its answer.
type readRound struct {
	queries []Query
	asked   uint64 // ms of the monotonic clock
	kind    readKind
}

// knownIndex is what a round told: all that was acknowledged before asked, by
// this member's monotonic clock, is at or below index.
type knownIndex struct {
	index raft.Index
	asked uint64 // 0: none has yet
}

// submitRead takes a query. A stale one goes into the stream of work at once, a
// bounded one behind an index that was learned within the bound; all others join
// the next round (§6.4), which serves all that waited before it began.
func (r *Replica) submitRead(q Query, mode wire.Mode) {
	within, bounded := mode.Within()
	switch {
	case mode == wire.Stale:
		r.emitReads([]Query{q})
	case !r.reads.Takes(len(q.Payload), ReadsMax, r.budget.Queue()):
		r.fail(q.Ticket, command.CodeOverloaded, "too many queries wait for the leader")
	case bounded && r.known.asked != 0 && r.mono-r.known.asked < within && r.known.index <= r.emitted:
		r.emitReads([]Query{q})
	case bounded, mode == wire.Linearizable, mode == wire.Lease:
		kind := strict
		if mode == wire.Lease {
			kind = byLease
		}
		r.reads.Add(len(q.Payload))
		r.readQueues[kind] = append(r.readQueues[kind], q)
		r.readsDue = true
	default:
		r.fail(q.Ticket, command.CodeBadArgument, "unknown read mode")
	}
}

// readsEnd counts queries that wait for a read index no more.
func (r *Replica) readsEnd(queries []Query) {
	for i := range queries {
		r.reads.remove(len(queries[i].Payload))
	}
}

// failReads answers such queries with an error.
func (r *Replica) failReads(queries []Query, code command.Code, message string) {
	r.readsEnd(queries)
	for i := range queries {
		r.fail(queries[i].Ticket, code, message)
	}
}

// beginReads asks the core for a read index for all queries that wait.
func (r *Replica) beginReads() {
	if !r.readsDue {
		return
	}
	r.readsDue = false
	for kind, queries := range r.readQueues {
		r.readQueues[kind] = nil
		ask := r.raft.Read
		if readKind(kind) == byLease {
			ask = r.raft.ReadByLease
		}
		switch {
		case len(queries) == 0:
		case r.Leader() == 0:
			r.failReads(queries, command.CodeNoLeader, "no leader is known; an election may be in progress")
		default:
			r.readRounds[ask()] = readRound{queries, r.mono, readKind(kind)}
		}
	}
}

// readsAnswered takes what the core says of reads. A read that it lost is asked again
// under a new id, until its deadline (scenario 71), and from the next tick on: it may be
// lost again at once, and the host goes on while there is output. What a lease told is
// not kept for bounded reads: they ask nothing of other clocks.
func (r *Replica) readsAnswered(ready []raft.ReadState, lost []raft.ReadID) {
	for _, s := range ready {
		round, ok := r.readRounds[s.ID]
		if !ok {
			continue
		}
		delete(r.readRounds, s.ID)
		r.readable = append(r.readable, readyRead{s.Index, round.queries, r.mono})
		if round.kind == strict && round.asked >= r.known.asked {
			r.known = knownIndex{max(s.Index, r.known.index), round.asked}
		}
	}
	for _, id := range lost {
		round := r.readRounds[id]
		delete(r.readRounds, id)
		r.readQueues[round.kind] = append(r.readQueues[round.kind], round.queries...)
	}
}

// releaseReads puts queries into the stream of work behind the entries that they
// must see (scenario 31).
func (r *Replica) releaseReads() {
	r.readable = slices.DeleteFunc(r.readable, func(s readyRead) bool {
		if s.index <= r.emitted {
			r.readsEnd(s.queries)
			r.emitReads(s.queries)
			return true
		}
		return false
	})
}

// emitReads adds to the last work if that is a read too: they see one version.
func (r *Replica) emitReads(queries []Query) {
	if r.consistency.diverged {
		for _, q := range queries {
			r.fail(q.Ticket, command.CodeDiverged, r.outOfService())
		}
		return
	}
	if n := len(r.out.Work); n > 0 && r.out.Work[n-1].Kind == WorkRead {
		r.out.Work[n-1].Queries = append(r.out.Work[n-1].Queries, queries...)
		return
	}
	r.out.Work = append(r.out.Work, Work{Kind: WorkRead, Queries: queries})
}

func (r *Replica) expireReads() {
	expire := func(queries *[]Query) {
		*queries = slices.DeleteFunc(*queries, func(q Query) bool {
			late := q.Ticket.Deadline <= r.ran
			if late {
				r.failReads([]Query{q}, command.CodeTimeout, "no leader confirmed the read in time")
			}
			return late
		})
	}
	for kind := range r.readQueues {
		expire(&r.readQueues[kind])
	}
	for _, id := range slices.Sorted(maps.Keys(r.readRounds)) {
		round := r.readRounds[id]
		if expire(&round.queries); len(round.queries) == 0 {
			delete(r.readRounds, id)
		} else {
			r.readRounds[id] = round
		}
	}
	r.readable = slices.DeleteFunc(r.readable, func(b readyRead) bool {
		if !r.IsLeader() && r.mono-b.since > uint64(behindMs+2*r.roundTripMs) {
			r.failReads(b.queries, command.CodeNoLeader, fmt.Sprintf("%s is behind: it has the log up to %d, not %d", r.cfg.Self.Name, r.emitted, b.index))
			return true
		}
		return false
	})
	for i := range r.readable {
		expire(&r.readable[i].queries)
	}
}
