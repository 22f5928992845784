package luafsm

import (
	"encoding/json"
	"fmt"
	"os"
	osexec "os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// annotationForms lists the ways to write a type annotation that lua-language-server accepts
// without a warning. Each annotation describes a parameter x, and comes with sample Lua values for
// x. The values are checked twice: statically by the language server, and at run time by an object
// declared with strict = true. Both checks must accept the valid values and reject the invalid
// ones. The values in invalidAtRunTime need only be rejected by the run-time check.
var annotationForms = []struct {
	annotation                       string
	valid, invalid, invalidAtRunTime []string
}{
	{"---@param x integer", vals("1"), vals(`"1"`), vals("0.5")},
	{"--- @param x integer # spaced", vals("1"), vals(`"1"`), nil},
	{"---@param\tx\tinteger\t-- tabs", vals("1"), vals(`"1"`), nil},
	{"---@param x integer []", vals("{1}"), vals("1"), vals(`{"a"}`)},
	{"---@param x integer ?", vals("1", "nil"), vals(`"1"`), nil},
	{"---@param x ? integer", vals("1", "nil"), vals(`"1"`), nil},
	{"---@param x integer[][]", vals("{{1}}"), vals("1"), vals("{1}")},
	{"---@param x (string | integer)[]", vals(`{1, "a"}`), vals("1"), vals("{true}")},
	{"---@param x table <string, integer>", vals("{a = 1}"), vals("1"), vals(`{a = "b"}`)},
	{"---@param x [string, integer?]", vals(`{"a", 1}`, `{"a"}`), vals("1"), vals(`{"a", "b"}`)},
	{`---@param x "a\"b"|'c\n'|"'d'"`, vals(`'a"b'`, `"c\n"`, `"d"`), vals(`"a"`), nil},
	{"---@param x -1|0|true", vals("-1", "true"), vals("1", "false"), nil},

	{"---@class Priced\n---@field sku string\n---@field [\"unit price\"] number\n---@field ['end']? boolean\n\n---@param x Priced",
		vals(`{sku = "a", ["unit price"] = 2.5}`, `{sku = "a", ["unit price"] = 1, ["end"] = true}`), vals("1"), vals(`{sku = "a"}`, `{sku = "a", ["unit price"] = "1"}`)},
	{"---@class Pair\n---@field [1] string\n---@field [2] number\n\n---@param x Pair", vals(`{"a", 2.5}`), vals("1"), vals(`{"a"}`, `{1, 2}`, `{"a", 1, 2}`)},
	{"---@class Mixed\n---@field name string\n---@field [1] integer\n---@field [true]? string\n\n---@param x Mixed",
		vals(`{7, name = "a"}`, `{7, name = "a", [true] = "b"}`), vals("1"), vals(`{name = "a"}`, `{name = "a", ["[1]"] = 7}`, `{7, name = "a", [true] = 1}`)},
	{"---@class Open\n---@field [string] boolean\n---@field [integer] string\n\n---@param x Open", vals(`{"a", b = true}`), vals("1"), vals(`{true}`, `{b = "a"}`)},
	{`---@param x {[1]: string, [2]: integer}`, vals(`{"a", 1}`), vals("1"), vals(`{"a"}`)},
	{`---@param x {["a b"]: string; n?: integer,}`, vals(`{["a b"] = "a"}`), vals("1"), vals(`{n = 1}`)},
	{"---@class Post\n---@field public boolean\n---@field package string\n---@field private owner? string\n---@field protected number? integer\n\n---@param x Post",
		vals(`{public = true, package = "a"}`, `{public = true, package = "a", owner = "b", number = 1}`), vals(`{package = "a"}`, `{public = 1, package = "a"}`), nil},
	{"---@class Address\n---@field line-1 string\n\n---@param x Address", vals(`{["line-1"] = "a"}`), vals("{}"), nil},
	{"---@class Größe\n---@field höhe number\n\n---@param x Größe", vals(`{["höhe"] = 1}`), vals("{}"), nil},
	{"---@class Noted\n---@field a integer\n-- A note.\n--- More.\n---@field b integer\n\n---@param x Noted", vals("{a = 1, b = 2}"), vals("{a = 1}"), nil},
	{"--[[\n---@class Tag\n---@field old integer\n]]\nlocal _ = [==[\n---@class Tag\n---@field older integer\n]==]\n---@class Tag\n---@field new integer\n\n---@param x Tag",
		vals("{new = 1}"), vals("{}"), vals("{new = 1, old = 1}")},
	{"local _ = '--[[' .. \"\\\"--[[\"\n---@class (exact) Quoted\n---@field a integer\n\n---@param x Quoted", vals("{a = 1}"), vals("{}"), nil},

	{"---@param x {\n---  id: string, -- its name\n---  inner: {\n---    n: integer,\n---  },\n--- }", vals(`{id = "a", inner = {n = 1}}`), vals("1"), vals(`{id = "a", inner = {}}`)},
	{"---@alias Lines [\n--- string,\n--- integer,\n--- ]\n\n---@param x Lines", vals(`{"a", 1}`), vals("1"), vals(`{1, 1}`)},
	{"---@param x\n---| \"left\" # one\n--- The other one.\n---|>\"right\"", vals(`"left"`, `"right"`), vals(`"up"`), nil},
	{"---@param x integer\n---|+'\"all\"'", vals("1", `"all"`), vals(`"up"`), nil},
	{"---@class Door\n---@field state\n---| \"open\"\n---| \"shut\"\n---@field n? integer\n\n---@param x Door", vals(`{state = "shut"}`), vals(`{state = "ajar"}`), nil},
	{"---@param x string\n---@return\n---| \"yes\"\n---| \"no\"", vals(`"a"`), vals("1"), nil},

	{"---@class Page<T>\n---@field first T\n---@field rest? Page<T>\n\n---@param x Page<integer>", vals("{first = 1, rest = {first = 2}}"), nil, vals(`{first = "a"}`, `{first = 1, rest = {first = "a"}}`)},
	{"---@class Box<T>\n---@field item T\n\n---@class Crate: Box<string>\n\n---@param x Crate", vals(`{item = "a"}`), vals("1"), vals("{item = 1}")},
	{"---@alias Many<T> T[]\n\n---@param x Many<boolean>", vals("{true}"), nil, vals("{1}")},
	{"---@generic T: string\n---@param x T", vals(`"a"`), nil, vals("1")},
	{"---@class Id: string\n\n---@param x Id", vals(`"a"`), vals("1"), vals("{}")},
	{"---@class Point: {x: number}\n---@field y number\n\n---@param x Point", vals("{x = 1, y = 2}"), vals("1"), vals("{y = 2}")},
	{"---@class Node\n---@field leaf? Leaf\n---@field id integer\n\n---@class Leaf: Node\n\n---@param x Node", vals("{id = 1, leaf = {id = 2}}"), vals("{}"), vals("{id = 1, leaf = {}}")},
	{"---@class Hooks\n---@field a async fun(n: integer): ok: boolean, why: string\n---@field b fun<K>(k: K, ...): (K, ...)\n---@field c userdata\n\n---@param x string\n---@return ...", vals(`"a"`), vals("1"), nil},
}

func vals(list ...string) []string { return list }

// formScript returns a script with two methods. The method "put" has the given annotation, and the
// method value(n) returns the nth of the given values.
func formScript(annotation string, values []string) string {
	return fmt.Sprintf("local S = object('s', {strict = true})\n%s\nfunction S.replicated:put(x) end\nfunction S.query:value(n) return ({%s})[n] end", annotation, strings.Join(values, ", "))
}

// putTestValue calls the Lua method "put" of a script built by formScript, and returns the result.
// The argument of that call is values[i], where values is the list that was given to formScript.
func (r *rig) putTestValue(i int) command.Result {
	value := r.query(command.AppendQuery(nil, "s", "value", args(i+1)))
	if value.Code != command.CodeOK {
		r.t.Fatal(show(value))
	}
	return r.apply(command.AppendCall(nil, 0, 0, "s", "put", value.Values))[0]
}

func TestStrictReadsLanguageServerForms(t *testing.T) {
	for _, form := range annotationForms {
		r, values := newRig(t), slices.Concat(form.valid, form.invalid, form.invalidAtRunTime)
		if res := r.deploy("s.lua", formScript(form.annotation, values)); res.Code != command.CodeOK {
			t.Errorf("%s\n%s", form.annotation, show(res))
			continue
		}
		r.m = restored(t, r.m)
		for i, value := range values {
			want := command.CodeBadArgument
			if i < len(form.valid) {
				want = command.CodeOK
			}
			if res := r.putTestValue(i); res.Code != want {
				t.Errorf("%s\nwith %s: %q, want %v", form.annotation, value, show(res), want)
			}
		}
	}
}

// This test confirms that the table annotationForms agrees with the real lua-language-server. The
// server must warn about each call that passes one of the invalid values, and about nothing else.
func TestLanguageServerAgrees(t *testing.T) {
	effort.Integration(t)
	program, err := osexec.LookPath("lua-language-server")
	if err != nil {
		t.Skip("lua-language-server is not installed: conda-forge has it")
	}
	var lines []string
	invalidCalls := map[int]string{} // maps the zero-based line of each invalid call to its annotation
	for _, form := range annotationForms {
		lines = append(append(lines, strings.Split("do\n"+form.annotation, "\n")...), `local function put(x) error(x) end`)
		for i, value := range slices.Concat(form.valid, form.invalid) {
			if i >= len(form.valid) {
				invalidCalls[len(lines)] = form.annotation
			}
			lines = append(lines, "put("+value+")")
		}
		lines = append(lines, "end", "")
	}
	dir, report := t.TempDir(), filepath.Join(t.TempDir(), "report.json")
	if err := os.WriteFile(filepath.Join(dir, "forms.lua"), []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	// Ignore the exit status. The language server exits with 1, because it warns about the invalid
	// values.
	out, _ := osexec.Command(program, "--check="+dir, "--checklevel=Warning", "--check_format=json", "--check_out_path="+report, "--logpath="+t.TempDir()).CombinedOutput()
	var files map[string][]struct {
		Message string
		Range   struct{ Start struct{ Line int } }
	}
	if text, err := os.ReadFile(report); err != nil || json.Unmarshal(text, &files) != nil {
		t.Fatalf("no report: %v\n%s%s", err, text, out)
	}
	warned := map[int]bool{}
	for _, warnings := range files {
		for _, w := range warnings {
			warned[w.Range.Start.Line] = true
			if invalidCalls[w.Range.Start.Line] == "" {
				t.Errorf("%s: %s", lines[w.Range.Start.Line], w.Message)
			}
		}
	}
	for line, comment := range invalidCalls {
		if !warned[line] {
			t.Errorf("%s\naccepts %s", comment, lines[line])
		}
	}
}

const (
	putMethod = "\nfunction S.replicated:put(x) end"
	logged    = "local function logged(f) return function(self, ...) return f(self, ...) end end\n"
)

// nearMisses lists script fragments whose annotations are slightly wrong, or only look wrong. Each
// fragment is appended to a script that declares the object S with strict = true, which enforces
// annotations. The second string of an entry is the start of the error that the deploy must report.
// If it begins with "warning", the deploy must succeed and the linter must report the rest. If it is
// empty, neither may report anything.
var nearMisses = [][2]string{
	{"--@private" + putMethod, "2:3: @private: has no effect in this form"},
	{"-- @private\n" + putMethod, "2:3: @private: has no effect"},
	{"----@private" + putMethod, "2:4: @private: has no effect"},
	{"---private" + putMethod, "2:4: @private: has no effect"},
	{"--@Privat" + putMethod, "2:3: @private: has no effect"},
	{"--[[@private]]" + putMethod, "2:5: @private: has no effect"},
	{"--[[\n  @private\n]]" + putMethod, "3:1: @private: has no effect"},
	{"--- Wipes it. @private" + putMethod, "2:4: @private: has no effect"},
	{"function S.replicated:put(x) ---@private\nend", "2:33: @private: has no effect"},
	{"function S.replicated:put(x)\n---@private\nself.x = x end", "warning 3:1: @private applies to nothing"},
	{"---@protected" + putMethod, "2:4: @protected has no effect: write ---@private"},
	{"---@package" + putMethod, "2:4: @package has no effect"},
	{"---@Private\n" + putMethod, "2:4: @Private: unknown annotation; did you mean @private?"},
	{"---@private\nfunction S:put() end", ""},
	{"---@private", ""},
	{logged + "---@private\nlocal function wipe(self) end\nS.replicated.put = logged(wipe)", "3:1: @private applies to nothing"},
	{logged + "local R = S.replicated\n---@private\nR.put = logged(function(self) end)", "4:1: @private applies to nothing"},
	{logged + "local function define(name, f) S.replicated[name] = logged(f) end\n--@private\ndefine('put', function(self) end)", "4:1: @private applies to nothing"},
	{"local R, all = S.replicated, {}\n---@private\nfunction all.put(self) end\nfor k in pairs(all) do R[k] = function(self) return all[k](self) end end", "3:1: @private applies to nothing"},
	{"local R = S.replicated\nlocal function put(self) end\n---@private\nR.put = put", "4:1: @private applies to nothing"},

	{"--@param x integer" + putMethod, "warning 2:3: @param: has no effect"},
	{"--[[@param x integer]]" + putMethod, "warning 2:5: @param: has no effect"},
	{"--- Takes x. @param x integer" + putMethod, "warning 2:4: @param: has no effect"},
	{"---@class A: table @field a string\n---@param x A" + putMethod, "warning 2:4: @field: has no effect"},
	{"---param x integer" + putMethod, "warning 2:4: @param: has no effect"},
	{"function S.replicated:put(x --[[@param x integer]]) end", "warning 2:33: @param: has no effect"},
	{"function S.replicated:put(x)\n---@param x integer\nself.x = x end", "warning 3:1: @param applies to nothing"},
	{"---@param x integer\nlocal LIMIT = 5" + putMethod, "warning 2:1: @param applies to nothing"},
	{"---@param x integer, y integer\nfunction S.replicated:put(x, y) end", "warning 2:4: @param: parameter 'y' needs a ---@param line"},
	{"---@type fun(self, x: integer)" + putMethod, "2:4: @type: a strict object can't check it"},
	{"---@overload fun(x: integer)" + putMethod, "2:4: @overload: a strict object can't check it"},
	{logged + "---@param x integer\nlocal function set(self, x) end\nS.replicated.put = logged(logged(set))", ""},
	{logged + "local R = S.replicated\n---@param x integer\nR.put = logged(function(self, x) end)", "4:1: @param applies to nothing"},

	{"---@param x table<string>" + putMethod, "2:13: @param: table takes a key type and a value type"},
	{"---@param x table[string]" + putMethod, "2:13: @param: a type can't be followed by [...]"},
	{"---@param x string[3]" + putMethod, "2:13: @param: a type can't be followed by [...]"},
	{"---@param x table [string]" + putMethod, "2:13: @param: what follows 'table' is only a remark"},
	{"---@param x table {a: integer}" + putMethod, "2:13: @param: what follows 'table' is only a remark"},
	{"---@param x string<integer>" + putMethod, "2:13: @param: string takes no type arguments"},
	{"---@param x []string" + putMethod, "2:15: @param: a type is missing before []"},
	{"---@param x string|userdata" + putMethod, "2:13: @param: a strict object can't check userdata"},
	{"---@param x self" + putMethod, "2:13: @param: a strict object can't check self"},
	{"---@param x {a: string, a: integer}" + putMethod, "2:13: @param: field 'a' is declared twice"},
	{"---@alias A\n---@param x A" + putMethod, "2:12: @alias: a type is missing"},
	{"---@alias A string\n---@alias A any\n---@param x A" + putMethod, "4:13: @param: A is declared twice, at s.lua:2 and s.lua:3"},
	{"---@class A<T>\n---@param x A<string, string>" + putMethod, "3:13: @param: A takes 1 type arguments, not 2"},
	{"---@class A<T>\n---@field next? A<{a: T, b: T}>\n---@param x A<string>" + putMethod, "4:13: @param: the types are too large"},
	{"---@class A\n---@field a table<string>\n---@param x A[]" + putMethod, "4:13: @param: table takes a key type"},
	{"---@class A\n---@field a any\n---@field a string\n---@param x A" + putMethod, "5:13: @param: field 'a' of A is declared twice"},
	{"---@class A: string\n---@field a any\n---@param x A" + putMethod, "4:13: @param: class A has fields"},
	{"---@class A: table\n--@field a string\n---@param x A" + putMethod, "warning 3:3: @field: has no effect"},
	{"---@class A: table\n---@feild a string\n\n---@param x A" + putMethod, "warning 3:4: @feild: unknown annotation; did you mean @field?"},
	{"---@class A: table\n\n---@field a string\n\n---@param x A" + putMethod, "4:4: @field: belongs to no class"},

	{"-- ---@private\n-----@private\n--[[\n---@private\n]]" + putMethod, "5:1: @private: has no effect in a block comment"},
	{"-- @author someone\n-- @package shop\n-- @return nothing\n--- return nil if the field is private\n--- param x is a number" + putMethod, ""},
	{"-- @param n the count\nlocal function helper(n) end" + putMethod, ""},
	{"local H = {}\n---@private\n---@param n integer\nfunction H:put(n) end" + putMethod, ""},
	{"---@param x integer < 100\n--- | a | b |\n---@overload fun(x: 1): string" + putMethod, ""},
	{"---@class A\n---@field public boolean whether it is listed\n---@field package string[] # names\n---@param x A" + putMethod, ""},
	{"---@param n integer\nlocal function note(n) end\n---@param f function\nlocal function noted(f)\nreturn function(self) note(1) f(self) end end\nS.replicated.put = noted(function() end)", ""},
	{"--- The @param line below is checked.\n---@param x table # {a: integer}" + putMethod, ""},
	{"---@param x integer [ms]" + putMethod, ""},
	{"local text = [[\n---@private\n]]" + putMethod, ""},
}

const strictObject = "local S = object('s', {strict = true})\n"

// laterMisses is like nearMisses, but testdata/annotations-v3.txt has no results for it.
var laterMisses = [][2]string{
	{"--[[ Timers only.\n---@private\n]]" + putMethod, "3:1: @private: has no effect in a block comment"},
	{"--[==[\n  --- @param x integer\n  Stores x.\n]==]" + putMethod, "warning 3:1: @param: has no effect in a block comment"},
	{"--[[ Timers only. ---@private ]]" + putMethod, "2:5: @private: has no effect in a block comment"},

	{"-- ---@private\n-----@private\n--[[\n-- ---@private\n]]" + putMethod, ""},
	{"--[[\n---@private\n---@param n integer\nfunction S.replicated:old(n) end\n]]" + putMethod, ""},

	{"-- Stores x.\n-- @param x the value\n-- @return nothing\n---@param x integer" + putMethod, ""},
	{"--- Stores x.\n--- @tparam int x\n--- @usage s:put(1)" + putMethod, ""},
	{"-- @private\n---@private" + putMethod, ""},
	{"---@private\nlocal LIMIT = 5" + putMethod, ""},
	{"local config = {}\n---@private\nconfig.put = 5" + putMethod, ""},
	{"function S:init()\n---@private\nself.secret = 1 end" + putMethod, ""},
	{"--- Limits.\n--- @field most integer\nlocal LIMITS = {most = 5}" + putMethod, ""},
	{logged + "---@private\nlocal function clamp(n) end\nS.replicated.put = logged(function(self, x) clamp(x) end)", ""},
	{logged + "---@param name string\nlocal function define(name, f) S.replicated[name] = logged(f) end\ndefine('put', function(self) end)", ""},
	{logged + "---@param name string\nfor _, name in ipairs{'put'} do S.replicated[name] = logged(function(self) end) end", ""},
	{logged + "---@param x integer\nS.replicated.put = logged(function(self, x)\nself.x = x\nend)", "3:1: @param applies to nothing"},
	{logged + "---@private\nS.replicated.put = logged(\nfunction(self, x)\nend)", "3:1: @private applies to nothing"},
	{"local R = S.replicated\n---@private\nR.put =\nfunction(self) end", "3:1: @private applies to nothing"},
	{"---@private\nfunction S.replicated\n:put(x) end", "2:1: @private applies to nothing"},
	{"---@private\nlocal function wipe(self) end\n---@private\nS.replicated.put = wipe", ""},
}

func TestStrictNearMisses(t *testing.T) {
	for _, c := range slices.Concat(nearMisses, laterMisses) {
		source, want := c[0], c[1]
		r := newRig(t)
		got := show(r.deploy("s.lua", strictObject+source))
		if strings.HasPrefix(got, "s: new") {
			got = ""
			if faults := signature.Check(r.m.code.scripts, r.m.code.readings["s.lua"].signatures()); len(faults) > 0 {
				got = fmt.Sprintf("warning %d:%d: %s", faults[0].Line, faults[0].Col, faults[0].Text)
			}
		}
		got = strings.TrimPrefix(got, "bad_argument: s.lua:")
		if !strings.HasPrefix(got, want) || (want == "" && got != "") {
			t.Errorf("%s\n got %s\nwant %s", source, got, want)
		}
	}
}

// signatures returns the methods that a reading is about.
func (r *reading) signatures() (list []signature.Method) {
	for _, m := range r.methods {
		list = append(list, m.Method)
	}
	return list
}

// A module's comments may be meant for other tools, and its functions may have annotations of their
// own. They fail the deploy of a strict object only if they try to hide a function that a public
// method wraps.
func TestStrictNearMissesInModules(t *testing.T) {
	const module = `local M = {}
-- @param n the count
-- @field a thing
---@private
M.count = 0
---@param x integer
function M.set(self, x) end
---@private
function M.wipe(self) end
return M`
	for method, want := range map[string]string{
		"M.set":          "s: new",
		"M.wipe":         "s: new",
		"logged(M.set)":  "s: new",
		"logged(M.wipe)": "bad_argument: m.lua:8:1: @private applies to nothing",
	} {
		got := newRig(t).deployAll("m.lua", module, "s.lua", "local M = require('m')\n"+strictObject+logged+"S.replicated.put = "+method)
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, want %s", method, got, want)
		}
	}
}

func TestVersion3Annotations(t *testing.T) {
	effort.Long(t)
	checkRecordedAnnotations(t, 3, nearMisses)
}

func TestVersion4Annotations(t *testing.T) {
	effort.Long(t)
	checkRecordedAnnotations(t, 4, slices.Concat(nearMisses, laterMisses))
}

func TestVersion5Annotations(t *testing.T) {
	effort.Long(t)
	checkRecordedAnnotations(t, 5, slices.Concat(nearMisses, laterMisses))
}

// @private on a local method is for editors. It hides neither that method nor one that it calls.
func TestPrivateLocalMethod(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("s.lua", strictObject+logged+`
local R = S.replicated
R.put = logged(function(self) end)
---@private
function S:helper() return self:put() end`)
	r.expect("put", show(r.call("s", "put")), "")

	got := show(r.deploy("s.lua", strictObject+logged+"---@private\nlocal function wipe(self) end\nS.wipe = wipe\nS.replicated.put = logged(wipe)"))
	if !strings.Contains(got, "@private applies to nothing") {
		t.Errorf("a function that a public method also wraps: got %s", got)
	}
}

// checkRecordedAnnotations builds scripts from annotationForms and misses, and runs them under an
// earlier machine version. The results, execution costs and state digests must match those recorded
// with that version's release, so that its logs still replay. The calls must also return the same
// results after an upgrade and a restore from a snapshot.
func checkRecordedAnnotations(t *testing.T, version int, misses [][2]string) {
	var b strings.Builder
	runScript := func(source string, values int) {
		r := rigAt(t, version)
		res := r.deploy("s.lua", source)
		fmt.Fprintf(&b, "%q\n", show(res))
		var results []string
		for i := 0; i < values && res.Code == command.CodeOK; i++ {
			results = append(results, show(r.putTestValue(i)))
		}
		fmt.Fprintf(&b, "\t%q %+v %v\n", results, r.m.Charged(), r.m.Digest())
		r.expect("upgrade", r.cmd(command.AppendUpgrade(nil, MachineVersion)), "")
		r.mustDeploy("other.lua", "object('other', {strict = true})")
		r.m = restored(t, r.m)
		for i, want := range results {
			r.expect(source, show(r.putTestValue(i)), want)
		}
	}
	for _, form := range annotationForms {
		values := slices.Concat(form.valid, form.invalid, form.invalidAtRunTime)
		runScript(formScript(form.annotation, values), len(values))
	}
	for _, c := range misses {
		runScript(strictObject+"function S.query:value(n) return 1 end\n"+c[0], 1)
	}
	want, err := os.ReadFile(fmt.Sprintf("testdata/annotations-v%d.txt", version))
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Split(b.String(), "\n")
	if b.String() != string(want) {
		for i, line := range strings.Split(string(want), "\n") {
			if i >= len(got) || got[i] != line {
				t.Fatalf("line %d differs; all results:\n%s", i+1, b.String())
			}
		}
	}
}

// The rules for type annotations differ between machine versions (versions of the state machine's
// behaviour). After an upgrade, a script keeps the rules of the version under which it was
// deployed. The new rules apply only once it is deployed again.
func TestAnnotationRulesLastUntilADeploy(t *testing.T) {
	const oldSource = "require('m')\n" + strictObject + "--@private\n---@param x Row" + putMethod
	// The module declares a class with a quoted field name. Version 3 accepts an argument that
	// lacks this field, but later versions reject it.
	const module = "---@class Row\n---@field ['a b'] integer\nreturn {}"
	r := rigAt(t, 3)
	r.deployAll("m.lua", module, "s.lua", oldSource, "first.lua", "object 'first'")
	r.expect("upgrade", r.cmd(command.AppendUpgrade(nil, MachineVersion)), "")
	expect := func(when, want string) {
		t.Helper()
		r.expect(when, show(r.call("s", "put", pairsOf())), want)
		r.m = restored(t, r.m)
		r.expect(when+" and a restart", show(r.call("s", "put", pairsOf())), want)
	}
	expect("after the upgrade", "")
	r.mustDeploy("m.lua", module+"\n")
	expect("after changing its module", "")
	if got := show(r.deploy("s.lua", oldSource)); !strings.Contains(got, "@private: has no effect") {
		t.Errorf("deploying the same source: %s", got)
	}
	fixed := strings.Replace(oldSource, "--@private", "", 1)
	r.m.DryRun(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "s.lua", Source: fixed}}), r.clock, nil)
	r.mustDeploy("other.lua", "object 'other'")
	expect("after a failed deploy and a dry run", "")
	r.mustDeploy("s.lua", fixed)
	const missing = `bad_argument: s:put: x["a b"]: expected integer, got nil`
	expect("after a change", missing)
	r.expect("drop", r.cmd(command.AppendDrop(nil, 0, 0, "first")), "")
	expect("after dropping an earlier script", missing)
}

// A method's annotations belong above the line with its parameters. If the head is split, those
// above its first line would check nothing.
func TestAnnotationsAboveASplitHead(t *testing.T) {
	for _, head := range []string{"function S.replicated\n:put(x)", "function\nS.replicated:put(x)", "function S.replicated:put\n(x)"} {
		got := show(newRig(t).deploy("s.lua", strictObject+"---@param x integer\n"+head+" end"))
		if !strings.Contains(got, "s.lua:2:1: @param applies to nothing") {
			t.Errorf("%q: got %s", head, got)
		}
	}
	newRig(t).mustDeploy("s.lua", strictObject+"---@param x integer\nlocal function\nhelper(x) end\nfunction S.replicated:put(x) end")
}

// A rollback restores a source with the rules that it had, whichever machine version deployed and
// replaced it.
func TestRollbackKeepsAnnotationRules(t *testing.T) {
	const (
		// Only version 3 accepts this source, and leaves its method public.
		lenient = strictObject + "--@private" + putMethod
		// All versions accept this source, but only version 3 ignores the field.
		quoted  = strictObject + "---@class Row\n---@field ['a b'] integer\n\n---@param x Row" + putMethod
		faulty  = strictObject + "function S.replicated:put(x) error('faulty', 0) end"
		missing = `bad_argument: s:put: x["a b"]: expected integer, got nil`
	)
	for _, c := range []struct {
		source             string
		deployed, replaced int // machine versions
		want               string
	}{
		{lenient, 3, 3, ""}, {lenient, 3, 4, ""}, {lenient, 3, 5, ""},
		{quoted, 3, 3, ""}, {quoted, 3, 5, ""},
		{quoted, 4, 4, missing}, {quoted, 4, 5, missing}, {quoted, 5, 5, missing},
	} {
		r := rigAt(t, c.deployed)
		r.mustDeploy("s.lua", c.source)
		r.apply(command.AppendUpgrade(nil, c.replaced))
		r.mustDeploy("s.lua", faulty)
		r.apply(command.AppendUpgrade(nil, MachineVersion))
		for round := range 2 { // the second finds the record that the current version wrote
			when := fmt.Sprintf("%q, deployed under %d and replaced under %d, round %d", c.source, c.deployed, c.replaced, round)
			r.rollBack(command.Script{Name: "s.lua", Source: c.source})
			r.expect(when, show(r.call("s", "put", pairsOf())), c.want)
			r.m = restored(t, r.m)
			r.expect(when+", restarted", show(r.call("s", "put", pairsOf())), c.want)
			r.mustDeploy("s.lua", faulty)
		}
	}
}
