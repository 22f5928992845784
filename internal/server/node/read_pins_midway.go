package node

import (
	"math"

	"github.com/syncsh/syncsh/luafsm"
)

// Scattered writes beside a version copy whole indexes, which can be most of the state. So boundVersions, which runs
// between entries, may come too late. This file also bounds the versions within an entry, if memory is short:
//
//   - Between two calls, the stale reads first get a current version, so they never wait.
//   - Within a call, no version can be published. So only a large call frees any, and that of the stale reads goes
//     after the pins, the snapshot and older queries. The queries that still use it are aborted last.
//
// All of it runs on the applier goroutine.

// A call is large once it has added 1/largeCallShare of Budget.Versions to what versions retain. It takes the next
// measure after as much again, which gives short queries the time to end.
const largeCallShare = 8

// A runningCall is what boundVersionsInCall knows about the current call.
type runningCall struct {
	seen     bool   // boundVersionsInCall has run
	baseline int64  // the least retained memory since then, or since the last measure
	unheld   bool   // the stale reads have lost their version
	horizon  uint64 // pins.horizon before the call
}

// boundVersionsInCall implements luafsm.Options.BoundVersions.
func (n *Node) boundVersionsInCall(m *luafsm.Machine) {
	call := &n.pins.call
	if !call.seen {
		*call = runningCall{seen: true, baseline: m.Retained(), horizon: n.pins.horizon.Load()}
		return
	}
	m.Sweep(sweepTables) // a released version no longer counts, but takes memory until it is swept
	retained := m.Retained()
	call.baseline = min(call.baseline, retained)
	large := retained-call.baseline > n.holders.budget.Versions/largeCallShare
	if !large || n.versionsFit(m) || n.knowsOfSpareMemory() {
		return
	}
	switch held := uint64(n.stale.heldIndex()); {
	case n.freeVersions(m):
	case held > n.pins.horizon.Load():
		n.pins.horizon.Store(held)
	case !call.unheld:
		call.unheld = true
		n.stale.forgetHeld()
	default:
		n.pins.horizon.Store(math.MaxUint64) // every version is older than this call
	}
	m.Sweep(math.MaxInt)
	call.baseline = m.Retained()
}

// endCall lets queries run again. It also follows each item of work, since a dry run ends no call.
func (ps *pins) endCall() {
	if ps.call.unheld {
		ps.horizon.Store(ps.call.horizon)
	}
	ps.call = runningCall{}
}

// boundVersionsAfterCall runs after each call of an entry, since many small calls copy as much as a large one.
func (n *Node) boundVersionsAfterCall(a retainer) {
	call := n.pins.call
	if !call.seen { // fast path: little was copied since the last time
		return
	}
	if !call.unheld && n.versionsFit(a) {
		n.pins.endCall()
		return
	}
	v := a.PublishPartial()
	if v == nil { // the rest of the entry counts as the same call
		return
	}
	n.pins.endCall()
	index := v.Index()
	n.stale.replaceHeld(v)
	if !n.versionsFit(a) && !n.knowsOfSpareMemory() && !n.freeVersions(a) {
		n.pins.horizon.Store(uint64(index))
	}
	a.Sweep(sweepTables)
}

// knowsOfSpareMemory reports whether the heap is less than half full, since a call's own writes and values may take the other
// half. Freeing versions later would only leave gaps between the data that the call has not copied. It returns false if the
// heap has no known limit, as in an embedded node.
func (n *Node) knowsOfSpareMemory() bool {
	if n.cfg.Heap == nil {
		return false
	}
	_, needed, limit := n.cfg.Heap.Pressure()
	return needed < limit/2
}
