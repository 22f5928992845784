package state

import (
	"math"
	"strings"
)

// An ordinary tree shares a new key with the undo log, but a leaf of a set makes its own copy. The write limit
// allows for only one copy, and an undo may add as many members as the quota holds. So a large transaction logs a
// new member by its position. That suffices for a rollback, which finds the set just as the write has left it.

// blankText stands in for such a key. Computing sizes needs only the key's length.
var blankText = strings.Repeat("\x00", inlineMax)

// hasBlankKey reports whether e.at is the position of a new member, counted from 1.
func (e *entry) hasBlankKey() bool { return e.op == opSet && e.at > 0 }

// blankKey replaces the key in e with blank text, if a leaf has its own copy of the key. e must be the
// newest entry of the undo log, and must have added that key.
func (e *entry) blankKey() {
	c := e.t.at(nil)
	if !c.isDense() || len(e.key.s) > inlineMax || c.set.count > math.MaxInt32 {
		return
	}
	e.at = int32(c.set.countBefore(e.key, true))
	e.key = stringKey(blankText[:len(e.key.s)])
}

// keyToUndo returns the key that e has set. All later entries must have been undone.
func (e *entry) keyToUndo() key {
	if e.hasBlankKey() {
		return e.t.at(nil).nth(int(e.at) - 1)
	}
	return e.key
}
