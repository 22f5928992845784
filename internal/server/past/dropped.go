package past

import (
	"math"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm"
)

// This file finds the values that a migration loses although the object does not shrink.

// droppedFromBoth counts the values and keys that an object has before its migration and in the
// replay, but not after the migration. It returns 0 if each may have been converted: if the new methods
// take cents instead of euros, the replay of the old calls has the amounts that migrate has multiplied.
func droppedFromBoth(before, replayed, after *luafsm.Version, object string) int {
	lost := intersect(luafsm.Dropped(before, after, object, true), luafsm.Dropped(replayed, after, object, true))
	if len(lost) == 0 {
		return 0
	}
	converted := intersect(luafsm.Dropped(after, before, object, true), luafsm.Dropped(after, replayed, object, true))
	if len(converted) >= len(lost) {
		return 0
	}
	return total(lost)
}

// intersect returns the counts that two sets of values share, except for commonplace values.
func intersect(a, b map[lua.LValue]int) map[lua.LValue]int {
	both := map[lua.LValue]int{}
	for value, times := range a {
		if b[value] > 0 && !isCommonplace(value) {
			both[value] = min(times, b[value])
		}
	}
	return both
}

func total(counts map[lua.LValue]int) (n int) {
	for _, times := range counts {
		n += times
	}
	return n
}

// isCommonplace reports whether unrelated fields are likely to have a value in common.
func isCommonplace(value lua.LValue) bool {
	n, isNumber := value.(lua.LNumber)
	return value == lua.LString("") || isNumber && math.Abs(float64(n)) < 10 && float64(n) == math.Trunc(float64(n))
}
