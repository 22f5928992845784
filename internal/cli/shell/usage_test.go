package shell_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/shell/shelltest"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// stderrOf runs a script and returns its warnings, followed by its error.
func stderrOf(t *testing.T, script string) string {
	out := shelltest.NewBuffer()
	s := shell.New(shell.Config{Cluster: shelltest.New(), Out: shelltest.NewBuffer(), Err: out})
	defer s.Close()
	if err := s.Run(t.Context(), "a.lua", script, nil); err != nil {
		fmt.Fprint(out, err)
	}
	return out.Take()
}

func TestIgnoredInput(t *testing.T) {
	for script, want := range map[string]string{
		"for i = 1, 3 do\nsleep(0, i) end":                                      "warning: a.lua:2: sleep: argument #2 is ignored; the usage is sleep(seconds)\n",
		`return json.encode({}, tostring(2))`:                                   "json.encode: argument #2 is ignored",
		`pcall(json.encode, {}, 2)`:                                             "a.lua:1: json.encode: argument #2 is ignored",
		`after(9, print, "text"):stop()`:                                        "after: argument #3 must be a table, not a string",
		`every(9, print, {renewl = true}):stop()`:                               `every: unknown option "renewl"; expected one of: renewal`,
		`every(9, print, {renewal = "no"}):stop()`:                              `option "renewal" must be a boolean, not a string`,
		`every(9, print):stop(true)`:                                            "h:stop: argument #1 is ignored",
		`counter.async:inc(1):await(5)`:                                         "call:await: argument #1 is ignored",
		`print(every(9, print).stoped)`:                                         `timer has no field "stoped"; did you mean 'stopped'?`,
		`local o = {topic = "a", form = 0} pcall(watch, o)`:                     `watch: unknown option "form"`,
		`watch{topic = "a", from = "0"}`:                                        "'from' must be a number, not a string",
		`pcall(watch, {topic = "a", object = kv})`:                              `option "object" is ignored`,
		`pcall(http.get, "nowhere", {timout = 1})`:                              `http.get: unknown option "timout"`,
		`pcall(http.post, "nowhere", "", {headers = "a: b"})`:                   `option "headers" must be a table`,
		`pcall(http.get, "nowhere", {headers = {"a: b"}})`:                      `must map names to strings`,
		`require("syncsh.time").time{year = 1, month = 1, day = 1, minute = 5}`: `unknown option "minute"`,

		`os.time{year = 2024, month = 3, mday = 15}`:            `a.lua:1: os.time: field "day" is missing`,
		`os.time{year = 2024, month = "Mar", day = 1}`:          `os.time: field "month" is not a number`,
		`os.time{year = 2024, month = 3, day = 1, minute = 5}`:  `os.time: field "minute" is ignored; write "min"`,
		`os.time{year = "2024", month = "08", day = 1, id = 5}`: "",
		`os.time(os.date("*t"))`:                                "",

		// These calls must not warn about extra arguments. It is normal in Lua to pass on extra
		// arguments that come from another function's results, from "..." or from the caller of a
		// callback. Standard Lua functions, such as string.len, never warn.
		`json.encode(("a"):gsub("a", "b"))`:                           "",
		`local function f(...) return json.encode(...) end f(1, 2)`:   "",
		`("a=b"):gsub("(.)=(.)", json.encode)`:                        "",
		`after(9, select(1, print, "more")):stop()`:                   "",
		`string.len("a", 2)`:                                          "",
		`local time = require("syncsh.time") time.time(time.date(0))`: "",
	} {
		if got := stderrOf(t, script); !strings.Contains(got, want) || want == "" && got != "" || strings.Count(got, "warning") > 1 {
			t.Errorf("%s\ngot  %s\nwant %s", script, got, want)
		}
	}
}

// standardFunctions lists the functions that client code gets from standard Lua and gopher-lua.
// Unlike syncsh's own functions, they do not warn about extra arguments.
var standardFunctions = strings.Fields(`assert collectgarbage dofile error getfenv getmetatable ipairs load loadfile loadstring module newproxy
	next pairs pcall print rawequal rawget rawset require select setfenv setmetatable tonumber tostring type unpack xpcall
	bit32 channel coroutine debug io math os package string utf8
	table.concat table.getn table.insert table.maxn table.remove table.sort`)

// The linter warns of unknown names in local methods, so it must know every name that clients have.
func TestLinterKnowsTheClientsNames(t *testing.T) {
	names := stderrOf(t, `
local names = {}
for name, v in pairs(_G) do
  if name:match("^%a[%w_]*$") then names[#names + 1] = name end
  if type(v) == "table" and v ~= _G then
    for field in pairs(v) do
      if tostring(field):match("^%a") then names[#names + 1] = name .. "." .. field end
    end
  end
end
error("print(" .. table.concat(names, ") print(") .. ")", 0)`)
	source := "local S = object 's' function S:m() " + names + " print(typo) end"
	findings, warnings := deploy.Check([]command.Script{{Name: "s.lua", Source: source}})
	if !strings.Contains(names, "io.open") || len(findings) > 0 || len(warnings) != 1 || warnings[0].Text != "unknown name 'typo'" {
		t.Errorf("errors %v and warnings %v for %s", findings, warnings, source)
	}
}

// Every function that syncsh adds to client code warns about surplus arguments.
func TestEveryFunctionChecksItsArguments(t *testing.T) {
	callees := map[string]string{}
	for _, name := range strings.Fields(stderrOf(t, `
local names = {}
for name, v in pairs(_G) do
  if type(v) == "function" and name:match("^%a") then names[#names + 1] = name end
  if type(v) == "table" and v ~= _G then
    for field, f in pairs(v) do if type(f) == "function" then names[#names + 1] = name .. "." .. field end end
  end
end
error(table.concat(names, " "), 0)`)) {
		callees[name] = name
	}
	for module, functions := range luastd.Modules(nil) {
		for name := range functions {
			callees[strings.TrimPrefix(module, "syncsh.")+"."+name] = fmt.Sprintf("require(%q).%s", module, name)
		}
	}
	for name, callee := range callees {
		if library, _, _ := strings.Cut(name, "."); slices.Contains(standardFunctions, name) || slices.Contains(standardFunctions, library) {
			continue
		}
		// The Lua function acting_as forwards its extra arguments to the function that it calls, so
		// it must not warn about them.
		if name == "acting_as" {
			continue
		}
		if got := stderrOf(t, callee+"(nil, nil, nil, nil, nil, nil, nil, nil)"); !strings.Contains(got, "warning: a.lua:1: "+name+": argument #") {
			t.Errorf("%s needs a luastd.Usage; with eight arguments: %s", name, got)
		}
	}
	for _, u := range slices.Concat(luastd.CommonUsages, luastd.ClientUsages) {
		if callees[u.Name()] == "" {
			t.Errorf("%s does not exist", u.Call)
		}
	}
}
