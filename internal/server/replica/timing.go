package replica

import "github.com/syncsh/syncsh/raft"

// inflightAppendsMax lets a leader keep sending during a long round trip. With a 250 ms
// round trip, raft's default window would allow only about a thousand calls per second.
const inflightAppendsMax = 4096

// RaftConfig returns the consensus settings of a real node, without ID and Seed. If
// electionMs is 0, the election timeout adapts to the network; see SetRoundTrip.
//
// PromiseMs and LeaseMs never depend on the election timeout. A leader assumes that all
// members use the same PromiseMs, so that value must never differ between members or
// releases.
func RaftConfig(electionMs int64, leases bool) raft.Config {
	c := raft.Config{ElectionTicks: ElectionTicks, HeartbeatTicks: HeartbeatTicks, InflightMessagesMax: inflightAppendsMax}
	if electionMs != 0 {
		c.ElectionTicks, c.FixedElectionTimeout = int((electionMs+TickMs-1)/TickMs), true
		c.HeartbeatTicks = min(max(c.ElectionTicks*HeartbeatTicks/ElectionTicks, 1), HeartbeatTicks)
	}
	if leases {
		c.PromiseMs, c.LeaseMs = PromiseMs, LeaseMs
	}
	return c
}

// SetRoundTrip sets the round-trip time to the most distant voter, which lengthens the
// timeouts. A value below one tick has no effect.
func (r *Replica) SetRoundTrip(ms int64) {
	r.roundTripMs = ms
	r.raft.SetRoundTrip(int(ms / r.cfg.TickMs))
}

func (r *Replica) ElectionTimeoutMs() int64 { return int64(r.raft.ElectionTicks()) * r.cfg.TickMs }

// Backlogged reports whether the host should stop reading the leader's entries until the
// applier has caught up. If the host keeps reading, Step soon discards entries, and the
// leader has to resend them.
func (r *Replica) Backlogged() bool { return !r.IsLeader() && r.unapplied > r.budget.unapplied()/2 }
