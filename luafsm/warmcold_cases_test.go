package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// fastPathCases extend warmColdCases with classes, local tables and the shortcuts of library functions.
var fastPathCases = []string{
	`local A = {v = 1} | A.__index = A | local B = setmetatable({}, A) | B.__index = B | local o, n = setmetatable({}, B), 0 | for i = 1, 2 do n = n + o.v + (o.w or 0) end`,
	`local mt = {} | for i = 1, 2 do local o = setmetatable({}, mt) o.v = i o.v = {} o.v = nil o[1] = i o[1] = true o.w = getmetatable(o) end`,
	`local a, b = {}, setmetatable({}, {}) | local function deeper() return a == b, b == a end | deeper()`,
	`local t, k = {}, "key" | for i = 1, 131 do t[i] = i end | t[130] = t[131] | t[k] = t[k .. 1]`,
	`local insert, remove, t = table.insert, table.remove, {} | for i = 1, 2 do insert(t, i) insert(self.list, remove(t)) end`,
	`local b, n = require "bit32", 0 | for i = 1, 2 do n = b.bxor(b.lshift(n, 1), math.max(math.floor(i / 2), math.abs(-i))) end`,
	`local s, kind = "abc", type | for i = 1, 2 do assert(kind(s:sub(i, 3) .. tostring(s:byte(i)))) end`,
	`local ipairs = ipairs | local function deeper() for _ in ipairs(self.list) do end end | deeper()`,
}

const (
	inheritedTwice = "setmetatable({}, {__index = setmetatable({a = 1}, {__index = {b = 2, keep = 3, 4}})})"
	longList       = "{('x'):rep(300):byte(1, -1)}"
	manyKeys       = "(function() local t = {} for i = 1, 70 do t['k' .. i] = i % 9 == 0 and {} or i end return t end)()"
)

// fastPathSites extend sites in TestLookalikesWarmAgainstCold.
var fastPathSites = []struct{ code, operands []string }{
	{ // chains of metatables, whose handlers are tables, functions or neither; "keep" is also a method's name
		[]string{
			"return x.b, y.b, x.keep, x[1], y[1]", "local k = 'b' return x[k], x[k .. 'b']", "local k = 'b' x[k] = y return rawget(x, k)",
			"x.b = 7 x.b = y x.c = x.b x.b = nil return x.b, rawget(x, 'b'), rawget(x, 'c') == y", "x[1] = 7 x[1] = 8 return x[1], rawget(x, 1)",
			"return x == y, x ~= x, getmetatable(x) == getmetatable(y)", "return setmetatable(x, y) == x, x.b, getmetatable(x) == y",
			"local before = x.b getmetatable(x).__index = y return before, x.b",
			"x.b = 1 x.b = nil getmetatable(x).__newindex = y x.b = 2 return rawget(x, 'b'), y.b",
		},
		[]string{
			"{}", "{b = false}", "{b = ('x'):rep(100)}", "{__index = {b = 5}}", "setmetatable({}, {})", "setmetatable({b = 1, 2}, {__newindex = error})", inheritedTwice,
			"setmetatable({}, {Z = 1, __eq = rawequal, __index = {a = 0, b = h1}})", "setmetatable({}, {__eq = type, __index = rawequal, __metatable = 1})",
			"setmetatable({}, {__index = 'text', __newindex = {}})", "setmetatable({}, {__index = t})", "setmetatable({}, {__index = " + manyKeys + "})", "true", "nil",
		},
	},
	{ // chains around the greatest length
		[]string{"local o = {b = y} for _ = 1, x do o = setmetatable({}, {__index = o}) end return o.b"},
		[]string{"14", "15", "16", "17", "nil"},
	},
	{ // lists in trees, with and without holes, and traversals that change their table
		[]string{
			"x[y] = 'new' x[#x + 1] = 'last' x[#x + 1] = false return #x, x[y], x[y + 1], x[#x], table.maxn(x)", "x[y] = nil x[#x + 1] = 1 return #x, x[y + 1]",
			"local n = 0 for k, v in pairs(x) do n = n + #tostring(k) + #tostring(v) x[y] = 0 end return n",
			"local n = 0 for k in pairs(x) do n = n + 1 x[y] = nil if n % 5 == 0 then x[k] = nil end end return n",
			"table.insert(x, y) return #x, table.remove(x), table.remove(x), #x",
		},
		[]string{"{}", longList, manyKeys, "(function() local t = " + longList + " t[303] = 1 return t end)()", "128", "129", "301", "302", "'k50'", "nil"},
	},
	{ // numbers at the edges of a conversion, and values that need one
		[]string{
			"return math.floor(x), math.ceil(x), 1 / math.abs(x), math.sqrt(x)", "return 1 / math.max(x, y), 1 / math.min(x, y)",
			"local b = require 'bit32' return b.band(x, y), b.bor(x, y), b.bxor(x, y), b.lshift(x, y), b.rshift(x, y)",
			"return ('abc'):sub(x, y), ('abc'):sub(x), ('abc'):byte(x)", "return string.sub(x, y), string.byte(x, y)", "return tostring(x), assert(x, y)",
		},
		[]string{"0", "-0.5", "1", "2.5", "-2", "32", "70", "2^32 - 1", "2^32", "0/0", "'2'", "false", "nil"},
	},
	{ // a site that calls several library functions
		[]string{"return x(y)", "return (x(y, 1))"},
		[]string{"type", "math.floor", "math.max", "assert", "getmetatable", "table.insert", "1.5", "{}", "nil"},
	},
}

// Overwriting the fields of a stored record changes its digest and size as the general path does. The empty key is
// special, because it has no text to hash.
func TestUpdatesWarmAgainstCold(t *testing.T) {
	const source = `local T = object "t"
local function values() return {1, 2.5, 0/0, -0, "a", "", ("x"):rep(63), ("x"):rep(64), true, false, {}} end
function T:init() self.row = {[""] = 0, a = 0} end
function T.replicated:run(i)
  local row = self.row
  for _, j in ipairs({i, i, 1, i}) do row[""], row.a = values()[j], values()[j] end
end`
	w := newWarmColdPair(t, "updates", nil, nil)
	w.apply(nil, command.AppendUpgrade(nil, MachineVersion), command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "t.lua", Source: source}}))
	for i := 1; i <= 12; i++ {
		w.apply(nil, command.AppendCall(nil, 0, 0, "t", "run", args(i)), command.AppendCall(nil, 0, 0, "t", "run", args(2)))
	}
	if !w.warm.m.Has("t") {
		t.Error("the deploy failed")
	}
}
