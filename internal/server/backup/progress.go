package backup

import "time"

// A phase is how far a node has come with the log in its destination. The role says whether the node acts on it.
//
//	resuming ──> awaiting
//	    │           │
//	    └─────> shipping <──> stuck
//
// Every phase returns to resuming when the node has a doubt about its position, or another node may have uploaded.
type phase int

const (
	// A resuming node has yet to find where the log ends.
	resuming phase = iota
	// An awaiting node has found a destination that is ahead of it. It resumes once it has caught up.
	awaiting
	// A shipping node has a position, and uploads the entries after its end.
	shipping
	// A stuck node has a position, but the next entry is neither in its buffer nor on its disk. It waits for
	// the entry to reach the disk, and then leaves a gap.
	stuck
)

// progress is a node's phase, with what that phase needs. Only the become methods change it.
type progress struct {
	phase      phase
	at         *position // while shipping or stuck, and otherwise nil
	awaited    uint64    // while awaiting: the index that the host must apply
	stuckSince time.Time // while stuck
}

func (p *progress) hasPosition() bool { return p.phase == shipping || p.phase == stuck }

func (p *progress) becomeResuming() { *p = progress{phase: resuming} }

func (p *progress) becomeAwaiting(index uint64) { *p = progress{phase: awaiting, awaited: index} }

func (p *progress) becomeShipping(at *position) { *p = progress{phase: shipping, at: at} }

// becomeStuck returns how long the node has been stuck. The node must have a position.
func (p *progress) becomeStuck(now time.Time) time.Duration {
	if p.phase != stuck {
		*p = progress{phase: stuck, at: p.at, stuckSince: now}
	}
	return now.Sub(p.stuckSince)
}

// becomeUnstuck has no effect in any other phase than stuck.
func (p *progress) becomeUnstuck() {
	if p.phase == stuck {
		p.becomeShipping(p.at)
	}
}

// A shortage is the set of writes that wait for room in a full destination. It is independent of the phase.
type shortage uint8

const (
	// forPiece begins when a piece doesn't fit, and ends once Tidy has given up the oldest log.
	forPiece shortage = 1 << iota
	// forBackup lasts while BackUp deletes the oldest log and retries. Upload and Tidy pause, or they would take the room.
	forBackup
)

func (s shortage) has(of shortage) bool { return s&of != 0 }
func (s *shortage) begin(of shortage)   { *s |= of }
func (s *shortage) end(of shortage)     { *s &^= of }
