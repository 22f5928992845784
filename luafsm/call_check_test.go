package luafsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm/state"
)

const batchScript = `---@class Line
---@field ref string
---@field qty integer
---@field tags? string[]
---@field next? Line

---@class Shop
---@field lines table<string, Line>
---@field groups table<string, integer[]>
local Shop = object("shop", {schema = "Shop", indexes = {lines = {by_ref = {"ref", unique = true}}}})
function Shop:init() self.lines, self.groups = {old = {ref = "old", qty = 1}}, {} end
function Shop.query:look() table.check_writes() return "nothing to check" end
`

// batchTools has try, which returns "ok" or the code of the error.
const batchTools = `local function try(f)
  local ok, problem = pcall(function() f() table.check_writes() end)
  return ok and "ok" or problem.code or problem
end
local lines = shop.lines
`

func batchRig(t *testing.T) *rig {
	r := newRig(t)
	r.mustDeploy("shop.lua", batchScript)
	return r
}

func TestCheckWrites(t *testing.T) {
	for _, c := range []struct{ name, source, want string }{
		{"good and bad lines", `return try(function() lines.a = {ref = "a", qty = 1} end), try(function() lines.b = {ref = "b", qty = 0.5} end),
			try(function() lines.c = {ref = "a", qty = 1} end), try(function() lines.d = {ref = "d", qty = 1} end), table.size(lines)`, "ok schema duplicate ok 3"},
		{"no data in the message", `lines.secret = {ref = "a", qty = 0.5} local _, problem = pcall(table.check_writes) lines.secret = nil return problem`,
			"{code=schema,message=shop.lines[*].qty: expected integer, got number}"},
		{"swap", `lines.a = {ref = "a", qty = 1} return try(function() lines.a.ref, lines.old.ref = "old", "a" end)`, "ok"},
		{"write to a checked new row", `lines.a = {ref = "a", qty = 1, tags = {}} table.check_writes()
			return try(function() lines.a.tags[1] = 1 end), try(function() lines.a.ref = "old" end)`, "schema duplicate"},
		{"wrong write before", `lines.old.qty = "x" local got = try(function() end) lines.old.qty = 2 return got, try(function() end)`, "schema ok"},
		{"repair that is taken back", `lines.old.qty = "x" pcall(function() lines.old.qty = 2 table.check_writes() error("no") end)
			local got = try(function() end) lines.old.qty = 2 return got`, "schema"},
		{"duplicate whose repair is taken back", `lines.a = {ref = "old", qty = 1} pcall(function() shop.lines = {} table.check_writes() error("no") end)
			local got = try(function() end) lines.a = nil return got`, "duplicate"},
		{"cycle", `lines.old.next = lines.old local got = try(function() end) lines.old.next = nil return got`, "ok"},
		{"table as a key", `lines.a = {ref = "a", qty = 1, tags = {[try] = 1}} try(function() lines.a[{}] = 1 end) local got = try(function() end) shop.lines = {} return got`, "ok"},
		{"argument", `return select(2, pcall(table.check_writes, lines)):match("takes no argument")`, "takes no argument"},
	} {
		r := batchRig(t)
		r.expect(c.name, r.exec(batchTools+c.source), c.want)
	}
	r := batchRig(t)
	r.expect("a query", show(r.query(command.AppendQuery(nil, "shop", "look", nil))), "nothing to check")
	r.expectPart("an uncaught error", r.exec(`shop.lines.old.qty = nil table.check_writes()`), "shop.lines[*].qty: expected integer, got nil")
}

// Neither the fields that init has yet to set count, nor the rows that a migration has yet to convert.
func TestCheckWritesInInitAndMigrate(t *testing.T) {
	const script = `---@class Log
---@field rows {n: %s}[]
---@field refused integer
local Log = object("log", {schema = "Log", version = %d, stepwise = true})
local function set(self, i, n) return pcall(function() self.rows[i] = {n = n} table.check_writes() end) and 0 or 1 end
function Log:init()
  self.rows = {{n = 1}}
  self.refused = set(self, 2, "two") + set(self, 2, 2) + (pcall(function() self.rows[1].n = "one" table.check_writes() end) and 0 or 1)
end
function Log:migrate(_, at)
  at = at or 1
  self.refused = self.refused + set(self, at, 7) + set(self, at, "seven")
  return at == 1 and 2 or nil
end
object("other", "log")`
	r := newRig(t)
	r.mustDeploy("log.lua", fmt.Sprintf(script, "integer", 1))
	r.mustApply(command.AppendCreate(nil, 0, 0, "third", "log"))
	r.expect("after init", r.exec(`return log, other.refused, third.refused`), "{refused=2,rows={{n=1},{n=2}}} 2 2")
	r.mustDeploy("log.lua", fmt.Sprintf(script, "string", 2))
	r.finishMigrations()
	r.expect("after migrate", r.exec(`return log`), "{refused=4,rows={{n=seven},{n=seven}}}")
}

// Ten times the lines cost ten times as much, also if they share a growing table, or each has an object of its own.
func TestCheckWritesIsLinear(t *testing.T) {
	for name, line := range map[string]string{
		"new rows":     `lines["k" .. i] = {ref = "r" .. i - i % 7, qty = i % 5 == 0 and 0.5 or 1}`,
		"growing list": `shop.groups.a = shop.groups.a or {} table.insert(shop.groups.a, i % 5 == 0 and "x" or i)`,
		"instances":    `object("s" .. i).lines.a = {ref = "a", qty = 1}`,
	} {
		cost := func(n int) int64 {
			r := batchRig(t)
			for i := 1; i <= n && name == "instances"; i++ {
				r.mustApply(command.AppendCreate(nil, 0, 0, fmt.Sprint("s", i), "shop"))
			}
			return r.execSteps(fmt.Sprintf("%s for i = 1, %d do try(function() %s end) end", batchTools, n, line))
		}
		if few, many := cost(200), cost(2000); many > few*21/2 {
			t.Errorf("%s: 200 lines cost %d instructions, and 2,000 cost %d", name, few, many)
		}
	}
}

// After a shift, the handle of a packed row knows its index, and another row doesn't. Both cost the same.
func TestCheckWritesCostsTheSameWhenPacked(t *testing.T) {
	if forcesPacking() {
		t.Skip("compares with an unpacked state")
	}
	cost := func(packed bool) int64 {
		r := newRig(t)
		if packed {
			r.m.opts.Room = LeastRoom
		}
		r.mustDeploy("d.lua", initialSchemaClasses()+"\nlocal D = object('d', {schema = 'D'})"+schemaInit)
		r.m = restored(t, r.m)
		if r.isPacked() != packed {
			t.Fatalf("packed: %v, want %v", r.isPacked(), packed)
		}
		return r.execSteps(`for i = 1, 20 do table.insert(d.leaves, 1, {n = i}) end d.leaves[23].n = 7 table.check_writes()`)
	}
	if plain, packed := cost(false), cost(true); plain != packed {
		t.Errorf("the call costs %d instructions, and %d if the state is packed", plain, packed)
	}
}

// A large call's undo log blanks the keys of index entries. That hides no write from the first check.
func TestCheckWritesAfterManyWrites(t *testing.T) {
	r := batchRig(t)
	r.expect("the checks", r.exec(batchTools+`
		for i = 1, 17000 do lines["k" .. i] = {ref = "r" .. i, qty = 1} end
		table.with_index(shop, "by_ref"):count()
		lines.last = {ref = "r17000", qty = 0.5}
		local first = try(function() end)
		local second = try(function() lines.last.qty = 1 end)
		lines.last = nil
		return first, second, try(function() end)`), "schema duplicate ok")
}

// The write limit covers the unchecked writes, and the places of new tables.
func TestCheckWritesHoldsMemory(t *testing.T) {
	held := func(first, last string) (bytes int64) {
		r := batchRig(t)
		store := r.m.store
		store.Verify = func(in state.Inspector) error {
			if in.Writes() >= 1000 {
				bytes = -store.AllowanceLeft()
			}
			return nil
		}
		r.mustExec(first + ` for i = 1, 1000 do shop.groups["k" .. i] = {} end ` + last)
		return bytes
	}
	const check = "table.check_writes()"
	plain := held("", "")
	if unchecked, checked := held(check, "")-plain, held("", check)-plain; unchecked != 1000*(128+96) || checked != 1000*128 {
		t.Errorf("1,000 new tables hold %d more bytes before a check, and %d after it", unchecked, checked)
	}
}

// A batch whose lines each end in table.check_writes, within a pcall, keeps exactly the lines that would be accepted as calls of
// their own. A packed twin and a preview agree with it, also in their charges.
func TestCheckWritesAgainstSeparateCommits(t *testing.T) {
	seen := map[string]int{}
	for seed := range effort.EachSeed[int](t, 1, 4, 20) {
		g := schemaMaker{chunkMaker{Rand: rand.New(rand.NewPCG(uint64(seed), 3))}}
		batched, twin, separate := newRig(t), newRig(t), newRig(t)
		twin.m.opts.Room = LeastRoom
		classes, _ := g.classes(make([]int, len(schemaClasses)))
		for _, r := range []*rig{batched, twin, separate} {
			source := "\nlocal D = object('d', {schema = 'D', indexes = {shapes = {by_n = {'n', unique = true}}, leaves = {by_s = {'s', unique = true}}}})" + schemaInit
			if r.deploy("d.lua", classes+source).Code != command.CodeOK { // the initial data doesn't match
				r.mustDeploy("d.lua", initialSchemaClasses()+source)
			}
			r.mustApply(command.AppendCreate(nil, 0, 0, "e", "d"))
		}
		for round := range 40 {
			source := "local got = {}\nlocal function try(f) got[#got + 1] = pcall(function() f() table.check_writes() end) and 'y' or 'n' end\n"
			want := ""
			for range 1 + g.IntN(8) {
				line := g.line()
				result := separate.apply(chunkCommand(line))[0]
				outcome := outcomeOfLine(result)
				seen[outcome]++
				switch outcome {
				case "only at the commit":
					continue
				case "accepted":
					want += "y"
				default:
					want += "n"
				}
				source += "try(function() " + line + " end)\n"
			}
			source += "return '=' .. table.concat(got)"
			preview := explanationOf(t, twin.dryRunChunk(NewQuerier(), source))
			before := batched.m.Charged().Steps
			got, charged := batched.applyCharged(chunkCommand(source))
			other, otherCharged := twin.applyCharged(chunkCommand(source))
			steps := batched.m.Charged().Steps - before
			const all = "return d, e"
			switch {
			case show(got[0]) != "="+want || batched.exec(all) != separate.exec(all):
				t.Fatalf("seed %d: the batch returns %s, want =%s\n%s\n%s\n%s", seed, show(got[0]), want, source, batched.exec(all), separate.exec(all))
			case show(other[0]) != show(got[0]) || otherCharged != charged:
				t.Fatalf("seed %d: %s, %v; twin: %s, %v\n%s", seed, show(got[0]), charged, show(other[0]), otherCharged, source)
			case show(decodeResult(t, preview.Result)) != show(got[0]) || preview.Steps.Used != steps:
				t.Fatalf("seed %d: the preview takes %d steps, and the call %d\n%s", seed, preview.Steps.Used, steps, source)
			}
			if round%4 == 3 {
				twin.m = restored(t, twin.m)
				for _, r := range []*rig{batched, twin, separate} {
					r.mustExec(fmt.Sprintf("%s:reset()", []string{"d", "e"}[round/4%2]))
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
	for _, outcome := range []string{"accepted", "duplicate", "refused"} {
		if seen[outcome] == 0 {
			t.Errorf("no line had the outcome %q: %v", outcome, seen)
		}
	}
}

// line returns a chunk that may use the savepoints and the checks too. Those must not change its outcome.
func (g schemaMaker) line() string {
	if g.IntN(5) == 0 {
		return g.direct()
	}
	line := schemaTools + g.statement()
	for range g.IntN(3) {
		line += g.oneOf("", "", "pcall(table.check_writes) ", "pcall(function() "+g.statement()+" pcall(table.check_writes) error('no') end) ") + g.statement()
	}
	return line
}

func outcomeOfLine(result command.Result) string {
	switch {
	case result.Code == command.CodeOK:
		return "accepted"
	case strings.Contains(result.Message, "duplicate"):
		return "duplicate"
	case strings.Contains(result.Message, "a table sits"), strings.Contains(result.Message, "nested deeper"):
		return "only at the commit"
	}
	return "refused"
}
