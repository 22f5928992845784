package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/luafsm"
)

// examplePrelude is the first line of each example.
const examplePrelude = `local X = object "x" function X:init() self.n, self.list = 0, {2, 1} end ` +
	`function X.replicated:inc() self.n = self.n + 1 end function X.query:get() return self.n end function X:show() end` + "\n"

// failing has an example for each error of the linter, with a part of the message. Loading the script
// fails, or else calling x:m does. The errors about local methods occur on a client, and have their
// examples in cmd/syncsh/testdata/script/lint_ignore.txtar.
var failing = []struct{ line, message string }{
	{`function X.replicated:m() count = 1 end`, "assignment to global 'count'; declare it local"},
	{`function X.replicated:m() n = 1 end`, "assignment to global 'n'; write self.n"},
	{`local n = 0 function X.replicated:m() n = n + 1 end`, "assignment to top-level variable 'n'"},
	{`function X.query:m() return table.with_index(self, "by_n"):count() end`, `x has no index "by_n"; it declares none`},
	{`object("y", {indexes = {t = {by_a = {"a"}}, u = {by_b = {"b"}}}}) object("z", "y") function X.query:m() table.with_index(z, "by_c") end`, `z has no index "by_c"; it declares by_a, by_b`},
	{`function X.replicated:m() foo() end`, "unknown name 'foo'"},
	{`function X.replicated:m() foo:bar() end`, "unknown name 'foo'"},
	{`function X.replicated:m() return foo.bar end`, "unknown name 'foo'"},
	{`function X.replicated:m() foo[1] = 2 end`, "unknown name 'foo'"},
	{`function X.replicated:m() return 1 + foo end`, "unknown name 'foo'"},
	{`function X.replicated:m() return -foo end`, "unknown name 'foo'"},
	{`function X.replicated:m() return #foo end`, "unknown name 'foo'"},
	{`function X.replicated:m() return "a" .. foo end`, "unknown name 'foo'"},
	{`function X.replicated:m() return 1 < foo end`, "unknown name 'foo'"},
	{`function X.replicated:m() for _ = 1, foo do end end`, "unknown name 'foo'"},
	{`function X.replicated:m() for _ in pairs(list) do end end`, "unknown name 'list'; write self.list"},
	{`function X.replicated:m() for _ in ipairs(list) do end end`, "unknown name 'list'; write self.list"},
	{`function X.replicated:m() table.insert(list, 1) end`, "unknown name 'list'; write self.list"},
	{`function X.replicated.m(by) self.n = by end`, "unknown name 'self'; define the method with a colon"},
	{`function X.replicated:m() return string.trim("") end`, "unknown name 'string.trim'"},
	{`function X.replicated:m() http.get("") end`, "unknown name 'http'"},
	{`function X.replicated:m() return os.time() end`, "os.time: not available in replicated code"},
	{`function X.replicated:m() return os.date() end`, "os.date: not available in replicated code; use format or date of the module syncsh.time"},
	{`function X.replicated:m() return string.pack("i", 1) end`, "string.pack: not available in replicated code"},
	{`function X.replicated:m() return utf8.len("") end`, "utf8: not a global"},
	{`function X.replicated:m() require("other") end`, "require: call it at the top"},
	{`require("lib/other")`, "require: separate directories with dots"},
	{`local started = now()`, "now: not available while the script is loaded"},

	{`object "while"`, "object: 'while' is a name of the language"},
	{`function X.replicated:m() object "y" end`, "objects are defined when the script is loaded"},
	{`function X.replicated:m(name) object(name, "x") end`, "objects are defined when the script is loaded"},
	{`object("y", "nothing")`, "no script defines nothing"},
	{`object("y", 2)`, "the second argument must be an options table"},
	{`object("y", {2})`, "options must be named"},
	{`object("y", {versoin = 2})`, "unknown option 'versoin'"},
	{`object("y", {version = 1.5})`, "version must be a positive integer"},
	{`function X.replicate:m() end`, "a method must be defined as"},
	{`function X.query.inc(self) end`, "x:inc is defined twice"},
	{`function x:m() end`, "X is the variable that defines object x"},
	{`object "y" function y:m() end`, "cannot add methods to y without its definition"},

	{`function X.replicated:m() X:init() end`, "init can't be called"},
	{`function X.replicated:m() X:inc() end`, "the definition of x has no state"},
	{`function X.replicated:m() self:nosuch() end`, "x has no method 'nosuch'"},
	{`function X.replicated:m() self:show() end`, "x:show is a local method"},
	{`function X.replicated:m() X.show(self) end`, "x:show is a local method"},
	{`function X.query:m() self:inc() end`, "a query can't call it"},
	{`local function f() x:inc() end function X.query:m() f() end`, "a query can't call it; x:m makes this call indirectly"},
	{`function X.query:m() self.n = 1 end`, "query methods can't change state"},
	{`function X.query.m(self) self.n = 1 end`, "query methods can't change state"},
	{`function X.query:m() table.sort(self.list) end`, "table.sort: query methods can't change state"},
	{`function X.query:m() setmetatable(self.list, {}) end`, "setmetatable: query methods can't change state"},
	{`function X.query:m() emit("a") end`, "emit: not available in query methods"},
	{`local function f() cancel(1) end function X.query:m() f() end`, "cancel: not available in query methods; x:m makes this call indirectly"},
	{`function X.replicated:m() self.get = 1 end`, "x.get can't be assigned"},
	{`function X.replicated:m() table.insert(self.list, 0, 1) end`, "list indexes start at 1"},
	{`function X.replicated:m() after(1, function() end) end`, "after: takes the name of a replicated method"},
	{`function X.replicated:m() after(1, self.inc) end`, "after: takes the name of a replicated method"},
	{`function X.replicated:m() after(1, "get") end`, "after: x has no replicated method 'get'"},
}

func example(line string) []command.Script {
	return []command.Script{{Name: "x.lua", Source: examplePrelude + line}}
}

// runUnchecked deploys a script without the linter, and calls x:m if there is such a method. It returns
// the first failure, or else the last result.
func runUnchecked(s command.Script) command.Result {
	m := luafsm.NewCurrent(luafsm.Options{})
	r := deploy(m, s.Name, s.Source)
	if r.Code != command.CodeOK {
		return r
	}
	none := codec.AppendArrayLen(nil, 0)
	methods, _ := m.Try(command.AppendTick(nil), 1, false).Before.Methods("x")
	switch methods["m"] {
	case command.Replicated:
		return apply(m, command.AppendCall(nil, 0, 0, "x", "m", none))
	case command.QueryOnly:
		v := m.Publish()
		defer v.Release()
		return decode(luafsm.NewQuerier().Query(v, command.AppendQuery(nil, "x", "m", none), nil))
	}
	return r
}

// The linter may refuse a line only if the state machine would fail at that line.
func TestErrorsFailWithoutTheLinter(t *testing.T) {
	for _, c := range failing {
		scripts := example(c.line)
		if found := Check(scripts, nil); len(found) != 1 || found[0].Line != 2 || !strings.Contains(found[0].Text, c.message) {
			t.Errorf("%s\nthe linter finds %v, want %q on line 2", c.line, found, c.message)
		}
		if r := runUnchecked(scripts[0]); r.Code == command.CodeOK || !strings.Contains(r.Message, "x.lua:2:") {
			t.Errorf("%s\nthe state machine responds with %v %q, want a failure on line 2", c.line, r.Code, r.Message)
		}
	}
}

// These lines resemble the failing ones, but run. The linter must not even warn.
func TestLinesThatRunAreAccepted(t *testing.T) {
	for _, line := range []string{
		`function X.replicated.m(self, by) self:inc() self:added() end function X.query.added(self) return self.n end`,
		`function X.replicated.m(this) this.n = 1 end`,
		`local Y = object("y", {version = 2}) function Y.init(self) self.n = 1 end function Y.migrate(self, from) end`,
		`local function define(name) local R = object(name) function R.query:one() return 1 end end define("y") function X.query:m() return y:one() end`,
		`local function define(name) object(name, {strict = true}) end define("y") object("z", "y")`,
		`local function define() object "y" end define()`,
		`local function define(name) local R = object(name) function R:wait() pending = http.get("") end end define("y")`,
		`for _, name in ipairs{"y", "z"} do object(name, "x") end function X.replicated:m() y:inc() end`,
		`local define = object define("y", "x") function X.replicated:m() y:inc() end`,
		`local Y = object("y", {indexes = {t = {by_a = {"a"}}}}) function Y:init() self.t = {} table.with_index(self, "by_a") end`,
		`local Y = object("y", {indexes = {t = {["by_" .. "a"] = {"a"}}}}) function Y:init() self.t = {} table.with_index(self, "by_a") end`,
		`local of_t = {by_a = {"a"}} local Y = object("y", {indexes = {t = of_t}}) function Y:init() self.t = {} table.with_index(self, "by_a") end`,
		`local key = "indexes" local Y = object("y", {[key] = {t = {by_a = {"a"}}}}) function Y:init() self.t = {} table.with_index(self, "by_a") end`,
		`local options = {version = 2} object("y", options)`,
		`local prototype = "x" object("y", prototype) function X.replicated:m() y:inc() end`,
		`local key = "version" object("y", {[key] = 2, other = nil}) object("z", nil)`,
		`local M = object "y" function M.query:get() end M = object "z" function M.query:get() end`,
		`if X then function X.query:m() return 1 end else function X.query:m() return 2 end end`,

		`function X.replicated:m() if ngx then ngx.log() end end`,
		`function X.replicated:m() return ngx and ngx.now() or now() end`,
		`function X.replicated:m() if type(jit) == "table" then return jit.version end end`,
		`local jit = jit`,
		`local engine = jit if engine then engine.off() end`,
		`local new = table.new or function() return {} end function X.query:m() return new() end`,
		`function X.query:m() if string.trim then return string.trim("") end end`,
		`local function clock(here) if here then return os.time() end return now() end function X.query:m() clock() end function X:wait() clock(true) end`,
		`local lib = {} function lib.fetch() return http.get("") end return lib`,
		`local function load_module() return require("utf8") end load_module()`,
		`local n, lib = 0, {} function lib.count() n = n + 1 end lib.count() function X.query:m() return n end`,

		`local function read(bump) if bump then x:inc() end return x.n end function X.query:m() read() end function X.replicated:r() read(true) end`,
		`local function tell(loud) if loud then emit("a") end end function X.query:m() tell() end X.replicated.r = function() tell(true) end`,
		`function X.query:five() return 5 end function X.query:m() return X.query:five() end`,
		`function X.query.twice(n) return 2 * n end function X.query:m() return self.twice(5) end`,
		`function X.replicated:m() return table.remove(self.list, 0) end`,
	} {
		scripts := example(line)
		if r := runUnchecked(scripts[0]); r.Code != command.CodeOK {
			t.Errorf("%s\nthe example fails: %s", line, r.Message)
		}
		if errors, warnings := Check(scripts, nil), Warnings(scripts); len(errors)+len(warnings) > 0 {
			t.Errorf("%s\ngot %v %v, want nothing", line, errors, warnings)
		}
	}
}

// Reading an unknown name does not fail, but yields nil, which may end up in the state.
func TestUnknownNameThatIsOnlyRead(t *testing.T) {
	for line, want := range map[string]string{
		`function X.replicated:m() self.n = totl end`: "x.lua:2:36: unknown name 'totl' is nil [unknown-name]",
		`function X.query:m() return list end`:        "x.lua:2:29: unknown name 'list' is nil; write self.list [unknown-name]",
		`function X.query:m() return math.maxint end`: "x.lua:2:29: unknown name 'math.maxint' is nil [unknown-name]",
		`function X.query:m(v) return v == null end`:  "x.lua:2:35: unknown name 'null' is nil; write nil [unknown-name]",
	} {
		scripts := example(line)
		if errors := Check(scripts, nil); len(errors) > 0 {
			t.Errorf("%s: got the errors %v", line, errors)
		}
		if got := strings.Join(diag.Messages(Warnings(scripts)), "\n"); got != want {
			t.Errorf("%s\n got %s\nwant %s", line, got, want)
		}
	}
}

func TestCommentSilencesErrors(t *testing.T) {
	for _, c := range failing {
		for _, comment := range []string{" -- syncsh: ignore", " -- syncsh: ignore invalid-script"} {
			if found := Check(example(c.line+comment), nil); len(found) > 0 {
				t.Errorf("%s%s: got %v", c.line, comment, found)
			}
		}
	}
	for line, want := range map[string]string{
		"count = 1 -- syncsh: ignore no-migrate":   "x.lua:2:1: assignment to global",
		"count = 1 -- syncsh: ignore\ntotal = 2":   "x.lua:3:1: assignment to global",
		"count = '-- syncsh: ignore'":              "x.lua:2:1: assignment to global",
		"count = = 1 -- syncsh: ignore":            "x.lua:2:9: syntax error",
		"count = 1 do break end -- syncsh: ignore": "x.lua:2:1: no loop to break",
	} {
		if got := fmt.Sprint(Check(example(line), nil)); !strings.HasPrefix(got, "["+want) {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}
