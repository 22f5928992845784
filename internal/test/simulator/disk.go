package main

import (
	"errors"
	"math"

	"github.com/syncsh/syncsh/persist"
)

// errPower is returned by a disk after a power failure. It is never handled, because the
// member is down by the end of the event.
var errPower = errors.New("power failure")

var errDisk = errors.New("input/output error")

// disk is a member's file system. It can lose power between any two operations or during a
// write; MemFS.Crash then determines which unsynced data survives.
type disk struct {
	*persist.MemFS
	left int  // mutating operations left before the power fails
	arm  bool // the power failure is scheduled; see the left field
	dead bool // the power has failed

	other persist.Fault
	ops   int // number of operations since the last SetFault
}

// powerGoesAfter schedules a power failure after n more mutating operations.
func (d *disk) powerGoesAfter(n int) { d.arm, d.left = true, n }

func (d *disk) powerBack() {
	d.arm = false
	d.left = 0
	d.dead = false
	d.MemFS.SetFault(d.fault)
}

// SetFault is like MemFS.SetFault, but leaves simulated power failures enabled.
func (d *disk) SetFault(f persist.Fault) { d.other, d.ops = f, 0 }

func (d *disk) fault(_ int, op persist.Op, path string) (keep int, err error) {
	changes := op != persist.OpOpen && op != persist.OpRead && op != persist.OpList
	if d.arm && changes && !d.dead {
		if d.left--; d.left < 0 {
			d.dead = true
			return math.MaxInt, errPower // store the whole write; MemFS.Crash decides how much survives
		}
	}
	switch {
	case d.dead:
		return 0, errPower
	case d.other == nil:
		return 0, nil
	}
	d.ops++
	return d.other(d.ops, op, path)
}
