package main

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

const (
	// One in wideEvery seeds simulates a wide-area network. Its links have high latency and
	// limited bandwidth, and deliver messages in order, like TCP connections.
	wideEvery = 8
	// routerQueue is how long control messages, such as heartbeats, are delayed on a
	// saturated link.
	routerQueue = 50 * time.Millisecond
)

// geography holds the profile's wide-area settings. A local network may only set Timeouts.
type geography struct {
	RoundTrip time.Duration // the longest round trip between two members
	Unequal   bool          // members are in three regions, two of them close to each other
	Bandwidth int           // bytes per second, per link and direction
	Timeouts  bool          // some members run with --election-timeout
}

func (g *geography) wide() bool { return g.Bandwidth > 0 }

// widen makes a profile simulate a wide-area network. It uses a real node's in-flight
// limits, because with the simulator's usual limits every few hundred bytes would cost a
// round trip.
func (p *profile) widen(r *rand.Rand) {
	p.geography = geography{
		RoundTrip: pick[time.Duration](r, 4, 4, 80, 150, 300, 500) * time.Millisecond,
		Unequal:   r.IntN(2) == 0,
		Bandwidth: pick(r, 10, 20) * 1e6 / 8,
		Timeouts:  r.IntN(2) == 0,
	}
	small := p.Raft
	p.Raft = replica.RaftConfig(0, small.LeaseMs != 0 || p.Timeouts)
	if p.Timeouts { // leases must be safe with any mix of timeouts
		p.TrapEvery = 2 * time.Second
	}
	p.Raft.CompactKeepEntries, p.Raft.CompactKeepBytes = small.CompactKeepEntries, small.CompactKeepBytes
	p.Raft.SnapshotChunkBytes = 2000
	p.Voters, p.Joiners = max(p.Voters, 3), min(p.Joiners, membersMax-max(p.Voters, 3))
	p.SaveMax = min(p.SaveMax, 3*time.Millisecond) // so that the link, not the disk, is the bottleneck
	p.Drop, p.Double = min(p.Drop, 0.005), 0
}

func (g *geography) roundTrip(a, b raft.ID) time.Duration {
	if !g.Unequal {
		return g.RoundTrip
	}
	parts := [3][3]time.Duration{{0, 1, 14}, {1, 0, 25}, {14, 25, 0}}
	return g.RoundTrip * parts[a%3][b%3] / 25
}

// patience converts a time limit for a local network to one for this network. It scales the
// limit by the ratio of their election timeouts.
func (g *geography) patience(near time.Duration) time.Duration {
	base := replica.ElectionTicks * tickInterval
	longest := base + 3*g.RoundTrip
	if g.Timeouts {
		longest = max(longest, fixedTimeoutMax)
	}
	return time.Duration(float64(near) * float64(longest) / float64(base))
}

// fixedTimeoutMax is the longest --election-timeout given to a member.
const fixedTimeoutMax = 2 * time.Second

// configureTimeout may give a starting member a fixed election timeout. It picks a long one
// or the shortest that works. The short one may expire before a lease promise does.
func (m *member) configureTimeout(c *raft.Config) {
	g := &m.w.profile.geography
	if !g.Timeouts {
		return
	}
	short := 200*time.Millisecond + 2*g.RoundTrip
	var timeout time.Duration
	switch {
	case m.id%4 == 1: // trapPatientLeader needs such a member, and a majority that is not
		timeout = fixedTimeoutMax
	case g.wide(): // the disks and delays of a local world are too slow for the short timeout
		timeout = pick(m.w.rng, 0, short, short)
	}
	fixed := replica.RaftConfig(timeout.Milliseconds(), false)
	c.ElectionTicks = fixed.ElectionTicks
	c.HeartbeatTicks = fixed.HeartbeatTicks
	c.FixedElectionTimeout = fixed.FixedElectionTimeout
}

// measure sets the member's round-trip time, like the node's watchRoundTrips.
func (m *member) measure() {
	var farthest time.Duration
	for _, id := range m.Configuration().Voters() {
		if id != m.id {
			farthest = max(farthest, m.w.profile.roundTrip(m.id, id))
		}
	}
	m.SetRoundTrip(farthest.Milliseconds())
}

// route is a one-way link in a wide-area network. As in internal/server/node, it has two
// lanes: a bulk lane for entries and snapshots, and a control lane for other messages.
type route struct {
	bulkFree, controlFree time.Duration // when each lane finishes sending its queue

	// The last entry and snapshot offset sent on the bulk lane; see sentOnce.
	index    raft.Index
	snapshot raft.Index
	offset   uint64
}

// queue puts a frame on a link and returns how long it takes to arrive.
func (n *network) queue(from, to raft.ID, msg wire.PeerMessage, bytes int) time.Duration {
	w, l := n.w, n.route(from, to)
	sending := time.Duration(math.Ceil(float64(bytes) * float64(time.Second) / float64(w.profile.Bandwidth)))
	free, earliest := &l.bulkFree, w.Now
	if !msg.IsBulk() {
		free, earliest = &l.controlFree, min(max(l.bulkFree, w.Now), w.Now+routerQueue)
	}
	if w.chance(w.profile.Slow) { // a lost packet delays everything after it
		w.stats.Slow++
		sending += w.between(200*time.Millisecond, time.Second)
	}
	*free = max(*free, earliest) + sending
	return *free - w.Now + w.profile.roundTrip(from, to)/2
}

func (n *network) route(from, to raft.ID) *route {
	key := [2]raft.ID{from, to}
	if n.routes[key] == nil {
		n.routes[key] = &route{}
	}
	return n.routes[key]
}

// sentOnce fails the simulation if a message repeats an entry or a snapshot chunk.
func (n *network) sentOnce(from *member, m *raft.Message) {
	l := n.route(from.id, m.To)
	if len(m.Entries) > 0 {
		if m.Entries[0].Index <= l.index {
			n.w.fail(eachOnce, "%v sends entry %d to %v, which it has sent the log up to %d", from, m.Entries[0].Index, m.To, l.index)
		}
		l.index = m.Entries[len(m.Entries)-1].Index
		n.w.stats.SentOnce += len(m.Entries)
	}
	if c := m.Snapshot; c != nil && c.Length > 0 {
		if c.Meta.Index == l.snapshot && c.Offset < l.offset {
			n.w.fail(eachOnce, "%v sends snapshot %d to %v from byte %d, after %d bytes of it", from, l.snapshot, m.To, c.Offset, l.offset)
		}
		l.snapshot, l.offset = c.Meta.Index, c.Offset+uint64(c.Length)
		n.w.stats.ChunksOnce++
	}
}
