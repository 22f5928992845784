package shell

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// These functions give the results of the reference interpreter, lua5.1, where gopher-lua's don't.
func TestInheritedFunctions(t *testing.T) {
	s, out := newTestSession(t, shelltest.New())
	const nested = `local function inside(f) return coroutine.wrap(f)() end
		local outer = coroutine.create(function(f) return inside(function() return inside(f) end) end) `
	for code, want := range map[string]string{
		`print(rawset({}, "k", 2).k)`: "2",

		`local t = {1, 2, a = 0} for k in pairs(t) do if k == 2 then table.remove(t) end io.write(k) end print()`: "12a",
		`local t = {1, a = 0, b = 0} for k in pairs(t) do table.remove(t) io.write(k) end print()`:                "1ab",
		`local n = 0 for k in pairs({[0] = 0, [1.5] = 0, [2^40] = 0, [-1] = 0, 0}) do n = n + 1 end print(n)`:     "5",

		`local t = {3, 1, 5} t[#t] = nil table.sort(t) print(table.concat(t))`:                                                          "13",
		`local t = {"a", "b", "c"} t[#t] = nil table.sort(t, function(a, b) return (a or "z") > (b or "z") end) print(table.concat(t))`: "ba",
		`local t = {2, 3, 1} table.sort(t, function(a, b) if a < b then return true, false end end) print(table.concat(t))`:             "123",
		`local t = {2, 1} table.sort(t, nil) print(table.concat(t))`:                                                                    "12",

		nested + `print(coroutine.resume(outer, function() return coroutine.status(outer) end))`:   "true\tnormal",
		nested + `print(coroutine.resume(outer, function() return (coroutine.resume(outer)) end))`: "true\tfalse",
		nested + `print(coroutine.status(outer), coroutine.status(coroutine.running()))`:           "suspended\trunning",
		`local c = coroutine.create(function() repeat sleep(0.001) until seen end) seen = false
		after(0, function() print(coroutine.status(c), (coroutine.resume(c))) seen = true end) coroutine.resume(c)`: "normal\tfalse",

		`print(debug.traceback(12):match("[^\n]*"))`:                                 "12",
		`print(debug.traceback(coroutine.create(function() end), "m"):match("%a*"))`: "m",
		`print(select(3, os.remove("absent")), select(3, io.open("absent")))`:        "2\t2",
		`print(select(3, os.rename("absent", "other")))`:                             "2",
	} {
		if err := s.Run(t.Context(), "main.lua", code, nil); err != nil {
			t.Errorf("%s: %v", code, err)
		}
		if got := out.Take(); got != want+"\n" {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}

// An error that is no string is not lost in a traceback, and a misplaced metatable gets a warning.
func TestInheritedFunctionsLoseNothing(t *testing.T) {
	s, out := newTestSession(t, shelltest.New())
	for code, want := range map[string]string{
		`print(xpcall(function() error({why = "full"}) end, debug.traceback))`: "false\t{why = \"full\"}\nstack traceback:",
		`print(xpcall(function() counter:inc("x") end, debug.traceback))`:      "false\tscript: ",
		`print(debug.traceback())`:                      "stack traceback:",
		`print(getmetatable(setmetatable({}, {1}))[1])`: "1\n",
	} {
		if err := s.Run(t.Context(), "main.lua", code, nil); err != nil {
			t.Errorf("%s: %v", code, err)
		}
		if got := out.Take(); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}

// LIBRARY.md promises a stable sort in client code too. Short lists don't show the difference.
func TestSortIsStable(t *testing.T) {
	s, out := newTestSession(t, shelltest.New())
	const code = `local t = {}
		for i = 1, 26 do t[i] = i end
		table.sort(t, function(a, b) return a % 2 < b % 2 end)
		print(table.concat(t, " "))`
	if err := s.Run(t.Context(), "main.lua", code, nil); err != nil {
		t.Fatal(err)
	}
	const want = "2 4 6 8 10 12 14 16 18 20 22 24 26 1 3 5 7 9 11 13 15 17 19 21 23 25\n"
	if got := out.Take(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
