package luafsm

import (
	"math"
	"strconv"

	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A query that calls now(deadline) only compares the time with that deadline. As a live query, it
// depends on the second in which the deadline passes, instead of on every second.

const (
	// factClockJump changes when now() goes back, or skips more than secondsListedMax seconds.
	factClockJump    = "a jump of the clock"
	secondsListedMax = 60
)

// factReached returns the fact that changes when now() reaches the given second.
func factReached(second int64) string { return "second " + strconv.FormatInt(second, 10) }

// deadlineSecond returns the first whole second after a deadline. ok is false unless the value is a
// time in the future.
func deadlineSecond(value lua.LValue, clockMs int64) (second int64, ok bool) {
	deadline, isNumber := value.(lua.LNumber)
	if !isNumber || !(float64(deadline) > float64(clockMs)/1000) {
		return 0, false
	}
	return int64(min(deadline, math.MaxInt64/1000)) + 1, true
}

// noteSecondsReached records that now() has moved from one second to another.
func noteSecondsReached(writes *state.Writes, from, to int64) {
	if to < from || to-from > secondsListedMax {
		writes.Fact(factClockJump)
		return
	}
	for second := from + 1; second <= to; second++ {
		writes.Fact(factReached(second))
	}
}
