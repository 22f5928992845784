package luafsm

import (
	"math"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm/state"
)

// Dropped returns the strings and numbers that an object has in one version and nowhere in another,
// not even as a key, and how often each occurs. A key whose value is true counts as a value, because
// that is how a set holds its members. If withKeys is set, so does every string key.
//
// Its memory grows with the object, so it is meant for offline tools and not for a node.
//
// Deprecated: syncsh no longer uses it; see Version.Walk.
func Dropped(from, to *Version, object string, withKeys bool) map[lua.LValue]int {
	dropped := map[lua.LValue]int{}
	eachEntry(from, lua.LNil, objectIn(from, object), func(key, value lua.LValue) {
		if value == lua.LTrue {
			value = key
		} else if withKeys && key.Type() == lua.LTString {
			dropped[key]++
		}
		n, isNumber := value.(lua.LNumber)
		if value.Type() == lua.LTString || isNumber && !math.IsNaN(float64(n)) { // a map can't look up NaN
			dropped[value]++
		}
	})
	eachEntry(to, lua.LNil, objectIn(to, object), func(key, value lua.LValue) {
		delete(dropped, key)
		delete(dropped, value)
	})
	return dropped
}

// Members returns the keys whose value is true, anywhere in an object. Like Dropped, it is meant
// for offline tools.
//
// Deprecated: syncsh no longer uses it.
func Members(v *Version, object string) map[lua.LValue]bool {
	members := map[lua.LValue]bool{}
	eachEntry(v, lua.LNil, objectIn(v, object), func(key, value lua.LValue) {
		if value == lua.LTrue {
			members[key] = true
		}
	})
	return members
}

// Numbers returns the numbers that an object stores as values. Like Dropped, it is meant for offline
// tools.
//
// Deprecated: syncsh no longer uses it.
func Numbers(v *Version, object string) map[float64]bool {
	numbers := map[float64]bool{}
	eachEntry(v, lua.LNil, objectIn(v, object), func(_, value lua.LValue) {
		if n, ok := value.(lua.LNumber); ok {
			numbers[float64(n)] = true
		}
	})
	return numbers
}

// eachEntry visits an entry and, if its value is a table, all the entries below it.
func eachEntry(v *Version, key, value lua.LValue, visit func(key, value lua.LValue)) {
	visit(key, value)
	if t, ok := state.TableOf(value); ok {
		t.Each(v.state, func(key, value lua.LValue) bool {
			eachEntry(v, key, value, visit)
			return true
		})
	}
}
