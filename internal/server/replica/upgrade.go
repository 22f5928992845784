package replica

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// The version of the machine's semantics is raised by an entry of the log, so
// that all replicas change at one index. A program that doesn't run the version
// has to stop there. So every member, voter or not, tells the leader once a
// second what its program runs, and the leader proposes a version once each of
// them has said lately that it runs it.
//
// A new leader holds deploys and settings until it knows whether the version can be
// raised, so that those of a new cluster are never applied under version 1.

const (
	// runsTicks is how often members tell: each second of the drivers' 20 ms.
	runsTicks = 50
	// runsFreshTicks is for how long a word counts. A member that was restarted
	// with an older program, or is down, is not upgraded over on its old word.
	runsFreshTicks = 3 * runsTicks
	// heldMax bounds the requests that wait for the version.
	heldMax = 256
)

// upgrades is the part of a replica that raises the machine's version.
type upgrades struct {
	tellIn int                         // ticks
	heard  map[raft.ID]reportedVersion // since this member leads
	leader raft.ID                     // to which this member reports

	led     int // ticks since this member leads
	retryIn int // ticks until the leader may propose another upgrade
	held    []heldRequest
	bytes   Backlog // of held
	refusal string  // why the state machine refused the last upgrade
}

// heldRequest is a deploy or setting that waits for the version.
type heldRequest struct {
	ticket Ticket
	req    wire.Request
}

type reportedVersion struct {
	version int
	age     int // ticks
}

// tickUpgrades tells the leader what this program runs, or as the leader
// proposes what all run.
func (r *Replica) tickUpgrades() {
	u := &r.upgrades
	for id, w := range u.heard {
		w.age++
		u.heard[id] = w
	}
	u.led++
	u.retryIn--
	if r.IsLeader() {
		r.considerUpgrade()
	} else if u.tellIn--; u.tellIn <= 0 || u.leader != r.raft.Leader() {
		if u.tellIn, u.leader = runsTicks, r.raft.Leader(); u.leader != 0 {
			r.tell(u.leader, wire.PeerMessage{Runs: &wire.Runs{Machine: r.cfg.Runs}})
		}
	}
	r.releaseHeld()
}

// restartUpgrades forgets what a leader has heard, when this member gains or loses the lead.
func (r *Replica) restartUpgrades() {
	u := &r.upgrades
	u.heard, u.leader, u.led, u.retryIn, u.refusal = nil, 0, 0, 0, ""
}

// considerUpgrade has the leader propose the version that all members run. Unless the
// log has no commands yet, a dry run comes first: the log may hold that upgrade already,
// and a deployed script may not load under the new version.
func (r *Replica) considerUpgrade() {
	u := &r.upgrades
	if u.retryIn > 0 || r.applied.Version == 0 || r.applied.Version >= r.cfg.Runs || r.consistency.diverged {
		return
	}
	r.leadChanged() // the election may have ended within this turn
	to := r.allRun()
	switch cmd := command.AppendUpgrade(nil, to); {
	case to <= r.applied.Version:
		return
	case r.applied.Clock == 0 && r.stamped() == 0:
		r.propose(proposal{payload: cmd})
	case r.emittedTerm == r.Term():
		r.tryOut(DryRun{Payload: cmd})
	default:
		return
	}
	u.retryIn = runsTicks
}

// upgradeTried takes the result of an upgrade's dry run.
func (r *Replica) upgradeTried(cmd []byte, res command.Result) {
	to, _ := command.DecodeUpgrade(cmd)
	r.upgrades.refusal = ""
	switch {
	case res.Code == command.CodeScript:
		r.upgrades.refusal, r.upgrades.retryIn = res.Message, 10*runsTicks
	case res.Code == command.CodeOK && r.IsLeader() && r.allRun() >= to:
		r.propose(proposal{payload: cmd})
	}
}

// UpgradeRefusal is why the leader can't raise the machine version although all members
// run a newer one; empty otherwise.
func (r *Replica) UpgradeRefusal() string { return r.upgrades.refusal }

// versionPending reports whether a new leader may be about to raise the version.
func (r *Replica) versionPending() bool {
	u := &r.upgrades
	if !r.IsLeader() || r.applied.Version == 0 || r.applied.Version >= r.cfg.Runs || u.refusal != "" {
		return false
	}
	if all := r.allRun(); all > 0 {
		return all > r.applied.Version
	}
	return u.led < runsFreshTicks
}

// hold keeps a request until the version is settled.
func (r *Replica) hold(t Ticket, req wire.Request) {
	u := &r.upgrades
	if !u.bytes.Takes(len(req.Payload), heldMax, r.budget.Queue()) {
		r.fail(t, command.CodeOverloaded, "too many deploys wait for the machine version to be raised")
		return
	}
	u.bytes.Add(len(req.Payload))
	u.held = append(u.held, heldRequest{t, req})
}

// releaseHeld submits the held requests again: they are held anew, proposed or refused.
func (r *Replica) releaseHeld() {
	held := r.upgrades.held
	r.upgrades.held, r.upgrades.bytes = nil, Backlog{}
	for _, h := range held {
		if h.ticket.Deadline <= r.ran {
			r.fail(h.ticket, command.CodeOverloaded, "the machine version is being raised; safe to retry")
		} else {
			r.submit(h.ticket, h.req, true)
		}
	}
}

// stepRuns takes a member's word.
func (r *Replica) stepRuns(from raft.ID, w *wire.Runs) {
	if _, member := r.raft.Configuration().Member(from); !member || !r.IsLeader() {
		return
	}
	if r.upgrades.heard == nil {
		r.upgrades.heard = map[raft.ID]reportedVersion{}
	}
	r.upgrades.heard[from] = reportedVersion{version: w.Machine}
	r.considerUpgrade()
}

// allRun is the highest version that every member runs, 0 while not all have
// said so. A member that is on its way in or out counts.
func (r *Replica) allRun() int {
	least := r.cfg.Runs
	for _, m := range r.raft.Configuration().Members {
		if m.ID == r.cfg.Self.ID {
			continue
		}
		w, ok := r.upgrades.heard[m.ID]
		if !ok || w.age > runsFreshTicks {
			return 0
		}
		least = min(least, w.version)
	}
	return least
}
