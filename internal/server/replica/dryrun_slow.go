package replica

import (
	"errors"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// A deploy whose trial would keep calls waiting is tried on a fork, just before it is linted. This file decides what
// happens if that trial gets no verdict.

// A TrialHost gives a slow trial its memory, and may stop it. The methods are those of luafsm.TrialHost.
type TrialHost interface {
	// Pace also gets the last index of the state that the trial retains. It should return ErrAbandoned once
	// Replica.AbandonedDryRun has named the dry run.
	Pace(retained raft.Index, growing bool) error
	Lend(n int) error
}

// ErrAbandoned stops a trial that nobody waits for.
var ErrAbandoned = &command.Error{Code: command.CodeTimeout, Message: "the dry run was still running at its deadline, and nothing was deployed; raise the timeout"}

// errEstimate stands for a refusal that only the live state can confirm; see luafsm.Trial.Estimated.
var errEstimate = errors.New("the quota was only estimated")

// A hostedTrial implements luafsm.TrialHost. Without a host, it sets no limit.
type hostedTrial struct {
	host     TrialHost
	retained raft.Index
}

func (h hostedTrial) Pace(growing bool) error {
	if h.host == nil {
		return nil
	}
	return h.host.Pace(h.retained, growing)
}

func (h hostedTrial) Lend(n int) error {
	if h.host == nil {
		return nil
	}
	return h.host.Lend(n)
}

// trySlowly runs d.slow, and reports whether the linter should see the outcome.
func (d *DryRun) trySlowly(host TrialHost) bool {
	slow := d.slow
	d.slow = nil
	trial, err := slow.Run(hostedTrial{host, slow.Index()})
	if trial.Estimated && d.Propose {
		err = errEstimate
	}
	d.stopped = err
	if err == nil {
		return d.noteTrial(trial, slow.Index())
	}
	refusal, ok := errors.AsType[*command.Error](err)
	if !ok {
		refusal = &command.Error{Code: command.CodeOverloaded, Message: err.Error()}
	}
	d.Result = refusal.Result()
	return false
}

// triesAgain restarts the dry run in progress if its trial was stopped, but someone still needs a verdict. It reports
// whether it did.
//
// A deploy must not fail merely because its fork lacked memory, nor skip its checks. So the applier tries it, although
// calls then wait.
func (r *Replica) triesAgain(d *DryRun) bool {
	if d.stopped == nil || !r.isDryRunAwaited() {
		return false
	}
	abandoned := errors.Is(d.stopped, ErrAbandoned) // until a retry came
	if !abandoned && !d.Propose {
		return false
	}
	r.dryRuns.queue[0].onApplier = !abandoned
	r.startDryRun()
	return true
}

// isDryRunAwaited reports whether a client is waiting for the dry run in progress, or may be about to retry its deploy.
func (r *Replica) isDryRunAwaited() bool {
	q := &r.dryRuns
	running := &q.queue[0]
	if running.hasClient(r.Clock()) || slices.ContainsFunc(q.queue[1:], func(d DryRun) bool { return d.hasClient(r.Clock()) && d.repeats(running) }) {
		q.awaitedAt = r.Clock()
		return true
	}
	return running.Propose && r.Clock() < q.awaitedAt+retryGraceMs
}

// hasClient reports whether d's response would still reach someone.
func (d *DryRun) hasClient(now int64) bool {
	to, knows := d.Ticket.To.(interface{ Gone() bool })
	return !d.expired(now) && !(knows && to.Gone())
}

// AbandonedDryRun returns the Serial of the dry run in progress if nobody waits for it, and otherwise 0.
func (r *Replica) AbandonedDryRun() uint64 {
	if len(r.dryRuns.queue) == 0 || r.isDryRunAwaited() {
		return 0
	}
	return r.dryRuns.queue[0].Serial
}
