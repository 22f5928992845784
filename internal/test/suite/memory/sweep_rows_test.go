//go:build linux

package memory

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A sweepRow is one large call: SHAPE/FILL/BUDGET/OPERATION/WAY.
type sweepRow struct{ shape, fill, budget, operation, way string }

func (r sweepRow) String() string {
	return strings.Join([]string{r.shape, r.fill, r.budget, r.operation, r.way}, "/")
}

// A sweepShape describes the records, in Lua.
type sweepShape struct {
	key, value string // of record i
	update     string // a statement that changes the record r, which is at rows[k]
	options    string
}

const namedKey = `"k" .. (1000000 + i)`

var sweepShapes = map[string]sweepShape{
	"empty":   {namedKey, `{}`, `r.n = 1`, ``},
	"tiny":    {namedKey, `{n = i}`, `r.n = 0.5`, ``},
	"list":    {`i`, `{n = i}`, `r.n = 0.5`, ``},
	"scalars": {namedKey, `i`, `rows[k] = 0.5`, ``},
	"wide":    {namedKey, `{n = i, owner = "user" .. i, cents = i + 0.5, opened = now() + i, open = true}`, `r.n = 0.5`, ``},
	"deep":    {namedKey, `{{{{{n = i}}}}}`, `r[1][1][1][1].n = 0.5`, ``},
	"orders":  {namedKey, `{n = i, lines = {{sku = "a", n = 1}, {sku = "b", n = 2}}, tags = {}}`, `r.lines[1].n = 5 r.lines[2].n = 5`, ``},
	"indexed": {namedKey, `{n = i, g = i % 100}`, `r.n = -r.n r.g = 100`, `indexes = {rows = {by_n = {"n"}, by_g = {"g"}}}`},

	// These fill most of the quota with index entries. An update changes entries all over the indexes.
	"short":  {`i`, `fields(mix, i)`, `rows[k] = fields(mix, 1e6 + left)`, pairIndexes(12, false)},
	"uuids":  {`uuid(i)`, `fields(uuid, i)`, `rows[k] = fields(uuid, 1e6 + left)`, pairIndexes(8, false)},
	"unique": {`uuid(i)`, `fields(uuid, i)`, `rows[k] = fields(uuid, 1e6 + left)`, pairIndexes(8, true)},
	"lists":  {`i`, `{tags = tags(i)}`, `r.tags = tags(1e6 + left)`, `indexes = {rows = {by_tag = {"tags[]"}}}`},
}

// scatteredValues defines the functions that the shapes use.
const scatteredValues = `local function mix(n) return n * 1234577 % 4294967291 * 77773 % 4294967291 end
local function uuid(n) return string.format("%08x-0000-4000-8000-%012x", mix(n), n) end
local function fields(f, n) return {a = f(4 * n), b = f(4 * n + 1), c = f(4 * n + 2), d = f(4 * n + 3)} end
local function tags(n) local t = {} for j = 1, 20 do t[j] = mix(20 * n + j) end return t end
`

// pairIndexes declares up to 12 indexes, each on two of the fields a to d.
func pairIndexes(count int, unique bool) string {
	var indexes []string
	for _, pair := range strings.Fields("ab ba cd dc ac bd ca db ad bc cb da")[:count] {
		indexes = append(indexes, fmt.Sprintf(`%s = {"%c", "%c", unique = %t}`, pair, pair[0], pair[1], unique))
	}
	return "indexes = {rows = {" + strings.Join(indexes, ", ") + "}}"
}

// instanceShapes have instances in place of records. These are the options of their prototype.
var instanceShapes = map[string]string{
	"instances": ``,
	"tenants":   `indexes = {rows = {by_n = {"n", unique = true}}}`,
}

var (
	// The state is just below packing, the same but packed by a low quota, or as large as the default quota.
	sweepFills = []string{"unpacked", "low", "full"}
	// The settings are the defaults, allow any number of instructions, or also have the highest advised call_bytes.
	sweepBudgets = []string{"default", "long", "large"}
	sweepWays    = []string{"call", "exec", "error", "timer", "mirror", "dry", "trace", "both", "snapshot", "migrate", "steps", "plan"}
)

// eachRecord runs a statement for the first n records.
func eachRecord(statement string) string {
	return `local left = n for k, r in pairs(rows) do ` + statement + ` left = left - 1 if left == 0 then break end end `
}

// countTo makes more writes than any state has records.
const countTo = `for i = 1, 5 * n do self.count = i end `

// holdStrings keeps its strings in functions, since storing one in a table is charged again.
const holdStrings = `local f for i = 1, bytes / 11000 do local s, g = ("x"):rep(10000), f f = function() return s, g end end `

// sweepOperations do work in proportion to n. They may create values of the given bytes.
var sweepOperations = map[string]string{
	"read":    eachRecord(``),
	"update":  eachRecord(`UPDATE`),
	"delete":  eachRecord(`rows[k] = nil`),
	"wipe":    `self.rows = {}`,
	"move":    `local t = {} ` + eachRecord(`t[k] = r`) + `self.rows = t`,
	"archive": `local t = self.archive ` + eachRecord(`t[k] = r rows[k] = nil`),
	"rewrite": `local t = {} ` + eachRecord(`UPDATE t[k] = r`) + `self.rows = t`,
	"copy":    `local t = {} ` + eachRecord(`t[k] = copy(r)`) + `self.rows = t`,
	"copies":  `local t = {} for i = 1, 100 do t[i] = rows end copy(t)`,
	"add":     `for i = 5e6, 5e6 + n do rows[KEY] = VALUE end`,
	"lookups": `for i = 5e6, 5e6 + n do rows[KEY] = VALUE table.with_index(self, "ab"):count() end`,
	"count":   countTo,
	"shift":   `table.remove(rows, 1) ` + countTo,
	"strings": holdStrings + eachRecord(`UPDATE`) + `f()`,
	"tables":  `local t for i = 1, bytes / 200 do t = {t} end ` + eachRecord(`rows[k] = nil`) + `t[1] = nil`,
	"keys":    `local t = {} ` + eachRecord(`t[left] = {[t] = true}`),
	"events":  `local s = ("x"):rep(65000) for i = 1, math.min(n / 300, 1000) do emit("part", s) end`,
	"timers":  `for i = 1, n do after(1e6, "run", 1) end`,
}

// instanceOperations are the bodies of migrate.
var instanceOperations = map[string]string{
	"nothing": ``,
	"update":  `self.n = 0.5`,
	"add":     `self.rows = {{n = 1}}`,
	"halt":    `if object(self) ~= "data" then assert(not cursor, ("x"):rep(1000)) return ("c"):rep(10000) end`,
}

// sweepWorst lists the rows that come closest to the limit.
var sweepWorst = []string{
	"instances/full/large/add/plan",
	"list/unpacked/long/shift/call",
	"scalars/full/large/update/mirror",
	"tiny/unpacked/default/archive/migrate",
	"tiny/unpacked/default/move/both",
	"tiny/unpacked/large/events/exec",
	"unique/full/large/update/migrate",
	"unique/full/large/wipe/undo",
	"wide/unpacked/large/wipe/undo",
}

func allSweepRows() (rows []sweepRow) {
	cross := func(shapes, fills, operations, ways []string) {
		for _, shape := range shapes {
			for _, fill := range fills {
				for _, budget := range sweepBudgets {
					for _, operation := range operations {
						for _, way := range ways {
							rows = append(rows, sweepRow{shape, fill, budget, operation, way})
						}
					}
				}
			}
		}
	}
	records := slices.Sorted(maps.Keys(sweepShapes))
	cross(records, sweepFills, slices.Sorted(maps.Keys(sweepOperations)), sweepWays)
	cross(records, sweepFills, []string{"update", "delete", "wipe"}, []string{"undo", "load"})
	cross([]string{"indexed", "lists", "short", "unique", "uuids"}, []string{"full"}, []string{"indexes"}, []string{"build", "drop"})
	instances := slices.Sorted(maps.Keys(instanceShapes))
	cross(instances, []string{"full"}, slices.Sorted(maps.Keys(instanceOperations)), []string{"migrate", "steps", "plan", "load"})
	cross(instances, []string{"full"}, []string{"update"}, []string{"dry", "trace"})
	return slices.DeleteFunc(rows, func(r sweepRow) bool {
		lacksIndex := r.operation == "lookups" && !strings.Contains(sweepShapes[r.shape].options, "ab =")
		return lacksIndex || (r.operation == "shift" && r.shape != "list") || (r.operation == "halt" && r.way != "steps")
	})
}

func (r sweepRow) hasInstances() bool {
	_, ok := instanceShapes[r.shape]
	return ok
}

// script returns the row's script. Version 2 migrates n records, or each instance.
func (r sweepRow) script(version, n int, callBytes int64) string {
	options := fmt.Sprintf("version = %d, stepwise = %t, ", version, r.way == "steps")
	if r.hasInstances() {
		return fmt.Sprintf(`local D = object("data", {%s})
function D:init() self.n = 1 end
function D.replicated:run() self.n = 2 end
function D:migrate(from, cursor) %s end`, options+instanceShapes[r.shape], instanceOperations[r.operation])
	}
	shape := sweepShapes[r.shape]
	source := fmt.Sprintf(`local D = object("data", {%s})
function D:init() self.rows, self.archive = {}, {} end
function D.replicated:add(first, last) for i = first, last do self.rows[KEY] = VALUE end end
function D.replicated:run(n) local rows, bytes = self.rows, %d %s end
function D.replicated:later(n) after(0, "run", n) end
function D:migrate() self:run(%d) end`, options+shape.options, callBytes, sweepOperations[r.operation], n)
	return scatteredValues + strings.NewReplacer("KEY", shape.key, "VALUE", shape.value, "UPDATE", shape.update).Replace(source)
}
