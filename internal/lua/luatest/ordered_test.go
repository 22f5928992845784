package luatest

import (
	"strings"
	"testing"
)

// orderedModel is a Lua program that changes tables at random. It checks the results of
// table.range, table.size and next against a sorted list of each table's keys.
const orderedModel = `local X = object "p"
function X:init() end
local ranks = {boolean = 1, number = 2, string = 3}
local function less(a, b)
  if type(a) ~= type(b) then return ranks[type(a)] < ranks[type(b)] end
  if type(a) == "boolean" then return b and not a end
  return a < b
end
local function same(what, got, want)
  for i = 1, math.max(#got, #want) do
    if got[i] ~= want[i] then error(what .. ": key " .. i .. " is " .. tostring(got[i]) .. ", want " .. tostring(want[i])) end
  end
end
function X.kind:run(...)
  local seed, visited = 1, 0
  local function draw(n) seed = seed * 16807 % 2147483647 return seed % n + 1 end
  local texts = {"", "a", "a\255", "a\255\255", "ab", "abcdefg", "abcdefh", "b", "\255", "\255\255"}
  local function key(kinds)
    local kind = kinds == 2 and 5 or draw(kinds)
    if kind <= 3 then return draw(40) end
    if kind == 4 then return texts[draw(#texts)] end
    if kind == 5 then return texts[draw(#texts)] .. draw(9) end
    if kind == 6 then return 300000 + draw(5) end
    if kind == 7 then return (draw(60) - 10) / 2 end
    return draw(2) == 1
  end
  for round = 1, 60 do
    local t, kinds = {}, 2 + round % 7
    for i = 1, draw(30) - 1 do t[i] = i end
    for step = 1, 8 do
      for _ = 1, draw(12) do t[key(kinds)] = draw(4) > 1 and step or nil end
      local keys = {}
      for k in pairs(t) do keys[#keys + 1] = k end
      table.sort(keys, less)
      assert(table.size(t) == #keys, "size")

      local o = {reverse = draw(2) == 1}
      if draw(2) == 1 then o.from = key(8) end
      if draw(2) == 1 then o.to = key(8) end
      if draw(3) == 1 then o.prefix = texts[draw(#texts)] end
      local got, want = {}, {}
      for _, k in ipairs(keys) do
        if (o.from == nil or not less(k, o.from)) and (o.to == nil or not less(o.to, k))
          and (o.prefix == nil or type(k) == "string" and k:sub(1, #o.prefix) == o.prefix) then
          table.insert(want, o.reverse and 1 or #want + 1, k)
        end
      end
      for k, v in table.range(t, o) do
        assert(v == t[k], "value")
        got[#got + 1] = k
        if step == 4 then t[k] = nil end
      end
      same("range", got, want)
      visited = visited + #got

      got, want = {}, {}
      while t[#want + 1] ~= nil do want[#want + 1] = #want + 1 end
      local n = #want
      for _, k in ipairs(keys) do
        if t[k] ~= nil and not (type(k) == "number" and k >= 1 and k <= n and k % 1 == 0) then want[#want + 1] = k end
      end
      for k in next, t do got[#got + 1] = k end
      same("next", got, want)
      for i = #want, 1, -1 do assert(next(t, want[i]) == want[i + 1], "next of " .. tostring(want[i])) end
    end
    for k in next, t do t[k] = nil end
    assert(next(t) == nil and table.size(t) == 0, "not cleared")
  end
  return visited > 2000 and "ok" or "visited only " .. visited
end`

func TestOrderedAccessMatchesModel(t *testing.T) {
	j := newComparer(t)
	defer j.close()
	if v := j.runInSyncsh(Program{Lines: strings.Split(orderedModel, "\n")}, "ok"); v.differs() {
		t.Error(v)
	}
}

func TestOrderedAccess(t *testing.T) {
	j := newComparer(t)
	defer j.close()
	for e, want := range map[string]string{
		`next({b = 1, a = 2, d = 3}, "c")`:                                        `"d", 3`,
		`next({[{}] = 1, z = 2}, "z")`:                                            `table, 1`,
		`next({}, {})`:                                                            `error`,
		`table.range({[{}] = 1, z = 2}, {reverse = true})()`:                      `"z", 2`,
		`table.range({[{}] = 1})()`:                                               `nil`,
		`table.range({}, {form = 1})`:                                             `error`,
		`table.range({}, {from = {}})`:                                            `error`,
		`table.range({}, {to = 0/0})`:                                             `error`,
		`table.range({}, {prefix = 1})`:                                           `error`,
		`table.range("text")`:                                                     `error`,
		`table.size({1, 2, nil, 4, a = false})`:                                   `4`,
		`table.size()`:                                                            `error`,
		`table.equal({1, {a = {false}}}, {1, {a = {false}}})`:                     `true`,
		`table.equal({1, {a = {false}}}, {1, {a = {true}}})`:                      `false`,
		`table.equal({a = 1}, {a = 1, b = 2}), table.equal({a = false}, {b = 1})`: `false, false`,
		`table.equal(1, 1), table.equal(nil, nil), table.equal({}, 1)`:            `true, true, false`,
		`table.equal({a = 1}, setmetatable({b = 1}, {__index = {a = 1}}))`:        `false`,
		`(function(a, b) a[1], b[1] = a, b return table.equal(a, b) end)({}, {})`: `error`,
	} {
		if v := j.runInSyncsh(expressionProgram(e), want); v.differs() {
			t.Errorf("%s\n%v", e, v)
		}
	}
}
