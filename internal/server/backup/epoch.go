package backup

import "slices"

// An epoch counts the changes to what a Coordinator's tasks rely on. A task notes the epoch before it releases the
// lock for a request. It discards the result if a premise of that request has changed since.
type epoch uint64

// A premise is something that may change while a request is in flight.
type premise int

const (
	ofLeader   premise = iota // the host has named another leader
	ofRole                    // the node has another role
	ofPosition                // the node has dropped its position, or found one
	ofBackups                 // the node has stored or deleted a backup
	premises                  // the number of premises
)

// epochs is the only means by which a Coordinator recognizes a stale result.
type epochs struct {
	current   epoch
	changedIn [premises]epoch
}

// advance records that a premise has changed.
func (e *epochs) advance(p premise) {
	e.current++
	e.changedIn[p] = e.current
}

// changedSince reports whether any of the premises has changed after an epoch.
func (e *epochs) changedSince(began epoch, of ...premise) bool {
	return slices.ContainsFunc(of, func(p premise) bool { return e.changedIn[p] > began })
}

// holds reports whether a position is still the coordinator's. c.mu is held.
func (c *Coordinator) holds(at *position) bool { return !c.epochs.changedSince(at.foundIn, ofPosition) }
