package luafsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm/state"
)

// schemaClasses has one type for each hole. The first is that of the initial data; the others are looser, tighter, or neither.
var schemaClasses = []string{`---@class A
---@field kind "a"
---@field n integer
---@field sub? Node
---@class B
---@field kind "b"|"c"
---@field n `, `number;integer;string|number;any`, `
---@field sub? `, `Leaf;Node;Node|string;table`, `
---@class Leaf
---@field n integer
---@field s? `, `string;"x"|"y";string|boolean`, `
---@class Node
---@field n `, `number;integer;number?`, `
---@field kids? Node[]
---@alias Shape A|B
---@class Open
---@field n integer
---@field [string] `, `Leaf;Leaf|integer;Node;any`, `
---@field [integer] Node
---@class D
---@field shapes table<string, `, `Shape;A;A|B|false;B`, `>
---@field list `, `Shape[];(Shape?)[];table<integer, Shape>;A[]`, `
---@field leaves `, `Leaf[];Node[];table<number, Leaf>`, `
---@field byid table<`, `integer;number;1|2|3|7;integer|string`, `, Node>
---@field numbers `, `integer[];number[];(integer|string)[]`, `
---@field pair `, `[Leaf, Node, Node?];Leaf[];Node[];[Node, Leaf?, Leaf?]`, `
---@field only? B
---@field open Open
---@field free `, `any;table;table<string, Leaf>`, `
`}

// initialSchemaClasses returns the classes with the first type in each hole.
func initialSchemaClasses() (classes string) {
	for i, part := range schemaClasses {
		if i%2 == 1 {
			part, _, _ = strings.Cut(part, ";")
		}
		classes += part
	}
	return classes
}

const schemaInit = `
local function fill(self)
  self.shapes = {a = {kind = "a", n = 1, sub = {n = 1.5, kids = {{n = 1}}}}, b = {kind = "b", n = 2, sub = {n = 1, s = "x"}}}
  self.list = {{kind = "a", n = 1}, {kind = "c", n = 1.5}, {kind = "b", n = 3, sub = {n = 1}}}
  self.leaves, self.byid, self.numbers = {{n = 1}, {n = 2, s = "z"}, {n = 3}}, {[7] = {n = 1, kids = {}}, {n = 2}}, {1, 2, 3}
  self.pair, self.open, self.free = {{n = 1, s = "x"}, {n = 0.5}}, {n = 1, a = {n = 1}, {n = 2}}, {a = {n = 1}}
end
function D:init() fill(self) end
function D.replicated:reset() for k in pairs(self) do self[k] = nil end fill(self) end
`

// schemaTools picks the tables of the objects, in a chunk or a migrate.
const schemaTools = `local all = {}
local function collect(t) all[#all + 1] = t for _, v in pairs(t) do if type(v) == "table" then collect(v) end end end
collect(d) collect(e)
local function T(i) return all[i % #all + 1] end
local function K(t, i) local keys = {} for k in pairs(t) do keys[#keys + 1] = k end return keys[i % (#keys + 1) + 1] or #t + 1 end
local function inner(i) for j = i, i + #all do if T(j) ~= d and T(j) ~= e then return T(j) end end return {} end
local function having(k, i) for j = i, i + #all do if T(j)[k] then return T(j) end end return {} end
local function take(t, i) local k = K(t, i) local v = t[k] if type(k) == "number" and k <= #t and i % 2 == 0 then table.remove(t, k) else t[k] = nil end return v end
`

type schemaMaker struct{ chunkMaker }

func (g schemaMaker) value() string {
	return g.oneOf(`1`, `2`, `3`, `0.5`, `-1`, `0/0`, `2^60`, `"x"`, `"7"`, `"a"`, `"b"`, `true`, `false`, `nil`, `nil`, `{}`, `{n = 1}`, `{n = 1}`, `{n = 2}`, `{n = 0.5}`,
		`{n = 1, s = "y"}`, `{n = 1, kids = {{n = 2}}}`, `{n = 1, kids = {{}}}`, `{kind = "a", n = 1}`, `{kind = "b", n = 1, sub = {n = 1}}`, `{kind = "d", n = 1}`, `{{n = 1}}`, `{1, nil, 3}`)
}

func (g schemaMaker) statement() string {
	number := func() int { return g.IntN(1000) }
	t := fmt.Sprintf("inner(%d)", number())
	list := fmt.Sprintf("having(1, %d)", number())
	key := g.oneOf(fmt.Sprintf("K(t, %d)", number()), fmt.Sprintf("K(t, %d)", number()), `#t + 1`, g.oneOf(`"n"`, `"sub"`, `"s"`, `"kids"`, `"a"`, `"z"`, `7`, `"7"`, `0.5`, `true`))
	taken := fmt.Sprintf("take(%s, %d)", g.oneOf(t, list, list, "d.shapes", "e.shapes", fmt.Sprintf("having('sub', %d)", number())), number())
	return "do " + g.oneOf(
		fmt.Sprintf("local t = %s t[%s] = %s", t, key, g.value()),
		fmt.Sprintf("local t = T(%d) t[%s] = %s", number(), key, g.value()),
		fmt.Sprintf("local t = %s local k = %s local v = t[k] t[k] = %s t[k] = v", t, key, g.value()),
		fmt.Sprintf("having('n', %d).n = %s", number(), g.oneOf("1", "2", "0.5", "3")),
		fmt.Sprintf("having('kind', %d).kind = %s", number(), g.oneOf(`"a"`, `"b"`, `"c"`, `"a"`, `"b"`, `"d"`, `nil`)),
		fmt.Sprintf("local t, v = %s, %s t[%s] = v", fmt.Sprintf("T(%d)", number()), taken, key),
		fmt.Sprintf("local v = %s local t = %s t[#t + 1] = %s", taken, list, g.oneOf("v", "v", "{n = 1, kids = {v}}", `{kind = "a", n = 1, sub = v}`, `{kind = "b", n = 1, sub = v}`)),
		fmt.Sprintf("local v = take(d.%s, %d) if type(v) == 'table' and v.kind then v.kind = %s end %s = v", g.oneOf("list", "shapes"), number(), g.oneOf(`"a"`, `"b"`, "v.kind"), g.oneOf("d.only", "e.shapes.m", "d.shapes.m")),
		fmt.Sprintf("local t = %s table.insert(t, %d %% (#t + 1) + 1, %s)", list, number(), g.oneOf(g.value(), "copy(t[1])", "copy(t[#t])")),
		fmt.Sprintf("local t = %s if #t > 0 then table.remove(t, %d %% #t + 1) end", list, number()),
		fmt.Sprintf("local t = %s t[#t] = %s table.insert(t, 1, copy(t[1])) %s", list, g.value(), g.oneOf("", "t[#t] = nil", "table.remove(t, 1)")),
		g.direct(),
		fmt.Sprintf("local t = %s t[1], t[#t] = t[#t], t[1]", list),
		fmt.Sprintf("local a, b = %q, %q d[a], %[3]s[b] = %[3]s[b], d[a]", g.oneOf("list", "leaves", "pair", "byid"), g.oneOf("list", "leaves", "pair", "byid", "free"), g.oneOf("d", "e")),
	) + " end\n"
}

// direct returns a statement that needs no tools, and so leaves the other tables packed.
func (g schemaMaker) direct() string {
	return g.oneOf(
		fmt.Sprintf("local t = d.pair table.remove(t, 1) %s t[1], t[2] = {n = 1}, {n = 1}", g.oneOf("table.insert(d.leaves, t[1])", "d.byid[7] = t[1]")),
		"table.insert(d.pair, 1, {n = 1}) d.pair[4] = nil",
		"d.pair[1] = {n = 1, kids = {{n = 1}}} table.insert(d.pair, 1, {n = 1}) d.pair[4] = nil",
		"local t = d.pair t[2].kids = t[2].kids or {} table.remove(t, 1) t[2] = t[2] or {n = 1}",
		"local t = d.shapes.a if type(t) == 'table' then local v = t.sub t.kind, t.sub = 'b', nil table.insert(d.leaves, v) end",
		fmt.Sprintf("d.list[%d] = nil", 1+g.IntN(3)),
	)
}

func (g schemaMaker) statements() (s string) {
	for range 1 + g.IntN(3) {
		s += g.statement()
	}
	return s
}

// classes changes a few of the holes.
func (g schemaMaker) classes(choices []int) (text string, next []int) {
	next = slices.Clone(choices)
	for range 1 + g.IntN(3) {
		next[1+2*g.IntN(len(next)/2)] = max(g.IntN(6)-2, 0)
	}
	for i, part := range schemaClasses {
		if i%2 == 1 {
			options := strings.Split(part, ";")
			part = options[next[i]%len(options)]
		}
		text += part
	}
	return text, next
}

type noMeter struct{}

func (noMeter) Steps(int) error { return nil }
func (noMeter) Bytes(int) error { return nil }

// matchesNaively checks both objects as a strict object would check an argument. That shares no code with package schema.
func matchesNaively(t *testing.T, m *Machine, classes string) bool {
	annotations, err := signature.ReadStrict([]command.Script{{Name: "d.lua", Source: classes}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	class, _ := annotations.Class("d.lua", "D")
	k := checker{types: annotations.Types, meter: noMeter{}, format: signature.Type.String}
	matches := true
	m.store.Root().Each(nil, func(_, v lua.LValue) bool {
		_, isTable := state.TableOf(v)
		matches = isTable && k.value(&class, v)
		return matches
	})
	return matches
}

// TestSchemasAgainstWholeCheck applies random writes and deploys to a machine without a schema, and checks its whole
// state. A machine with the schema must accept exactly the same ones, and so must a packed twin that restarts, and a fork.
func TestSchemasAgainstWholeCheck(t *testing.T) {
	seen := map[string]int{}
	for seed := range effort.EachSeed[int](t, 1, 2, 8) {
		g := schemaMaker{chunkMaker{Rand: rand.New(rand.NewPCG(uint64(seed), 2))}}
		r, twin, plain := newRig(t), newRig(t), newRig(t)
		twin.m.opts.Room = LeastRoom
		choices, version := make([]int, len(schemaClasses)), 1
		classes := initialSchemaClasses()
		deploy := func(classes, option, migrate string, version int) []byte {
			source := fmt.Sprintf("%s\nlocal D = object('d', {version = %d%s})%sfunction D:migrate() if self == d then %s end end", classes, version, option, schemaInit, migrate)
			return command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "d.lua", Source: source}})
		}
		// judge returns whether the command has been applied.
		judge := func(what string, cmd, plainCmd []byte, classes string) bool {
			var matches bool
			plainResult := decodeResult(t, plain.m.dryRun(plainCmd, plain.clock, nil, func() { matches = !plain.m.tx.open && matchesNaively(t, plain.m, classes) }))
			got, charged := r.applyCharged(cmd)
			other, otherCharged := twin.applyCharged(cmd)
			if show(got[0]) != show(other[0]) || charged != otherCharged || r.m.Digest() != twin.m.Digest() {
				t.Fatalf("seed %d: %s, %v; twin: %s, %v\n%s", seed, show(got[0]), charged, show(other[0]), otherCharged, cmd)
			}
			accepted := got[0].Code == command.CodeOK
			if accepted != (matches && plainResult.Code == command.CodeOK) {
				t.Fatalf("seed %d: %s; without a schema: %s, matches: %v\n%s\n%s", seed, show(got[0]), show(plainResult), matches, cmd, show(r.query(command.AppendGet(nil, "d", args()))))
			}
			if accepted {
				plain.apply(plainCmd)
			}
			if plainResult.Code == command.CodeOK {
				seen[fmt.Sprint(what, " accepted: ", accepted)]++
			}
			return accepted
		}
		judge("deploy", deploy(classes, ", schema = 'D'", "", 1), deploy(classes, "", "", 1), classes)
		create := command.AppendCreate(nil, 0, 0, "e", "d")
		judge("create", create, create, classes)
		for range effort.Pick(120, 600, 600) {
			switch n := g.IntN(100); {
			case n < 20:
				next, nextChoices := g.classes(choices)
				migrate, to := "", version
				if n < 8 {
					migrate, to = schemaTools+g.statements(), version+1
				}
				if n < 3 { // it moves a table between places whose old types may differ from the new ones
					migrate = g.oneOf("d.byid[3], d.open[1] = d.open[1], nil", "d.only, d.shapes.b, d.list[2].n = nil, nil, 1 d.shapes.z = table.remove(d.list, 1)",
						"local t = d.leaves d.leaves = {} d.free = {a = t[#t]} d.pair[1] = t[2]", "d.only, d.shapes.b = d.shapes.b, nil")
				}
				if judge(fmt.Sprint("deploy with migrate ", to > version), deploy(next, ", schema = 'D'", migrate, to), deploy(next, "", migrate, to), next) {
					classes, choices, version = next, nextChoices, to
				}
			case n < 22:
				twin.m = restored(t, twin.m)
			case n < 30:
				reset := command.AppendCall(nil, 0, 0, g.oneOf("d", "e"), "reset", args())
				judge("reset", reset, reset, classes)
			default:
				source := schemaTools + g.statements()
				if n < 42 {
					source = g.direct()
				}
				cmd := command.AppendExec(nil, source, args())
				preview := explanationOf(t, twin.dryRunChunk(NewQuerier(), source))
				dry := show(decodeResult(t, r.m.DryRun(cmd, r.clock, nil)))
				before := r.m.Charged().Steps
				accepted := judge("write", cmd, cmd, classes)
				previewed := decodeResult(t, preview.Result)
				if show(previewed) != dry || (previewed.Code == command.CodeOK) != accepted || preview.Steps.Used != r.m.Charged().Steps-before {
					t.Fatalf("seed %d: the preview says %s, %d steps; the dry run %s, %d\n%s", seed, show(previewed), preview.Steps.Used, dry, r.m.Charged().Steps-before, source)
				}
			}
		}
		if !twin.isPacked() {
			t.Fatal("the twin is not packed")
		}
	}
	if effort.SeedsChosen() {
		return
	}
	for _, outcome := range []string{"write accepted: true", "write accepted: false", "deploy with migrate true accepted: true", "deploy with migrate false accepted: false"} {
		if seen[outcome] == 0 {
			t.Errorf("no command had the outcome %q: %v", outcome, seen)
		}
	}
}
