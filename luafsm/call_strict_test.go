package luafsm

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// pairsOf encodes a map from alternating keys and values.
func pairsOf(entries ...any) []byte {
	encoded := args(entries...)
	d := codec.NewDecoder(encoded)
	d.ArrayLen()
	return append(codec.AppendMapLen(nil, len(entries)/2), d.Rest()...)
}

const strictTypes = `
---@alias Colour "red"|"green"
---@alias Mode
---| '"r"' # read
---| "w"
---@alias Loop Loop|Loop|string
---@class Named
---@field name string
---@class Item: Named
---@field tags? string[]
---@field next? Item
---@class Bag
---@field size integer
---@field [string] boolean

local S = object("s", {strict = true})
`

func TestStrictArguments(t *testing.T) {
	item := func(more ...any) []byte { return pairsOf(append([]any{"name", "a"}, more...)...) }
	for _, c := range []struct {
		typ     string
		valid   []any
		invalid [][2]any // pairs of an invalid value and the suffix of its expected error
	}{
		{"integer", []any{0, -7, float64(1 << 53)}, [][2]any{
			{"10", ": expected integer, got string"}, {0.5, ": expected integer, got number with a fraction"},
			{math.NaN(), ": expected integer, got NaN"}, {math.Inf(-1), ": expected integer, got infinity"},
			{1e300, ": expected integer, got number beyond 2^53"}, {nil, ": expected integer, got nil"}}},
		{"number", []any{0.5, 1e300}, [][2]any{{math.NaN(), ": expected number, got NaN"}, {math.Inf(1), ": expected number, got infinity"}}},
		{"string?", []any{"", nil}, [][2]any{{7, ": expected string, got number"}}},
		{"boolean", []any{false, true}, [][2]any{{"true", ": expected boolean, got string"}}},
		{"any", []any{nil, math.NaN(), args()}, nil},
		{"table", []any{args(), item()}, [][2]any{{1, ": expected table, got number"}}},
		{"Colour", []any{"red"}, [][2]any{{"banana", `: expected "red"|"green", got string`}}},
		{"Mode", []any{"r", "w"}, [][2]any{{`"r"`, `: expected "r"|"w", got string`}}},
		{"1|2|false", []any{2, false}, [][2]any{{true, ": expected 1|2|false, got boolean"}, {"1", ": expected 1|2|false, got string"}}},
		{"\"a\"\n---| \"b\"", []any{"a", "b"}, [][2]any{{"c", `: expected "a"|"b", got string`}}},
		{"Item", []any{item(), item("tags", args()), item("next", item("tags", args("x")))}, [][2]any{
			{item("tags", args("x", 2)), ".tags[2]: expected string, got number"},
			{item("next", item("next", pairsOf())), ".next.next.name: expected string, got nil"},
			{item("two words", 1), `["two words"]: unknown field`}, {args("a"), ".name: expected string, got nil"},
			{item("tags", pairsOf("a", "b")), ".tags: expected string[], got table"}, {"a", ": expected Item, got string"}}},
		{"string|Item", []any{"a", item()}, [][2]any{{item("x", 1), ".x: unknown field"}}},
		{"Bag|Item", []any{item()}, [][2]any{{pairsOf(), ": expected Bag|Item, got table"}}},
		{"Bag", []any{pairsOf("size", 1, "open", true)}, [][2]any{{pairsOf("size", 1, "open", 1), ".open: expected boolean, got number"}}},
		{"{id: integer, [string]: string}", []any{pairsOf("id", 1, "a", "b")}, [][2]any{{pairsOf("a", "b"), ".id: expected integer, got nil"}}},
		{"integer[]", []any{args(), pairsOf(), args(1, 2)}, [][2]any{
			{args(1, nil, 3), "[3]: expected a list without gaps, got nil at [2]"}, {pairsOf(1, 1, "n", 2), ".n: unknown field"}}},
		{"(integer|nil)[]", []any{args(1, nil, 3)}, nil},
		{"[string, integer]", []any{args("a", 1)}, [][2]any{{args(1, "a"), "[1]: expected string, got number"}, {args("a", 1, 2), "[3]: unknown field"}}},
		{"table<integer, string>", []any{pairsOf(7, "a")}, [][2]any{
			{pairsOf("7", "a"), `["7"]: expected a key of type integer, got string`}, {pairsOf(7, 7), "[7]: expected string, got number"}}},
		{"T\n---@generic T: string", []any{"a"}, [][2]any{{1, ": expected string, got number"}}},
		{"Loop", []any{"a"}, [][2]any{{1, ": expected Loop|Loop|string, got number"}}},
	} {
		r := newRig(t)
		source := strictTypes + fmt.Sprintf("---@param x %s\nfunction S.replicated:put(x) end\n---@param x %[1]s\nfunction S.query:get(x) end", c.typ)
		if res := r.deployChecked([]command.Script{{Name: "s.lua", Source: source}}); (res.Code == command.CodeOK) != (c.valid != nil) {
			t.Fatalf("%s: %s", c.typ, show(res))
		}
		r.m = restored(t, r.m)
		both := func(v any, want string) {
			t.Helper()
			for method, res := range map[string]command.Result{"put": r.call("s", "put", v), "get": r.query(command.AppendQuery(nil, "s", "get", args(v)))} {
				if got := strings.TrimPrefix(show(res), "bad_argument: s:"+method+": x"); got != want {
					t.Errorf("%s of %s with %s: %q, want %q", method, c.typ, showValues(args(v)), got, want)
				}
			}
		}
		for _, v := range c.valid {
			both(v, "")
		}
		for _, invalid := range c.invalid {
			both(invalid[0], invalid[1].(string))
		}
	}
}

func TestStrictCalls(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("types.lua", "---@alias Cents integer\nreturn {}")
	r.mustDeploy("s.lua", `require("types")
local S, L = object("s"), object("loose", {strict = false})
---@param cents Cents
function S.replicated:pay(cents, note) after(0, "settle", "late") return self:settle(0.5) end
---@private
---@param n integer
function S.replicated:settle(n) self.last = n return n end
---@private
function S.query:peek() end
---@param ... string
function S.replicated.tag(this, ...) end
---@private
---@param n integer
function L.replicated:put(n) return n end`)
	r.apply(command.AppendCreate(nil, 0, 0, "twin", "s"))
	for _, c := range []struct {
		res  command.Result
		want string
	}{
		{r.call("s", "pay", 1), "0.5"},
		{r.call("s", "pay", 1, args(), nil), "0.5"},
		{r.call("s", "pay"), "bad_argument: s:pay: cents: expected integer, got nil"},
		{r.call("twin", "pay", 1, 2, 3), "bad_argument: twin:pay: too many arguments: it takes (cents, note?)"},
		{r.call("s", "tag", "a", 2), "bad_argument: s:tag: argument 2: expected string, got number"},
		{r.call("s", "settle", 1), "not_found: s:settle is private: only timers and other methods can call it"},
		{r.query(command.AppendQuery(nil, "s", "peek", nil)), "not_found: s:peek is private: only timers and other methods can call it"},
		{r.call("loose", "put", "10", 2), "10"},
		{r.apply(command.AppendTick(nil))[0], "1"},
		{r.query(command.AppendGet(nil, "s", args("last"))), "late"},
		{r.deploy("types.lua", "return {}"), "bad_argument: s.lua:3:17: @param: unknown type 'Cents'; declare it in this script or in a module that it requires" +
			"; if the comment is only prose, as in LDoc, begin it with two dashes"},
	} {
		if got := show(c.res); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
	if described := show(r.query(command.AppendCatalogQuery(nil, command.CatalogQuery{Code: codeHash(r.m.code.scripts, access.User{}), Names: []string{"s"}}))); !strings.Contains(described, "pay") || strings.Contains(described, "settle") {
		t.Errorf("described as %s", described)
	}
}

func TestStrictRejectsMalformedAnnotations(t *testing.T) {
	const method = "\nfunction S.replicated:put(x) end"
	for source, want := range map[string]string{
		"---@param x" + method:                                           "2:12: @param: a type is missing",
		"---@param x interger" + method:                                  "2:13: @param: unknown type 'interger'",
		"---@param y string" + method:                                    "2:11: @param: the method has no parameter 'y'",
		"---@param x string\r---@param x number" + method:                "3:11: @param: parameter 'x' is annotated twice",
		"---@parm x string" + method:                                     "2:4: @parm: unknown annotation; did you mean @param?",
		"---@privat" + method:                                            "2:4: @privat: unknown annotation",
		"---@return table<string" + method:                               "",
		"---@class A\n---@field a {b\n" + method:                         "",
		"---@class A\n---@field a {b\n\n---@param x A[]" + method:        "3:15: @field: ':' is missing",
		"---@class A\n---@field b B\n\n---@param x A" + method:           "3:13: @field: unknown type 'B'",
		"---@class A: B\n\n---@alias C A\n\n---@param x C" + method:      "2:14: @class: unknown type 'B'",
		"---@class A\n\n---@field a string\n" + method:                   "4:4: @field: belongs to no class",
		"---@enum E\nlocal E = {a = #\"b\"}\n---@param x E" + method:     "4:13: @param: a strict object can't check an @enum",
		"---@private\n" + method:                                         "2:1: @private applies to nothing",
		"---@param x string\n-- note" + method:                           "2:1: @param applies to nothing",
		"local function f() end\n---@private\nS.replicated.f = f":        "3:1: @private applies to nothing",
		"--- Text\n--- | a | b |\n---@generic T\n---@param x T" + method: "",
		"---@param x nonsense<\nlocal function helper(x) end":            "",
	} {
		got := show(newRig(t).deploy("s.lua", "local S = object('s')\n"+source))
		if (want == "" && !strings.HasPrefix(got, "s: new")) || (want != "" && !strings.HasPrefix(got, "bad_argument: s.lua:"+want)) {
			t.Errorf("%q: %s, want %s", source, got, want)
		}
		if res := newRig(t).deploy("s.lua", "local S = object('s', {strict = false})\n"+source); res.Code != command.CodeOK {
			t.Errorf("%q without strict: %s", source, show(res))
		}
	}
}

// The recursive type Tree has two table alternatives, and the type check may have to try both at
// each level of a nested argument. That takes time exponential in the depth of the argument. The
// check must therefore be charged to the call's budget.
func TestStrictCheckIsMetered(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("s.lua", `local S = object("s", {strict = true})
---@alias Tree {down: Tree}|{down: Tree, n?: number}|string
---@param x Tree
function S.replicated:put(x) end`)
	r.apply(command.AppendSetting(nil, 0, 0, "instructions", 10_000))
	value := args(1)[1:]
	for range 50 {
		value = pairsOf("down", value)
	}
	if got, want := show(r.call("s", "put", value)), "budget: s:put: arguments: instruction limit reached"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if res := r.call("s", "put", pairsOf("down", "leaf")); res.Code != command.CodeOK {
		t.Errorf("afterwards: %s", show(res))
	}
}

func TestOwnName(t *testing.T) {
	r := newRig(t)
	res := r.deployChecked([]command.Script{{Name: "s.lua", Source: `local S = object "s"
function S:init() self.born = object(self) end
function S.query:names() return object(self), self.born, object(s) end
function S.query:other() return object({}) end`}})
	r.apply(command.AppendCreate(nil, 0, 0, "twin", "s"))
	if got := show(r.query(command.AppendQuery(nil, "twin", "names", nil))); got != "twin twin s" {
		t.Errorf("%s after %s", got, show(res))
	}
	if got := show(r.query(command.AppendQuery(nil, "s", "other", nil))); !strings.Contains(got, "not an object") {
		t.Error(got)
	}
}

// BenchmarkStrict compares a small call with and without strict checking of its arguments.
func BenchmarkStrict(b *testing.B) {
	for _, strict := range []bool{false, true} {
		b.Run(fmt.Sprint("strict=", strict), func(b *testing.B) {
			r := newRig(b)
			r.mustDeploy("s.lua", fmt.Sprintf(`local S = object("s", {strict = %v})
function S:init() self.cents = {a = 0} end
---@param account string
---@param cents integer
function S.replicated:add(account, cents) self.cents[account] = self.cents[account] + cents return self.cents[account] end`, strict))
			calls := make([][]byte, 100)
			for i := range calls {
				calls[i] = command.AppendCall(nil, 0, 0, "s", "add", args("a", 5))
			}
			entry, results := raft.Entry{Span: 100, Kind: raft.EntryBatch, Data: batch(r.clock, 1, calls...)}, Results{}
			for b.Loop() {
				entry.Index = r.m.Index() + 100
				results.Reset()
				r.m.Apply(entry, &results)
			}
		})
	}
}
