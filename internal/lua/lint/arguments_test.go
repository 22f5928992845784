package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

func warningsOf(source string) string {
	return fmt.Sprint(Warnings([]command.Script{{Name: "a.lua", Source: source}}))
}

func inMethod(body string) string {
	return "local A = object 'a'\nfunction A.replicated:m(x)\n" + body + "\nend"
}

func TestIgnoredArguments(t *testing.T) {
	for source, want := range map[string]string{
		inMethod(`return json.encode(x, {indent = 2})`):                        `[a.lua:3:13: json.encode: argument #2 is ignored; the usage is json.encode(v)]`,
		inMethod(`local encode = json.encode return encode(x, 1)`):             `json.encode: argument #2 is ignored`,
		inMethod(`return table.range(x, {revers = true})`):                     `table.range: unknown option "revers"`,
		inMethod(`return table.range(x, "a")`):                                 `argument #2 must be a table, not a string`,
		`object("a", {strict = "false"})`:                                      `option "strict" must be a boolean, not a string`,
		`object("a", "counter", {version = 2})`:                                `object: argument #3 is ignored`,
		`local t = require("syncsh.time") t.time{year = 1, minute = 2}`:        `unknown option "minute"`,
		`local A = object "a" function A:m() after(1, print, {renew = 1}) end`: `after: unknown option "renew"`,
		`local function f() watch{topic = "a", form = 0} end`:                  `watch: unknown option "form"`,
		`local function f() watch{query = "a:b()", on_error = 1} end`:          `option "on_error" must be a function`,
		`local cron = require("syncsh.cron") cron.date(0, nil, "UTC")`:         `cron.date: argument #3 is ignored`,
		inMethod(`self:m(1, 2)`):                                               `a:m: argument #2 is ignored; the usage is a:m(x)`,
		inMethod(`return string.rep("x", 3, ",")`):                             `string.rep: argument #3 is ignored`,
		inMethod(`return x:rep(3, ",")`):                                       `string.rep: argument #3 is ignored`,
		inMethod(`return math.log(8, 2)`):                                      `math.log: argument #2 is ignored`,
		inMethod(`return xpcall(x, x, 1)`):                                     `xpcall: argument #3 is ignored`,

		inMethod(`counter.async:inc(1)`):                               `a.lua:3:15: counter.async is nil here`,
		inMethod(`pcall(self.async.m, self.async)`):                    `self.async is nil here`,
		"local function f() kv.async:set(1, 2) end " + inMethod(`f()`): `kv.async is nil here`,
		inMethod(`self.async = "yes" return self.async:upper()`):       `can't use a field named async`,

		// The linter must not warn about any of the following calls.
		`local A = object "a" local function f() kv.async:set(1, 2) end function A:m() f() self.async:m() end`: `[]`,
		inMethod(`self:m(1) other:m(1, 2) x:m(1, 2)`):                                                          `[]`,
		`local A = object "a" function A.query:m(...) self:m(1, 2) end`:                                        `[]`,
		inMethod(`return json.encode(x:gsub("a", "b"))`):                                                       `[]`,
		inMethod(`after(1, "m", {any = 1})`):                                                                   `[]`,
		inMethod(`local now = x return now(1)`):                                                                `[]`,
		inMethod(`local f = now f = x return f(1)`):                                                            `[]`,
		inMethod(`return x:sub(1, 2, 3), tostring(x:find("a")), x:rep(2)`):                                     `[]`,
		`local function helper() after(1, "m", {any = 1}) end`:                                                 `[]`,
		`local time = require("my.time") time.format(1, "%d")`:                                                 `[]`,
	} {
		if got := warningsOf(source); !strings.Contains(got, want) {
			t.Errorf("%s\ngot  %s\nwant %s", source, got, want)
		}
	}
	if got := Arguments(scripts.All()); len(got) > 0 {
		t.Errorf("the built-in objects have warnings: %v", got)
	}
}

func TestCronUsagesMatchTheModule(t *testing.T) {
	module, _ := scripts.Module(scripts.Cron)
	for _, u := range luastd.CronUsages {
		if !strings.Contains(module.Source, "function "+u.Call) {
			t.Errorf("syncsh.cron does not define %s", u.Call)
		}
	}
	if n := strings.Count(module.Source, "\nfunction cron."); n != len(luastd.CronUsages) {
		t.Errorf("syncsh.cron has %d functions, but %d usages", n, len(luastd.CronUsages))
	}
}

// standardGlobals lists the globals that replicated code inherits from standard Lua. As in Lua,
// these functions ignore extra arguments.
var standardGlobals = strings.Fields(`assert error getmetatable ipairs next pairs pcall print rawequal rawget rawset require select
	setmetatable tonumber tostring type unpack xpcall math string utf8 bit32
	table.concat table.getn table.insert table.maxn table.remove table.sort`)

// The linter must have a usage string for every function that syncsh adds to Lua for replicated
// code. It must also warn about a call with too many arguments, unless the function is variadic.
func TestEveryFunctionChecksItsArguments(t *testing.T) {
	callees := map[string]string{"object": "object"}
	for _, name := range luafsm.Functions() {
		callees[name] = name
	}
	for module, functions := range luastd.Modules(nil) {
		for name := range functions {
			callees[strings.TrimPrefix(module, "syncsh.")+"."+name] = fmt.Sprintf("require(%q).%s", module, name)
		}
	}
	usages := slices.Concat(luastd.CommonUsages, luastd.ReplicatedUsages)
	for name, callee := range callees {
		if library, _, _ := strings.Cut(name, "."); slices.Contains(standardGlobals, name) || slices.Contains(standardGlobals, library) {
			continue
		}
		i := slices.IndexFunc(usages, func(u luastd.Usage) bool { return u.Name() == name })
		if i < 0 {
			t.Errorf("%s has no luastd.Usage", name)
			continue
		}
		got := warningsOf(inMethod(callee + "(x, x, x, x, x, x, x, x)"))
		if strings.Contains(got, name+": argument #") == strings.Contains(usages[i].Call, "...") {
			t.Errorf("%s with eight arguments: got %s", usages[i].Call, got)
		}
	}
	for _, u := range usages {
		if callees[u.Name()] == "" {
			t.Errorf("%s does not exist", u.Call)
		}
	}
}
