package luafsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// failingCall returns a protected call that raises an error. Its random statements run only if RUN is true, and
// write no variable of the caller.
func failingCall(g chunkMaker, depth int, statement func() string) string {
	var body []string
	for range 1 + g.IntN(5) {
		switch n := g.IntN(8); {
		case n == 0 && depth < 3:
			body = append(body, failingCall(g, depth+1, statement))
		case n == 1:
			body = append(body, "pcall(function() "+statement()+" end)")
		default:
			body = append(body, "do "+statement()+" end")
		}
	}
	function := "function() local v1, v2, v3, seen = v1, v2, v3, {} local function say() end if RUN then " + strings.Join(body, " ") + " end error('x') end"
	return fmt.Sprintf(g.oneOf("pcall(%s)", "xpcall(%s, type)"), function)
}

// savepointTriplets are three machines that get the same chunks. One runs them without their failing bodies.
type savepointTriplets struct {
	t                     *testing.T
	with, packed, without *packingTwin
	succeeded             int
}

// run fails the test if the failing bodies of a chunk change its result, the state, or what watches and live queries see.
func (s *savepointTriplets) run(source string) {
	t := s.t
	t.Helper()
	var watched, wantWatched Effect
	s.with.m.store.Observe(writeRecorder{&watched})
	s.without.m.store.Observe(writeRecorder{&wantWatched})
	seen, got := s.with.run(strings.ReplaceAll(source, "RUN", "true"))
	if seenPacked, _ := s.packed.run(strings.ReplaceAll(source, "RUN", "true")); seen != seenPacked {
		at := max(commonPrefix(seen, seenPacked)-100, 0)
		t.Fatalf("%s\npacked   %.400q\nunpacked %.400q", source, seenPacked[at:], seen[at:])
	}
	if got.Code == command.CodeBudget { // a body may exceed a limit, which fails the whole call
		s.without.run("error('x')")
		return
	}
	_, want := s.without.run(strings.ReplaceAll(source, "RUN", "false"))
	if strings.Contains(got.Message, "; use copy(t)") && got.Code == want.Code { // the order of the writes decides which fault is named
		got.Message = want.Message
	}
	if show(got) != show(want) || s.with.m.Digest() != s.without.m.Digest() || s.with.m.Usage() != s.without.m.Usage() {
		t.Fatalf("%s\nwith the bodies: %v %.600s\nwithout:         %v %.600s", source, s.with.m.Digest(), show(got), s.without.m.Digest(), show(want))
	}
	if got, want := fmt.Sprint(watched.Writes), fmt.Sprint(wantWatched.Writes); got != want {
		t.Fatalf("%s\nhas changed %s, want %s", source, got, want)
	}
	latest := func(c *liveClient) string { return show(decodeResult(t, c.results[len(c.results)-1])) }
	for i, c := range s.with.clients {
		if got, want := latest(c), latest(s.without.clients[i]); got != want {
			t.Fatalf("%s\nleaves a live query at %s, want %s", source, got, want)
		}
	}
	if got.Code == command.CodeOK {
		s.succeeded++
	}
}

// eachSavepointSeed runs a subtest for each seed. It checks that a fair share of the chunks has committed.
func eachSavepointSeed(t *testing.T, chunks int, setUp func(s *savepointTriplets, seed uint64), chunk func(chunkMaker) string) {
	ran, succeeded := 0, 0
	for seed := range effort.EachSeed[uint64](t, 2, 6, 30) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := &savepointTriplets{t: t}
			setUp(s, seed)
			g := chunkMaker{rand.New(rand.NewPCG(seed, 1)), true}
			for range chunks {
				s.run(chunk(g))
			}
			restored(t, s.packed.m)
			ran += chunks
			succeeded += s.succeeded
		})
	}
	if effort.SeedsChosen() {
		return
	}
	if succeeded < ran/4 {
		t.Errorf("only %d of %d chunks have succeeded", succeeded, ran)
	}
}

// Failing bodies do anything to tables of many shapes, also within loops and at a full quota.
func TestCaughtErrorLeavesNoTraceInTables(t *testing.T) {
	setUp := func(s *savepointTriplets, seed uint64) {
		s.with = newPackingTwin(s.t, seed, false)
		s.packed = newPackingTwin(s.t, seed, true)
		s.without = newPackingTwin(s.t, seed, seed%4 < 2)
	}
	eachSavepointSeed(t, 40, setUp, func(g chunkMaker) string {
		source, results, _ := strings.Cut(g.chunk(), "\nreturn ")
		for range 1 + g.IntN(3) {
			call := failingCall(g, 0, g.statement)
			if g.IntN(4) == 0 {
				call = fmt.Sprintf("local n = 0 for k in %s(%s) do say(k) n = n + 1 if n < 4 then %s end end", g.oneOf("pairs", "ipairs", "table.range"), g.table(), call)
			}
			source += fmt.Sprintf("\ndo %s end\ndo %s end", call, g.statement())
		}
		return source + "\nreturn " + results
	})
}

const savepointShop = `---@class Row
---@field n integer
---@field mail string?
---@field tags string[]

---@class Shop: syncsh.Object<Shop>
---@field rows table<integer, Row>
---@field timers table<integer, integer>
local S = object("shop", {schema = "Shop", indexes = {rows = {by_n = {"n"}, by_mail = {"mail", unique = true}, by_tag = {"tags[]"}}}})
function S:init()
  self.rows, self.timers = {}, {}
  for i = 1, 12 do self.rows[i] = {n = i % 5, mail = "m" .. i, tags = {"a", "t" .. i % 3}} end
end
function S.replicated:ring(i) emit("ring", i) if i == 0 then error("broken") end end
function S.replicated:set(i, delay) self:unset(i) self.timers[i] = after(delay, "ring", i) end
function S.replicated:unset(i) if self.timers[i] then cancel(self.timers[i]) end end
function S.replicated:say(v) emit("t", v) end`

const (
	shopChunkHead = `local out, v1, v2, v3 = {}
local function index(name) return table.with_index(shop, name) end
local function look() return index("by_n"):count() end
local function say(...) for _, x in ipairs({...}) do out[#out + 1] = tostring(x) end end
`
	shopChunkTail = `for id, r in index("by_n"):range() do say(id, r.n) end
for id in index("by_tag"):where("b"):range() do say(id) end
return table.concat(out, " ")`
)

func (s *savepointTriplets) openShops(seed uint64) {
	shop := func(packs bool) *packingTwin {
		w := newPackingTwin(s.t, 0, packs)
		w.mustDeploy("shop.lua", savepointShop)
		return w
	}
	s.with = shop(false)
	s.packed = shop(true)
	s.without = shop(seed%2 == 0)
}

func (g chunkMaker) shopRow() string {
	return fmt.Sprintf(`{n = %d, mail = %s, tags = {%s}}`, g.IntN(6), g.oneOf("nil", fmt.Sprintf(`"m%d"`, g.IntN(300))), g.oneOf("", `"a"`, `"b", "a"`))
}

// shopStatement returns a statement for savepointShop. look() reads an index, which brings all of them up to date.
func (g chunkMaker) shopStatement() string {
	i, j, v := 1+g.IntN(14), 1+g.IntN(14), g.oneOf("v1", "v2", "v3")
	onRow := func(write string) string {
		row := fmt.Sprintf("shop.rows[%d]", i)
		return fmt.Sprintf("local r = %s if r then %s end", g.oneOf(v, row, row), write)
	}
	if g.IntN(12) == 0 {
		aside := g.oneOf("", "if old[1] then old[1].n = 5 end", fmt.Sprintf("table.insert(old, 1, %s) if old[%d] then old[%[2]d].n = 4 end", g.shopRow(), i))
		return g.oneOf(
			"shop.rows = copy(shop.rows)",
			fmt.Sprintf("shop.rows = {%s, %s, %s} look()", g.shopRow(), g.shopRow(), g.shopRow()),
			"local old = shop.rows shop.rows = {} look() "+aside+" shop.rows = old",
		)
	}
	return g.oneOf(
		"look()", "look()", "look()",
		fmt.Sprintf("%s = shop.rows[%d]", v, i),
		fmt.Sprintf("shop.rows[%d] = %s", i, g.shopRow()),
		fmt.Sprintf("%s = %s shop.rows[%d] = %[1]s", v, g.shopRow(), i),
		fmt.Sprintf("shop.rows[%d] = nil", i),
		fmt.Sprintf("shop.rows[%d], shop.rows[%d] = shop.rows[%[2]d], shop.rows[%[1]d]", i, j),
		fmt.Sprintf("table.insert(shop.rows, %d %% (#shop.rows + 1) + 1, %s)", i, g.shopRow()),
		fmt.Sprintf("table.remove(shop.rows, %d)", i),
		onRow(fmt.Sprint("r.n = ", g.IntN(6))),
		onRow(fmt.Sprintf("r.n = %d look()", g.IntN(6))),
		onRow(fmt.Sprintf(`r.mail = "m%d"`, g.IntN(100))),
		onRow(`table.insert(r.tags, 1, "b")`),
		onRow(`table.remove(r.tags, 1)`),
		onRow(`r.tags = {"c"}`),
		onRow(g.oneOf(`r.n = 1`, `r.n = 2`, `r.n = "breaks the schema"`)),
		fmt.Sprintf("shop:set(%d, %d)", g.IntN(4), g.IntN(2)*1000),
		fmt.Sprintf("shop:unset(%d)", g.IntN(4)),
		fmt.Sprintf("shop:say(%d)", i),
	)
}

// Failing bodies change indexed rows, break the schema and the unique index, set and cancel timers, and emit events,
// also within loops over the indexes.
func TestCaughtErrorLeavesNoTraceInIndexesOrTimers(t *testing.T) {
	eachSavepointSeed(t, 60, (*savepointTriplets).openShops, func(g chunkMaker) string {
		source := shopChunkHead
		for range 1 + g.IntN(4) {
			call := failingCall(g, 0, g.shopStatement)
			if g.IntN(3) == 0 {
				loop := g.oneOf(`index("by_n"):range()`, `index("by_n"):range({reverse = true})`, `index("by_tag"):where("a"):range()`, `index("by_mail"):range()`)
				call = fmt.Sprintf("for id in %s do say(id) %s end", loop, call)
			}
			source += fmt.Sprintf("do %s end\n%s\ndo %s end\n", g.shopStatement(), call, g.shopStatement())
		}
		return source + shopChunkTail
	})
}

// A failing body shifts the rows of a table that it has replaced, further than the table's own length. A later write to
// one of those rows still reaches the indexes, whatever is packed.
func TestCaughtErrorAfterShiftingAReplacedTable(t *testing.T) {
	s := &savepointTriplets{t: t}
	s.openShops(0)
	s.run(`shop.rows[8] = nil`)
	s.run(shopChunkHead + `pcall(function() if RUN then
		local old = shop.rows shop.rows = {} look()
		old[8] = {} table.remove(old, 7) old[9].n = 3 old[10].n = 3
	end error() end)
	shop.rows[11].n = 7 look() shop.rows[10].n = 7 look() shop.rows[11].n = 8
	` + shopChunkTail)
	if s.succeeded != 2 {
		t.Errorf("%d of 2 chunks have succeeded", s.succeeded)
	}
}
