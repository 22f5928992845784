package replica

import "github.com/syncsh/syncsh/raft"

// inflightAppendsMax lets a leader keep sending during a long round trip: with raft's
// default, calls at more than a thousand per second would wait for the window at 250 ms.
const inflightAppendsMax = 4096

// RaftConfig returns the consensus settings of a real node, without ID and Seed. An
// election timeout of 0 follows the network: see SetRoundTrip.
//
// The durations of promises and leases never depend on the election timeout. A leader
// relies on its own idea of how long others promise, so all members of all releases
// must have the same.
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

// SetRoundTrip reports the round-trip time to the farthest voter, which lengthens the
// timeouts. Less than a tick changes nothing.
func (r *Replica) SetRoundTrip(ms int64) {
	r.roundTripMs = ms
	r.raft.SetRoundTrip(int(ms / r.cfg.TickMs))
}

// ElectionTimeoutMs is the election timeout in force.
func (r *Replica) ElectionTimeoutMs() int64 { return int64(r.raft.ElectionTicks()) * r.cfg.TickMs }

// Backlogged reports whether the host should stop reading the leader's entries until the
// applier has caught up. Otherwise Step soon discards them, and they are sent again.
func (r *Replica) Backlogged() bool { return !r.IsLeader() && r.unapplied > r.budget.unapplied()/2 }
