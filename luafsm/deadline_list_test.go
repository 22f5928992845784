package luafsm

import "testing"

// The failure of an index says how many rows wait for their retry, if there are several.
func TestFailureCountsItsRows(t *testing.T) {
	r := newBell(t)
	r.mustExec(`bell.rows = {a = {due = 990, broken = true}, b = {due = 991}, c = {due = 992, broken = true}, d = {due = 2000}}`)
	r.expectRung(500, "b")
	r.expect("two rows", r.timerList().Timers[0].Error, "cracked; this is the latest failure, and 2 rows wait for a retry")
	r.mustExec(`bell.rows.a = nil`)
	r.expect("one row", r.timerList().Timers[0].Error, "cracked")
}
