package shell

import (
	"slices"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/lua/lualib"
)

// primer pairs Lua snippets with their Python equivalents.
var primer = [][2]string{
	{`local x = 5`, `x = 5`},
	{`local s = "a" .. "b" .. 3`, `s = "a" + "b" + str(3)`},
	{`local list = {"a", "b"}`, `list = ["a", "b"]`},
	{`x = list[1]`, `x = list[0]: lists begin at 1`},
	{`x = #list`, `x = len(list)`},
	{`table.insert(list, "c")`, `list.append("c")`},
	{`x = table.remove(list, 1)`, `x = list.pop(0)`},
	{`local t = {name = "ann", [7] = 1}`, `t = {"name": "ann", 7: 1}`},
	{`x = t.name`, `x = t.get("name"): nil if the key is absent`},
	{`t[7] = (t[7] or 0) + 1`, `t[7] = t.get(7, 0) + 1`},
	{`t.name = nil`, `del t["name"]`},
	{`local empty = next(t) == nil`, `empty = not t: {} is true in Lua`},
	{`local n = 0 for _ in pairs(t) do n = n + 1 end`, `n = len(t): #t works only on lists`},
	{`for i, v in ipairs(list) do print(i, v) end`, `for i, v in enumerate(list, 1): print(i, v)`},
	{`for k, v in pairs(t) do print(k, v) end`, `for k, v in t.items(): print(k, v)`},
	{`for i = 1, 3 do print(i) end`, `for i in range(1, 4): print(i)`},
	{`while x > 0 do x = x - 1 end`, `while x > 0: x -= 1`},
	{`if x == 1 then f() elseif x ~= 2 then g() else h() end`, `if x == 1: f() / elif x != 2: g() / else: h()`},
	{`if not a or t[k] == nil then f() end`, `if not a or k not in t: f(); 0 and "" are true in Lua`},
	{`x = a and 1 or 2`, `x = 1 if a else 2`},
	{`s = s:upper() .. ("%d"):format(5)`, `s = s.upper() + "%d" % 5`},
	{`local function add(a, b) return a + b end`, `def add(a, b): return a + b`},
	{`local ok, result = pcall(add, 1, 2)`, `try: result = add(1, 2)`},
	{`error("wrong")`, `raise Exception("wrong")`},
	{`x = tonumber("5") + #tostring(5)`, `x = int("5") + len(str(5))`},
	{`x = nil -- a comment`, `x = None  # a comment`},
}

// primerFor returns the primer if name is "lua", "python", "self" or a Lua keyword.
// Otherwise, it returns "".
func primerFor(name string, width int) string {
	if !lualib.IsKeyword(name) && !slices.Contains([]string{"lua", "python", "self"}, name) {
		return ""
	}
	rows := [][]string{{"LUA", "PYTHON"}}
	for _, row := range primer {
		rows = append(rows, row[:])
	}
	return tty.Columns(rows, "", width) + "In a method, self is the object's state: self.left = 5. See ?object to define an object."
}
