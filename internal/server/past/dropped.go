package past

import (
	"maps"
	"math"
	"sync"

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

// moves tells the values that a migration removes from those that it moves to another object.
type moves struct {
	before, after *luafsm.Version
	arrived       func() map[lua.LValue]bool // the values that are new in an object that grows
}

func newMoves(before, after *luafsm.Version, objects []string) moves {
	return moves{before, after, sync.OnceValue(func() map[lua.LValue]bool {
		arrived := map[lua.LValue]bool{}
		for _, name := range objects {
			if after.CountValues(name) <= before.CountValues(name) {
				continue
			}
			for value := range luafsm.Dropped(after, before, name, true) {
				arrived[value] = true
			}
		}
		return arrived
	})}
}

// gone returns the values that the migration removes from an object, and puts in no other.
func (m moves) gone(object string) map[lua.LValue]int {
	dropped := luafsm.Dropped(m.before, m.after, object, false)
	maps.DeleteFunc(dropped, func(value lua.LValue, _ int) bool { return m.arrived()[value] })
	return dropped
}

// replacements counts the distinct values that a migration adds to an object. A conversion, as from
// euros to cents, yields a new value for each old one. A new flag is no such value, although it
// looks like the member of a set, unless members have gone too.
func replacements(before, after *luafsm.Version, object string) int {
	added := luafsm.Dropped(after, before, object, false)
	if !sharesKey(luafsm.Dropped(before, after, object, false), luafsm.Members(before, object)) {
		members := luafsm.Members(after, object)
		maps.DeleteFunc(added, func(value lua.LValue, _ int) bool { return members[value] })
	}
	return len(added)
}

func sharesKey(counts map[lua.LValue]int, set map[lua.LValue]bool) bool {
	for value := range counts {
		if set[value] {
			return true
		}
	}
	return false
}
