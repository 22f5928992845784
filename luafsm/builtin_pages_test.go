package luafsm

import (
	"fmt"
	"testing"
)

// The keys 1 to n stand beside keys that sort before them and between them. A page must begin at the
// next key in order, whether or not the collection has the key that it is given.
func TestLibraryPagesInKeyOrder(t *testing.T) {
	for _, c := range []struct{ object, add, page string }{
		{"kv", "kv:set(key, key)", "kv:keys"},
		{"dict", "dict:set(key, key)", "dict:keys"},
		{"dict", "dict:set(key, key)", "dict:values"},
		{"set", "set:add(key)", "set:members"},
	} {
		r := libraryRig(t, c.object, `for _, key in ipairs({1, 2, 3, 7, 0, -2, 1.5, true, false, "a"}) do `+c.add+` end`, "nil")
		for after, want := range map[string]string{
			"nil":   "{false,true,-2}",
			"false": "{true,-2,0}",
			"-1":    "{0,1,1.5}",
			"0":     "{1,1.5,2}",
			"0.5":   "{1,1.5,2}",
			"3":     "{7,a}",
			"4":     "{7,a}",
			`"a"`:   "{}",
		} {
			call := fmt.Sprintf("%s(3, %s)", c.page, after)
			r.expect(call, r.mustExec("return "+call), want)
		}
	}
}

func TestSetPopsInKeyOrder(t *testing.T) {
	r := libraryRig(t, "set", `set:update({1, 2, 0, 1.5})`, "nil")
	r.expect("five pops", r.mustExec(`return set:pop(), set:pop(), set:pop(), set:pop(), set:pop()`), "0 1 1.5 2 nil")
	r.mustExec(`set:update({1, 2, 3, -1, true}) set:remove(1)`)
	r.expect("four pops without the member 1", r.mustExec(`return set:pop(), set:pop(), set:pop(), set:pop()`), "true -1 2 3")
}

// Finding the first member in order must not cost so much that a method can no longer drain a large set.
func TestSetIsDrainedInOneCall(t *testing.T) {
	r := libraryRig(t, "set", `for i = 1, 12000 do set:add(i) end`, "nil")
	r.mustDeploy("drain.lua", `local Drain = object "drain"
function Drain.replicated:all() local n = 0 while set:pop() do n = n + 1 end return n end`)
	r.expect("the members popped", show(r.call("drain", "all")), "12000")
}
