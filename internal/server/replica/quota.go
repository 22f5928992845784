package replica

import "github.com/syncsh/syncsh/internal/command"

const (
	// The default quota is 1/quotaShare of the smallest voter's memory.
	quotaShare = 4
	// The quota is rounded to a multiple of quotaStep, because a host's RAM differs a
	// little between boots.
	quotaStep = 1 << 20
	// quotaRetryMs is how long the leader waits before it proposes a quota again.
	quotaRetryMs = 5000
	// quotaSince is the first machine version with a quota.
	quotaSince = 2
)

// deriveQuota adjusts the default of the state_bytes setting to the voters' memory. The
// leader raises the default only once all voters have reported, since a missing voter may
// have the least memory.
func (r *Replica) deriveQuota() {
	if r.applied.Version < quotaSince || r.ran < r.reports.quotaRetryAt {
		return
	}
	least, complete := r.cfg.Memory, true
	for _, id := range r.Configuration().Voters() {
		switch o := r.reports.members[id]; {
		case id == r.cfg.Self.ID:
		case o == nil || !o.reported:
			complete = false
		case o.Memory > 0 && (least == 0 || o.Memory < least):
			least = o.Memory
		}
	}
	if least == 0 {
		return
	}
	want, u := max(least/quotaShare/quotaStep, 1)*quotaStep, r.applied.Usage
	if u.Derived == 0 || want < u.Derived || complete && (want > u.Derived || u.Oversized) {
		r.propose(proposal{payload: command.AppendSetting(nil, 0, 0, command.DerivedQuota, float64(want))})
		r.reports.quotaRetryAt = r.ran + quotaRetryMs
	}
}

// setsDerivedQuota reports whether a Setting command names the leader's hidden setting.
func setsDerivedQuota(cmd []byte) bool {
	c, _ := command.Decode(cmd) // the state machine reports a malformed command
	return c.Name == command.DerivedQuota
}
