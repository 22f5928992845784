package luafsm

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm/state"
)

// Dropped returns the strings and numbers that an object has lost between two versions, and how
// often each was lost. A value is lost if its path has become nil, and the object no longer has it
// anywhere, not even as a key. So a value that was moved, or converted in place, is not lost.
//
// Its memory grows with the object, so it is meant for offline tools and not for a node.
func Dropped(before, after *Version, object string) map[lua.LValue]int {
	dropped := map[lua.LValue]int{}
	var collect func(was, is lua.LValue)
	collect = func(was, is lua.LValue) {
		old, isTable := state.TableOf(was)
		if !isTable {
			if is == lua.LNil && (was.Type() == lua.LTString || was.Type() == lua.LTNumber) {
				dropped[was]++
			}
			return
		}
		current, _ := state.TableOf(is)
		old.Each(before.state, func(key, value lua.LValue) bool {
			if current == nil {
				collect(value, lua.LNil)
			} else {
				collect(value, current.Get(after.state, key))
			}
			return true
		})
	}
	collect(objectIn(before, object), objectIn(after, object))

	var acquit func(key, value lua.LValue) bool
	acquit = func(key, value lua.LValue) bool {
		delete(dropped, key)
		if t, ok := state.TableOf(value); ok {
			t.Each(after.state, acquit)
		} else {
			delete(dropped, value)
		}
		return len(dropped) > 0
	}
	acquit(lua.LNil, objectIn(after, object))
	return dropped
}
