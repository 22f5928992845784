package luatest

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// cases are regression tests for bugs in the compiler and calling convention of gopher-lua, the Lua
// interpreter that syncsh builds on. In each case, the field "lua" holds either a set of method
// definitions or just the body of a method named "run". The field "want" holds the result that real
// Lua gives.
var cases = []struct {
	name string
	lua  string
	want string
}{
	// These cases assign a logical expression to a variable that already has a value.
	{"and keeps no old value", `
		local user, action, allowed = "eve", "drop", true
		allowed = user == self.owner and action
		return allowed`, "false"},
	{"and of a field that is not there", `
		local options, n = {}, 10
		n = options.limit and 5
		return n`, "nil"},
	{"or keeps no old value", `
		local a, b = 1, 2
		a = a ~= 1 or b
		return a`, "2"},
	{"and in an argument, an item, an index", `
		local t = {10, 20}
		return select("#", t[3] and 1), {t[1] == 10 and t[2]}, t[t[1] == 10 and 2 or 1]`, "1 {20} 20"},

	// These cases call metamethods.
	{"a tail call through __call", `
		local down = setmetatable({}, {__call = function(again, n, ...)
			if n == 0 then return "bottom", ... end
			return again(n - 1, ...)
		end})
		return down(5000, "a", "b")`, "bottom a b"},
	{"a string as __index", `
		local t = setmetatable({}, {__index = "text"})
		return t.upper == string.upper, t.missing`, "true nil"},
	{"a number as __index or __newindex", `
		local t = setmetatable({}, {__index = 1, __newindex = 2})
		local _, get = pcall(function() return t.x end)
		local _, set = pcall(function() t.x = 1 end)
		return get:find("attempt to index") ~= nil, set:find("attempt to index") ~= nil`, "true true"},
	{"level 2 in a metamethod is the line that uses it", `
		local function refuse() error("no", 2) end
		local meta = {}
		for _, event in ipairs({"index", "newindex", "add", "mod", "unm", "concat", "lt", "le", "eq", "call"}) do meta["__" .. event] = refuse end
		local a, b = setmetatable({}, meta), setmetatable({}, meta)
		local function line(f) return tonumber(select(2, pcall(f)):match(":(%d+):")) or 0 end
		local first, lines = line(function() error("here") end), {
			line(function() local _ = a.x end),
			line(function() a.x = 1 end),
			line(function() local _ = a + 1 end),
			line(function() local _ = a % 2 end),
			line(function() local _ = -a end),
			line(function() local _ = a .. "x" end),
			line(function() local _ = a < b end),
			line(function() local _ = a <= b end),
			line(function() local _ = a == b end),
			line(function() a() end),
		}
		for i in ipairs(lines) do lines[i] = lines[i] - first end
		return table.concat(lines, " ")`, "1 2 3 4 5 6 7 8 9 10"},

	// These cases combine jumps with variables that closures share.
	{"a closure that changes a variable, in a loop with continue", `
		local sum = 0
		local function add(n) sum = sum + n end
		for i = 1, 3 do
			add(i)
			goto continue
			::continue::
		end
		return sum`, "6"},
	{"a variable of a loop that was left", `
		local f
		for i = 1, 3 do
			if i == 2 then
				local x = 20
				f = function() return x end
				break
			end
		end
		local a, b, c, d, e, g, h = 1, 2, 3, 4, 5, 6, 7
		return f()`, "20"},
	{"a break within a loop", `
		for i = 1, 2 do
			for _ in pairs({1}) do break end
		end
		return "done"`, "done"},
	{"a loop within a loop that never runs", `
		local n = 0
		for i = 1, 2 do
			for _ in pairs({1}) do
				while false do end
				n = n + 1
			end
		end
		return n`, "2"},
	{"a variable after an error was caught", `
		local n = 0
		local function inc() n = n + 1 return n end
		pcall(error)
		inc()
		n = n + 10
		return inc(), n`, "12 12"},
	{"a variable of the caller after an error was caught further in", `
		local n = 0
		local function inc() n = n + 1 return n end
		local function try() return pcall(function() inc() error("x") end) end
		try()
		n = n + 10
		return inc(), n`, "12 12"},
	{"a variable that outlives its function, which has called pcall", `
		local function counter()
			local n = 0
			local function inc() n = n + 1 return n end
			pcall(inc)
			return inc
		end
		local inc = counter()
		local a, b, c, d, e, f = 10, 20, 30, 40, 50, 60
		return inc(), inc()`, "2 3"},
	{"a closure of a function that failed under xpcall", `
		local f
		xpcall(function()
			local a, b = 1, 2
			f = function() a = a + b return a end
			error("x")
		end, function(e)
			local x, y, z = 7, 8, 9
			return x + y + z
		end)
		local c, d, e = 3, 4, 5
		return f(), f()`, "3 5"},

	// These cases assign several values at once.
	{"a call in an assignment changes another variable", `
		local a, b = 1
		local function get() b = a return 0 end
		a = 2, get()
		return b`, "1"},
	{"a swap", `local a, b = 1, 2  a, b = b, a  return a, b`, "2 1"},
	{"an index that is assigned too", `local i, t = 1, {}  i, t[i] = i + 1, 20  return i, t[1], t[2]`, "2 20 nil"},
	{"an operand that the other one changes", `
		local n = 1
		local function inc() n = n + 1 return n end
		return n + inc(), n .. inc(), n % inc(), n < inc(), n == inc()`, "4 23 0 false true"},

	{"an index that is assigned, and changed by a later target", `
		local i, t, u = 1, {}, {}
		local function first() i = 5 return 1 end
		t[i], i, u[first()] = 10, 20, 30
		return t[1], t[5], i, u[1]`, "10 nil 20 30"},
	{"a place that is found before its value", `
		local t = {1, 2, 3}
		local function more() t[#t + 1] = 9 return 5 end
		t[#t + 1] = more()
		return #t, t[4]`, "4 5"},
	{"a key that its value changes", `
		local k = 1
		local t = {[k] = (function() k = 2 return 10 end)()}
		return t[1], t[2]`, "nil 10"},
	{"more assignments in a row than an instruction can count", `
		local a, b, c = 1, 2, 3` + strings.Repeat(" a = b b = a", 600) + `
		return a, b, c`, "2 2 3"},

	{"an iterator called twice with a key", `
		local f, s = pairs({a = 1, b = 2})
		local k = f(s)
		local second = f(s, k)
		return f(s, k) == second, f(s, k) == second`, "true true"},
	{"next in a loop", `local n = 0  for k, v in next, {5, 6} do n = n + k * v end  return n`, "17"},

	// These cases assign to the last parameter of a method, with that same parameter as an operand.
	{"last parameter ..", `
		function X.kind:m(s) s = s .. "!" return s end
		function X.kind:run() return self:m("x") end`, "x!"},
	{"last parameter %", `
		function X.kind:m(n) n = n % 4 return n end
		function X.kind:run() return self:m(7) end`, "3"},
	{"last parameter ==", `
		function X.kind:m(a, b) b = b == a return b end
		function X.kind:run() return self:m(7, 7) end`, "true"},
	{"last parameter {}", `
		function X.kind:m(s) s = {s} return s end
		function X.kind:run() return self:m(7) end`, "{7}"},
	{"last parameter in a call", `
		local function f(s) return s end
		function X.kind:m(s) s = (f(s)) return s end
		function X.kind:run() return self:m(7) end`, "7"},
	{"... in brackets", `
		function X.kind:m(...) local a, b = 1, 2  a = (...)  return b end
		function X.kind:run() return self:m(7) end`, "2"},
}

// clientCases run only as client code, because they exceed the state machine's limits.
var clientCases = []struct{ name, lua, want string }{
	{"a constructor with 30,000 items", "local t = {" + strings.Repeat("1,", 29999) + "2} return #t, t[25551], t[30000]", "30000 1 2"},
	{"loadstring compiles as well", `return loadstring("local n = 10  n = nil and 5  return n")()`, "nil"},
	{"an error without a value", `return pcall(error)`, "false nil"},
	{"a coroutine whose last call is yield", `
		local co = coroutine.wrap(function(a) return coroutine.yield(a + 1) end)
		return co(1), (co(5))`, "2 5"},
	{"recursion through pcall until the stack is full", `
		local function f() local ok, e = pcall(f) if not ok then error(e, 0) end return 1 end
		local function first(...) return select("#", ...), (...) end
		return first(pcall(f))`, "2 false"},
	{"yield within pcall is an error, and the coroutine goes on", `
		local co = coroutine.wrap(function() local ok, e = pcall(coroutine.yield, 1) coroutine.yield(ok) return "end" end)
		return co(), co()`, "false end"},
	{"numbers written to a file", `
		local name = os.tmpname()
		io.output(name)
		io.write(0.1 + 0.2, " ", 1e16)
		io.output():write(" ", 2^54)
		io.close()
		io.output(io.stdout)
		local f = io.open(name)
		local s = f:read("*a")
		f:close()
		os.remove(name)
		return s`, "0.3 1e+16 1.8014398509482e+16"},
	{"items taken off the end and the middle", `
		local t = {1, 2, 3, 4, 5, 6, nil, nil}
		t[6] = nil
		return table.remove(t), table.remove(t, 2), #t, t[1], t[2], t[3], t[4]`, "5 2 3 1 3 4 nil"},
	{"a list of 100,000 items that is emptied", `
		local t = {}
		for i = 1, 100000 do t[i] = i end
		while #t > 0 do table.remove(t) end
		return #t`, "0"},
	{"a list that is longer than the arrays of client code", `
		local t, n = {}, 0
		for i = 1, 262150 do t[i] = i end
		t[#t + 1] = table.remove(t) + 1
		table.insert(t, 262149, "x")
		for _ in ipairs(t) do n = n + 1 end
		return #t, n, t[262151], table.remove(t, 262149), #t, select(3, unpack(t, 262147))`, "262151 262151 262151 x 262150 262149 262151"},
	{"numbers of customers as keys", `
		local seen = {}
		for id = 1, 1000 do seen[id] = {} seen[id][10000000 + id] = id end
		return seen[7][10000007], #seen[7], next(seen[7])`, "7 0 10000007 7"},
	{"a recursion of 5,000 calls", `
		local function sum(n) return n == 0 and 0 or n + sum(n - 1) end
		return sum(5000)`, "12502500"},
}

// caseProgram builds a complete program from the Lua code of a test case.
func caseProgram(lua string) Program {
	if !strings.Contains(lua, "function X.kind:run") {
		lua = "function X.kind:run(...)\n" + lua + "\nend"
	}
	return Program{UsesGoto: strings.Contains(lua, "goto"), Lines: strings.Split(`local X = object "p"
function X:init() self.owner = "ann" end
local function text(v)
  if type(v) ~= "table" then return tostring(v) end
  local s = {}
  for i, x in ipairs(v) do s[i] = text(x) end
  return "{" .. table.concat(s, ",") .. "}"
end
local function all(...)
  local s = {}
  for i = 1, select("#", ...) do s[i] = text((select(i, ...))) end
  return table.concat(s, " ")
end
`+strings.Replace(lua, "function X.kind:run", "function X.kind:values", 1)+`
function X.kind:run(...) return all(self:values(...)) end`, "\n")}
}

func TestCases(t *testing.T) {
	j := newComparer(t)
	defer j.close()
	installed := !effort.Quick() && missingLua() == ""
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			p := caseProgram(c.lua)
			if v := j.runInSyncsh(p, c.want); v.differs() {
				t.Errorf("\n%v", v)
			}
			if installed && j.runInRealLua(p) != c.want {
				t.Errorf("real Lua gives %s, not %s", j.runInRealLua(p), c.want)
			}
		})
	}
	for _, c := range clientCases {
		t.Run(c.name, func(t *testing.T) {
			p := caseProgram(c.lua)
			if got := j.client.run(p.Script(Plain)); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if installed && j.runInRealLua(p) != c.want {
				t.Errorf("real Lua gives %s, not %s", j.runInRealLua(p), c.want)
			}
		})
	}
}
