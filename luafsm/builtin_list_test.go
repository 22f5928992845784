package luafsm

import "testing"

// While the list has a gap at its front, a loop over list.items fails instead of finding nothing.
func TestListItemsAreWholeOrAbsent(t *testing.T) {
	const sum = `local sum = 0 for _, v in ipairs(list.items) do sum = sum + v end return sum`
	r := newRig(t)
	r.mustDeploy("list.lua", script(t, "list.lua"))
	r.mustExec(`for i = 1, 1500 do list:append(1) end list:pop(1)`)
	r.expectPart("with a gap", r.exec(sum), "table expected, got boolean")
	r.expect("the methods", r.mustExec(`return #list:values(), list:count(1), list:get(-1)`), "1499 1499 1")
	r.mustExec(`list:insert(1, 1)`)
	r.expect("with the value put back", r.mustExec(sum), "1500")
	r.mustExec(`for i = 1, 501 do list:pop(1) end`)
	r.expect("once it is short", r.mustExec(sum), "999")
}

func TestListMigratesItsGap(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("list.lua", `local List = object "list"
function List:init() self.items, self.offset, self.length = {[3] = "c", [4] = "d"}, 2, 2 end`)
	r.mustDeploy("list.lua", script(t, "list.lua"))
	r.expect("after the migration", r.mustExec(`return list.items, list:get(2)`), "false d")
	r.expect("after a pop", r.mustExec(`return list:pop(1), list.items[1]`), "c d")
}
