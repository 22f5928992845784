package replica

import (
	"fmt"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// A log entry raises the machine version, so that all replicas switch at the same index. A
// binary that does not support the new version must stop at that index. So every member,
// voter or not, reports its highest supported version to the leader once a second. The
// leader proposes a version only when all members have recently reported support for it.
//
// A new leader delays deploys and changes of settings until it knows whether the version can be raised.
// A new cluster delays them for as long as that takes, so that it never applies them under version 1. It
// does not wait for a member that is down: that may be an initial member that never returns, and the
// autopilot that would replace it needs version 2.

const (
	// runsTicks is how often members report their version: 1 s.
	runsTicks = 50
	// runsFreshTicks is how long a version report stays valid, so that an old report from a
	// member that is down or was downgraded can't trigger an upgrade.
	runsFreshTicks = 3 * runsTicks
	// postponedMax bounds the requests that wait until the machine version is settled.
	postponedMax = 256
)

// upgrades holds a replica's state for raising the machine version.
type upgrades struct {
	reportIn int                         // ticks until the next report
	heard    map[raft.ID]reportedVersion // reports received in this term of leadership
	leader   raft.ID                     // the leader that received the last report

	ledTicks  int // ticks since this member became leader
	retryIn   int // ticks until the leader may propose another upgrade
	postponed []postponedRequest
	backlog   Backlog // number and size of the postponed requests
	refusal   string  // why the state machine refused the last upgrade
}

// A postponedRequest is a deploy or setting that waits until the machine version is settled.
type postponedRequest struct {
	ticket Ticket
	req    wire.Request
}

type reportedVersion struct {
	version int
	age     int // in ticks
}

// tickUpgrades reports this member's version or, on the leader, considers an upgrade.
func (r *Replica) tickUpgrades() {
	u := &r.upgrades
	for id, w := range u.heard {
		w.age++
		u.heard[id] = w
	}
	u.ledTicks++
	u.retryIn--
	if r.IsLeader() {
		r.considerUpgrade()
	} else if u.reportIn--; u.reportIn <= 0 || u.leader != r.raft.Leader() {
		u.reportIn = runsTicks
		u.leader = r.raft.Leader()
		if u.leader != 0 {
			r.sendToPeer(u.leader, wire.PeerMessage{Runs: &wire.Runs{Machine: r.cfg.Runs}})
		}
	}
	r.resubmitPostponed()
}

// restartUpgrades forgets the version reports when this member gains or loses leadership.
func (r *Replica) restartUpgrades() {
	u := &r.upgrades
	u.heard = nil
	u.leader = 0
	u.ledTicks = 0
	u.retryIn = 0
	u.refusal = ""
}

// considerUpgrade proposes the highest machine version that all members support. It does a
// dry run first, because the log may already contain that upgrade, or a deployed script may
// not load under the new version. The dry run is skipped if the log has no commands yet.
func (r *Replica) considerUpgrade() {
	u := &r.upgrades
	if u.retryIn > 0 || r.applied.Version == 0 || r.applied.Version >= r.cfg.Runs || r.consistency.diverged {
		return
	}
	r.handleRoleChange() // the election may have ended since the last output
	to := r.commonVersion()
	cmd := command.AppendUpgrade(nil, to)
	switch {
	case to <= r.applied.Version:
		u.refusal = "" // a member holds the version back, and no dry run would notice a corrected script
		return
	case r.applied.Clock == 0 && r.newestTimestamp() == 0:
		r.propose(proposal{payload: cmd})
	case r.emittedTerm == r.Term():
		r.queueDryRun(DryRun{Payload: cmd})
	default:
		return
	}
	u.retryIn = runsTicks
}

// finishUpgradeDryRun handles the result of an upgrade's dry run.
func (r *Replica) finishUpgradeDryRun(cmd []byte, res command.Result) {
	to, _ := command.DecodeUpgrade(cmd)
	r.upgrades.refusal = ""
	switch {
	case res.Code == command.CodeScript:
		r.upgrades.refusal, r.upgrades.retryIn = res.Message, 10*runsTicks
	case res.Code == command.CodeOK && r.IsLeader() && r.commonVersion() >= to:
		r.propose(proposal{payload: cmd})
	}
}

// UpgradeRefusal returns the reason why the leader can't raise the machine version even
// though all members support a newer one. It returns "" if there is no such reason.
func (r *Replica) UpgradeRefusal() string { return r.upgrades.refusal }

// versionPending reports whether a new leader may be about to raise the version.
func (r *Replica) versionPending() bool {
	u := &r.upgrades
	if !r.IsLeader() || r.applied.Version == 0 || r.applied.Version >= r.cfg.Runs || u.refusal != "" {
		return false
	}
	if all := r.commonVersion(); all > 0 {
		return all > r.applied.Version
	}
	return u.ledTicks < runsFreshTicks || r.isNewCluster()
}

func (r *Replica) postponeForUpgrade(t Ticket, req wire.Request) {
	u := &r.upgrades
	if !u.backlog.Takes(len(req.Payload), postponedMax, r.budget.Queue()) {
		r.fail(t, command.CodeOverloaded, "too many deploys are waiting for the machine version upgrade")
		return
	}
	u.backlog.Add(len(req.Payload))
	u.postponed = append(u.postponed, postponedRequest{t, req})
}

// resubmitPostponed resubmits the postponed requests, which are then postponed again, proposed or rejected.
func (r *Replica) resubmitPostponed() {
	postponed := r.upgrades.postponed
	r.upgrades.postponed, r.upgrades.backlog = nil, Backlog{}
	for _, h := range postponed {
		if h.ticket.Deadline <= r.Clock() {
			r.fail(h.ticket, command.CodeOverloaded, r.postponedReason()+"; safe to retry")
		} else {
			r.submit(h.ticket, h.req, true)
		}
	}
}

// postponedReason says what the postponed requests wait for.
func (r *Replica) postponedReason() string {
	if m, waits := r.awaitedMember(); waits && r.IsLeader() {
		return fmt.Sprintf("the leader is waiting for member %s to report its version", m.Name)
	}
	if !r.versionPending() {
		return "the leader has yet to learn how large a state the voters hold"
	}
	return "the machine version is being raised"
}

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

// commonVersion returns the highest version that every member supports, or 0 if any report is
// missing or stale. Members that are joining or leaving count too.
func (r *Replica) commonVersion() int {
	if _, waits := r.awaitedMember(); waits {
		return 0
	}
	least := r.cfg.Runs
	for _, m := range r.raft.Configuration().Members {
		if report, ok := r.upgrades.heard[m.ID]; ok {
			least = min(least, report.version)
		}
	}
	return least
}

// awaitedMember returns a member whose report is missing or stale, and without which the version may not rise.
func (r *Replica) awaitedMember() (raft.Member, bool) {
	for _, m := range r.raft.Configuration().Members {
		report, ok := r.upgrades.heard[m.ID]
		isFresh := ok && report.age <= runsFreshTicks
		if m.ID != r.cfg.Self.ID && !isFresh && !r.mayUpgradeWithout(m.ID) {
			return m, true
		}
	}
	return raft.Member{}, false
}

// mayUpgradeWithout reports whether the version may rise without a member's report, because that member is
// down and the cluster is new.
func (r *Replica) mayUpgradeWithout(id raft.ID) bool {
	return r.isNewCluster() && r.upgrades.ledTicks >= runsFreshTicks && !r.isResponding(id)
}

// isNewCluster reports whether the cluster is still at the first machine version, and has no objects.
func (r *Replica) isNewCluster() bool { return r.applied.Version == 1 && r.applied.Usage.Bytes == 0 }
