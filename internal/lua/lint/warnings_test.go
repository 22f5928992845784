package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

func formatFindings(findings []luafsm.Finding) string {
	var lines []string
	for _, f := range findings {
		lines = append(lines, strings.TrimPrefix(f.String(), "s.lua:"))
	}
	return strings.Join(lines, "\n")
}

// expectFindings runs the given lint function on each of the cases, which map Lua source to the
// expected finding. The source is appended to the declaration of an object S with the given
// options. If the expected text is empty, there must be no finding. Otherwise there must be exactly
// one, and it must start with that text.
func expectFindings(t *testing.T, check func([]command.Script) []luafsm.Finding, options string, cases map[string]string) {
	t.Helper()
	for source, want := range cases {
		got := formatFindings(check([]command.Script{{Name: "s.lua", Source: "local S = object('s', {" + options + "})\n" + source}}))
		if !strings.HasPrefix(got, want) || want == "" && got != "" || strings.Contains(got, "\n") {
			t.Errorf("%s\n got %s\nwant %s", source, got, want)
		}
	}
}

func TestWarnings(t *testing.T) {
	const wipe = "\nfunction S.replicated:wipe(x) end"
	expectFindings(t, Warnings, "version = 2", map[string]string{
		"---@private" + wipe:                                              "2:4: @private has no effect: clients can call wipe unless its object has {strict = true}",
		"--@private" + wipe:                                               "2:3: @private has no effect: clients can call wipe",
		"---@private\nS.query.peek = function(self) end":                  "2:4: @private has no effect: clients can call peek",
		"local function f(self) end\n---@private\nS.query.peek = wrap(f)": "3:1: @private applies to nothing",
		"local R = S.replicated\n---@private\nfunction R:wipe() end":      "3:4: @private has no effect: clients can call wipe",
		"local all = {}\n---@private\nfunction all.wipe() end\nfor k, f in pairs(all) do S.query[k] = f end": "3:1: @private applies to nothing",
		"---@private\nlocal function helper() end" + wipe:                                                    "",
		"--@param x string" + wipe:   "2:3: @param: has no effect in this form",
		"---@return string\n" + wipe: "2:1: @return applies to nothing",
		"---@retrun string" + wipe:   "2:4: @retrun: unknown annotation; did you mean @return?",
		"---@author me" + wipe:       "",

		"function S:migarte(from) end":                          "2:12: s:migarte is a local method, which a deploy never runs; did you mean migrate?",
		"function S.replicated:migration(from) end":             "2:23: s:migration is a replicated method",
		"function S:__init() end":                               "2:12: s:__init is a local method, which a deploy never runs; did you mean init?",
		"function S:init() end function S:initialize() end":     "",
		"function S.query:migrated() end function S:unit() end": "",
	})
	expectFindings(t, Warnings, "strict = true", map[string]string{"---@private" + wipe: ""})
	expectFindings(t, func(s []command.Script) []luafsm.Finding { return Check(s, nil) }, "version = 2", map[string]string{
		"function S:migarte() self.n = 1 end": "2:27: local methods can't change state; did you mean function S:migrate(...)?",
	})
}

func TestDiscardedValues(t *testing.T) {
	const timer = "function S.replicated:m(a) end\nfunction S.replicated:n() "
	expectFindings(t, Warnings, "version = 2", map[string]string{
		`local Z = object "z", {strict = true}`:                 "2:11: the value after the call to object is ignored",
		`local Z, options = object "z", {}`:                     "",
		"function S.replicated:reset() self = {} end":           "2:31: assigning to self does not change the object",
		"local function new(self) self = {} end":                "",
		"function S:init() return {items = {}} end":             "2:1: the result of init is ignored",
		"function S:migrate() return {v = 1} end":               "2:1: the result of migrate is ignored",
		"function S:init() pcall(function() return {} end) end": "",
		timer + `after(1, "m", 1, 2) end`:                       "3:27: after: argument #4 is ignored; the usage is s:m(a)",
		timer + `after("m", 1) end`:                             `3:27: after: the delay comes first, as in after(seconds, "m", ...)`,
		timer + `after(1, "m", 1) end`:                          "",
	})
	expectFindings(t, Warnings, "version = 2, stepwise = true", map[string]string{
		"function S:migrate() return {at = 1} end":               "",
		"function S:migrate(_, k) return next(self.rows, k) end": "",
		"function S:migrate(_, k) return k, 'b' end":             "2:1: only the first result of migrate is kept",
		"function S:migrate(_, k, name) end":                     "2:12: s:migrate gets only the old version and one cursor, so 'name' is always nil",
	})
}

// A method gets the same warnings however it is defined. What Check rejects in the usual form is
// a warning in the others.
func TestFormsOfMethods(t *testing.T) {
	for _, form := range []string{
		"S%s.%s = function(self) %s end",
		"S%s['%s'] = function(self) %s end",
		"local T = S%s function T:%s() %s end",
		"local T = S%s function T.%s(self) %s end",
		"local function f(self) %[3]s end S%[1]s.%[2]s = f",
		"local f = function(self) %[3]s end S%[1]s.%[2]s = f",
	} {
		for _, c := range []struct{ table, name, body, want string }{
			{"", "migrate", "return false", "does not make migrate fail"},
			{"", "init", "return {}", "the result of init is ignored"},
			{".replicated", "m", "self = {}", "assigning to self"},
			{".query", "m", "self.n = 1", "query methods can't change state"},
			{"", "m", "local t = self.t t.n = 1", "is a copy of the state"},
			{".replicated", "m", "self.n = 1 return false", ""},
			{"", "m", "sleep(1) return os.time()", ""},
		} {
			source := "local S = object('s', {version = 2})\n" + fmt.Sprintf(form, c.table, c.name, c.body)
			given := []command.Script{{Name: "s.lua", Source: source}}
			if got := formatFindings(Warnings(given)); !strings.Contains(got, c.want) || c.want == "" && got != "" || strings.Contains(got, "\n") {
				t.Errorf("%s\n got %s\nwant %s", source, got, c.want)
			}
			if got := formatFindings(Check(given, nil)); got != "" && !strings.Contains(c.body, "sleep") {
				t.Errorf("%s\nis rejected: %s", source, got)
			}
		}
	}
}

// In the cluster, a result is a copy only if the method makes one.
func TestChangedResultsInTheCluster(t *testing.T) {
	deployed := []command.Script{{Name: "s.lua", Source: `local S = object "s"
		function S.query:get(k, default) if not self[k] then return default end return copy(self[k]) end
		function S.query:live(k) if k then return self[k] end return copy(self.t) end
		function S.query:reused(k) if not k then return copy(self.t) end k = self[k] return k end`}}
	for source, warns := range map[string]bool{
		`s:get("t").x = 7`:                             true,
		`table.insert(s:get("t", {}).list, 7)`:         true,
		`local t = s:get("t") t.x = 7`:                 true,
		`local t = s:get("t") t.x = 7 s.t = t`:         false,
		`s:get("t", s.other).x = 7`:                    false,
		`s:get(...).x = 7`:                             false,
		`s:live("t").x = 7`:                            false,
		`s:reused().x = 7`:                             false,
		`local t = s.t t.x = 7`:                        false,
		`local s = {get = rawget} s:get("t").x = 7`:    false,
		`local t = s:get("t") t = s.t t.x = 7`:         false,
		`for _, r in pairs(s:get("t")) do r.x = 7 end`: true,
	} {
		if got := strings.Join(ChunkWarnings(source, 0, Called{Scripts: deployed}), "\n"); strings.Contains(got, "is a copy of the state") != warns {
			t.Errorf("%s: got %q", source, got)
		}
	}
}

func TestBuiltInModuleCalls(t *testing.T) {
	const query = "local h = require 'syncsh.hash'\nfunction S.query:m() "
	expectFindings(t, Warnings, "", map[string]string{
		query + "return h.md5('a') end":    "3:31: module syncsh.hash has no function 'md5'",
		query + "return h.sha256('a') end": "",
	})
}

func TestCursors(t *testing.T) {
	expectFindings(t, Cursors, "version = 2", map[string]string{
		"function S:migrate(from, cursor) end": "2:12: migrate has the parameter 'cursor', but runs only once",
		"function S:migrate(from, ...) end":    "",
		"S.migrate = function(self, from) end": "",
	})
	expectFindings(t, Cursors, "stepwise = true", map[string]string{"function S:migrate(from, cursor) end": ""})
}

func TestResults(t *testing.T) {
	const m = "function S.query:m(...) "
	expectFindings(t, Results, "strict = true", map[string]string{
		m + "for i = 1, 2 do if i then return nil, 'banned' end end end":                                  "2:18: s:m returns 2 results but declares 0",
		"---@return any a, any b\n" + m + "return 1, 2, 3 end":                                            "3:18: s:m returns 3 results but declares 2",
		"---@return nil\n" + m + "return 1 end":                                                           "3:18: s:m returns a result but declares ---@return nil",
		"local function two() return 1, 2 end\n" + m + "return 0, two() end":                              "3:18: s:m returns 3 results",
		"---@private\nfunction S.query:two() return 1, 2 end\n" + m + "return self:two() end":             "4:18: s:m returns 2 results",
		"---@private\nfunction S.query:two() return 1, 2 end\n" + m + "return S.query.two(self) end":      "4:18: s:m returns 2 results",
		"---@private\nfunction S.query:two() return 1, 2 end\n" + m + "local o = self return o:two() end": "4:18: s:m returns 2 results",
		m + "return unpack(self.list) end":                                                                "2:18: s:m returns any number of results",
		"---@return integer id, nil if full\n" + m + "return self.id end":                                 "3:18: s:m returns fewer than the 2 results",
		"---@return integer id # or, nil if full\n" + m + "return self.id end":                            "",
		"---@return any a, any b\n" + m + "if self.a then return 1 end return 1, 2 end":                   "",
		"---@return any a, any b\n" + m + "return require('pair').get() end":                              "",
		"---@return integer id, string? err\n" + m + "return 1, nil end":                                  "",
		"---@return boolean ok, true if added\n" + m + "return false end":                                 "3:18: s:m returns fewer than the 2 results",
		"---@return any ...\n" + m + "return ... end":                                                     "",
		"---@return any\n---@return any\n" + m + "return 1, 2 end":                                        "",
		"local Q = S.query\nfunction Q:m() return 1, 2 end":                                               "3:12: s:m returns 2 results",
		m + "return string.match(self.s, \"(%w+)=(%w+)\") end":                                            "2:18: s:m returns 2 results",
		m + "local match = string.match return match(self.s, \"(a)()\") end":                              "2:18: s:m returns 2 results",
		m + "return self.s:find(\"=\") end":                                                               "2:18: s:m returns 2 results",
		m + "return self.s:find(self.t, 1, true) end":                                                     "2:18: s:m returns 2 results",
		m + "return self.s:find(\"(=)\") end":                                                             "2:18: s:m returns 3 results",
		m + "return caller() end":                                                                         "2:18: s:m returns 2 results",
		m + "return math.modf(1.5) end":                                                                   "2:18: s:m returns 2 results",
		m + "return assert(caller()) end":                                                                 "2:18: s:m returns 2 results",
		m + "return select(2, 1, 2, 3) end":                                                               "2:18: s:m returns 2 results",
		m + "return self.s:byte(1, -1) end":                                                               "2:18: s:m returns any number",
		m + "return pcall(caller) end":                                                                    "2:18: s:m returns 3 results",
		m + "return self.s:match(\"%((%w+)[(]%b()%f[(]\") end":                                            "",
		m + "return select(2, caller()) end":                                                              "",
		m + "return select('#', ...) end":                                                                 "",
		m + "return select(-1, ...) end":                                                                  "",
		m + "return self.s:gsub(\"a\", \"b\") end":                                                        "",
		m + "return assert(self.n, \"no n\") end":                                                         "",
		m + "return users:find(\"ann\") end":                                                              "",
		m + "local T = {} function T:find() end return T:find(\"a\") end":                                 "",
		m + "local caller = self.f return caller() end":                                                   "",
		m + "return 1, nil end":                                                                           "",
		m + "local function f() return 1, 2 end return (f()) end":                                         "",
		m + "return self:m() end":                                                                         "",
		"function S:m() return 1, 2 end":                                                                  "",
	})
}

func TestBuiltinScriptsHaveNoWarnings(t *testing.T) {
	if got := formatFindings(append(Warnings(scripts.All()), Results(scripts.All())...)); got != "" {
		t.Error(got)
	}
}

func TestStrictAnnotation(t *testing.T) {
	expectFindings(t, Warnings, "", map[string]string{
		"---@strict":           "2:4: @strict has no effect",
		"  -- @strict":         "2:6: @strict has no effect",
		"-- not @strict today": "",
	})
	expectFindings(t, Warnings, "strict = true", map[string]string{"-- @strict": ""})
}

func TestFractionalRandomBounds(t *testing.T) {
	expectFindings(t, Warnings, "", map[string]string{
		"function S.replicated:m() return random(0.5, 1.5) end":     "2:34: random: the fraction of a bound is ignored",
		"function S.replicated:m() return math.random(-0.5, 2) end": "2:39: math.random: the fraction of a bound is ignored",
		"function S.replicated:m() return random(1.0, 1e3) end":     "",
	})
}

func TestObjectsAtLoad(t *testing.T) {
	expectFindings(t, Warnings, "", map[string]string{
		"local all = {s}": "2:14: s is nil here",
		"local s = s":     "2:11: s is nil here",
		"local function all() return {s} end local list = all()":                           "2:30: s is nil here",
		"pcall(function() return s end)":                                                   "2:25: s is nil here",
		"local get = function() return s.n end":                                            "",
		"local function get() return s.n end S.query.get = get":                            "",
		"local function wrap() return function() return s.n end end S.query.get = wrap()":  "",
		"local function f(n) return n or s.n end f(1) function S.query:m() return f() end": "",
	})
}

func TestDefinitionUsedAsState(t *testing.T) {
	const init = "function S:init() self.n = 0 end\n"
	expectFindings(t, Warnings, "", map[string]string{
		"function S.replicated:m() S.n = 1 end":        "2:29: S is the definition of s, which has no state; write self.n",
		"function S.query:m() return S.n end":          "2:31: S is the definition",
		"function S.replicated:m(k) S.rows[k] = 1 end": "2:30: S is the definition",
		"local function reset() S.n = 0 end":           "2:26: S is the definition",
		init + "local function get() return S.n end":   "3:31: S is the definition",
		"local function define(f) S.query.get = f end": "",
	})
	expectFindings(t, func(s []command.Script) []luafsm.Finding { return Check(s, nil) }, "", map[string]string{
		init + "function S.replicated:m(x) S.n = x end": "",
	})
}

// A method that is not called with a colon must exist too, in the table that it is taken from.
func TestMethodsAsFields(t *testing.T) {
	const methods = "function S.query:left() end function S.replicated:take() end function S:show() end\n"
	expectFindings(t, Warnings, "", map[string]string{
		methods + "function S.query:m() S.query.gone(self) end":                 "3:30: s has no method 'gone'",
		methods + "function S.query:m() pcall(S.query.gone, self) end":          "3:36: s has no method 'gone'",
		methods + "function S.query:m() self.gone(self) end":                    "3:27: s has no method 'gone'",
		methods + "function S:m() S.gone(self) end":                             "3:18: s has no method 'gone'",
		methods + "function S.replicated:m() S.query.take(self) end":            "3:35: S.query.take is nil: s:take is another kind of method",
		methods + "function S:m() S.left(self) end":                             "3:18: S.left is nil",
		methods + "function S:m() S.show(self) S.query.left(self) end":          "",
		methods + "function S.replicated:m() S.replicated.take(self) end":       "",
		"S.query['a' .. 'b'] = print function S.query:m() S.query.ab(self) end": "",
	})
}

// Advice about init and migrate must not lead to other code that fails.
func TestCallsOfSpecialMethods(t *testing.T) {
	const init = "function S:init() self.n = 0 end\n"
	expectFindings(t, Warnings, "", map[string]string{
		init + "function S.replicated:m() S.init(self) end":               "3:29: init can't be called",
		init + "function S.replicated:m() self.init(self) end":            "3:32: init can't be called",
		"function S.replicated:m(f) self.init = f return self.init() end": "",
	})
	expectFindings(t, func(s []command.Script) []luafsm.Finding { return Check(s, nil) }, "", map[string]string{
		init + "function S.replicated:m() S:init() end": "3:29: init can't be called",
	})
	source := "local S = object 's'\nfunction S.migrate(from) emit('x') end"
	if findings := Check([]command.Script{{Name: "s.lua", Source: source}}, nil); len(findings) != 1 {
		t.Errorf("expected only the finding about the dot, got %v", findings)
	}
}

func TestNamedAsync(t *testing.T) {
	expectFindings(t, Warnings, "", map[string]string{
		"function S:init() self.async = false end":             "2:24: client Lua and local methods can't use a field named async",
		"function S.replicated:async() end":                    "2:23: client Lua and local methods can't use a method named async",
		"function S:init() self.options = {async = true} end":  "",
		"function S.replicated:m() self.options.async = 1 end": "",
		"function S.replicated:m() self.async = nil end":       "",
		"function S:m() return self.async:m() end":             "",
	})
}

func TestOverriddenTypes(t *testing.T) {
	const m = "\nfunction S.replicated:m(x) end"
	cases := map[string]string{}
	for annotations, want := range map[string]string{
		"---@generic T extends integer\n---@param x T":                                  "2:15: @generic: 'extends integer' is only a remark",
		"---@generic T integer\n---@param x T":                                          "2:15: @generic: 'integer' is only a remark",
		"---@generic T: integer, T\n---@param x T":                                      "2:4: @generic: type parameter 'T' is declared twice",
		"---@alias L<T: integer> T[]\n\n---@param x {a: L<string>}":                     "4:4: @param: string does not meet the constraint T: integer of L",
		"---@class P\n---@field [string] integer\n---@field [string] string":            "4:4: @field: the type of [string] is not enforced",
		"---@param x {[number]: string, [integer]: boolean}":                            "2:4: @param: the type of [integer] is not enforced",
		"---@param x integer | any positive count":                                      "2:23: @param: 'any' after | is a type",
		"---@param x integer | number of seats":                                         "2:23: @param: 'number' after | is a type",
		"---@param x integer|number # seats":                                            "",
		"---@param x any|nil":                                                           "",
		"---@param x string | number the id":                                            "",
		"---@generic T the element\n---@param x T":                                      "",
		"---@alias L<T: number> T[]\n\n---@generic U: integer\n---@param x L<U>|L<1|2>": "",
		"---@class A\n---@field a string\n---@class B: A\n---@field b string\n---@alias L<T: A> T[]\n\n---@param x L<B>": "",
		"---@param x {[integer]: boolean, [number]: string}":                                                             "",
		"---@class A\n---@field [string] any\n---@class B: A\n---@field [string] string":                                 "",
	} {
		cases[annotations+m] = want
	}
	expectFindings(t, Warnings, "strict = true", cases)
}

func TestPastedAnnotations(t *testing.T) {
	const m = "\nfunction S.replicated:m(x) end"
	expectFindings(t, Warnings, "strict = true", map[string]string{
		"---\u00a0@private" + m:                       "2:4: @private: has no effect after the character U+00A0",
		"---\u200b@param x integer" + m:               "2:4: @param: has no effect after the character U+200B",
		"--\u2014@private" + m:                        "2:3: @private: has no effect after the character U+2014",
		"---\uff20private" + m:                        "2:4: @private: has no effect after the character U+FF20",
		"--- \ufe6bparam x integer" + m:               "2:4: @param: has no effect after the character U+FE6B",
		"--- \u201c@private\u201d hides a method" + m: "",
	})
}
