package node

import (
	"math/bits"
	"slices"
	"time"

	"github.com/syncsh/syncsh/raft"
)

// A healthy disk may still be much slower than those of the other members. Every call waits
// for the leader's disk, but not for a slow follower's. So the leader compares its save
// latency, or pace, with those that the others publish, and transfers leadership if it is
// too slow. A stalled disk needs no handling: the loop blocks, heartbeats stop, and another
// node is elected.
const (
	// paceFloor is the latency below which a leader is never replaced. Disks on shared
	// hosts are occasionally this slow.
	paceFloor = 16 * time.Millisecond
	// The leader steps down if its disk is paceFactor times slower than the slowest disk in
	// the fastest majority of the other voters. A transfer costs an election, so the wide
	// margin ensures that the next leader does not transfer again.
	paceFactor = 8
	// The leader checks its latency every paceEvery, and acts after paceLooks consecutive
	// slow results. The interval is not in ticks, because a loop that waits for its disk
	// misses most.
	paceEvery = time.Second
	paceLooks = 3
	// paceOfferEvery is the minimum interval between transfer attempts.
	paceOfferEvery = 10 * time.Second
	// paceSamples is how many saves are kept between checks. Their median is used.
	paceSamples = 64
)

// pace tracks the latency of log saves. The loop owns it.
type pace struct {
	took    [paceSamples]time.Duration // ring buffer of the latest samples
	n       int                        // samples since the last check
	typical time.Duration              // published value: 0 below 1 ms, else a power of two in ms
	slow    int                        // consecutive checks that found the disk too slow
	looked  time.Duration              // time of the last check, on the monotonic clock
	offered time.Duration              // time of the last transfer attempt, or 0
}

func (p *pace) add(d time.Duration) {
	p.took[p.n%paceSamples] = d
	p.n++
}

// look updates and returns the typical latency, which is unchanged if there were no saves.
func (p *pace) look() time.Duration {
	if p.n == 0 {
		return p.typical
	}
	took := p.took[:min(p.n, paceSamples)]
	slices.Sort(took)
	p.n = 0
	p.typical = roundPace(took[len(took)/2])
	return p.typical
}

// roundPace rounds d down to a power of two in ms, so that it rarely needs gossiping.
func roundPace(d time.Duration) time.Duration {
	ms := uint64(d / time.Millisecond)
	if ms == 0 {
		return 0
	}
	return time.Duration(uint64(1)<<(bits.Len64(ms)-1)) * time.Millisecond
}

// tooSlow reports whether a leader with save latency own should transfer leadership, given
// the latencies of all other voters.
func tooSlow(own time.Duration, others []time.Duration) bool {
	if own < paceFloor || len(others) == 0 {
		return false
	}
	others = slices.Sorted(slices.Values(others))
	// A majority without the leader needs this many of the others.
	need := (len(others)+1)/2 + 1
	if need > len(others) {
		return false // every majority includes this node, so a transfer would not help
	}
	return own >= paceFactor*max(others[need-1], time.Millisecond)
}

func (l *loop) watchPace() {
	now := monotonic()
	if now-l.pace.looked < paceEvery {
		return
	}
	l.pace.looked = now
	was := l.pace.typical
	if l.pace.look() != was {
		l.publishMeta()
	}
	var others []time.Duration
	best, bestPace := raft.ID(0), time.Duration(0)
	for _, id := range l.replica.Configuration().Voters() {
		if id == l.id {
			continue
		}
		other := l.book.member(id)
		p := other.Meta.SaveTime
		if !other.Alive || other.Meta.Full {
			p = time.Hour // not a candidate
		} else if best == 0 || p < bestPace {
			best, bestPace = id, p
		}
		others = append(others, p)
	}
	slow := best != 0 && tooSlow(l.pace.typical, others)
	l.replica.SetSlow(slow) // otherwise leader placement could transfer leadership straight back
	if !slow || !l.replica.IsLeader() {
		l.pace.slow = 0
		return
	}
	if l.pace.slow++; l.pace.slow < paceLooks || l.pace.offered != 0 && now-l.pace.offered < paceOfferEvery {
		return
	}
	if l.offerLeadTo(best, "slow disk", "save", l.pace.typical, "theirs", bestPace) {
		l.pace.offered, l.pace.slow = now, 0
	}
}
