package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// presentMs is a log clock at which the lower bound of times applies.
const presentMs = 1_800_000_000_000

// passes returns a script whose table has a firing index and an ordinary one.
func passes(options string) command.Script {
	return command.Script{Name: "passes.lua", Source: `local P = object("passes", {` + options + `
  indexes = {rows = {by_end = {"at.ends", fire = "expire"}, by_owner = {"owner"}}}})
function P:init() self.rows = {} end
function P:migrate() self.rows.migrated = {at = {ends = "soon"}} end
function P.replicated:put(id, ends) self.rows[id] = {at = {ends = ends}} end
function P.replicated:put_later(id, ends) after(0, "put", id, ends) end
---@private
function P.replicated:expire(id) self.rows[id] = nil end`}
}

func newPasses(t *testing.T, version int) *rig {
	r := rigAt(t, version)
	r.clock = presentMs
	r.deployScripts(passes(""))
	return r
}

func TestFiringFieldMustBeATime(t *testing.T) {
	r := newPasses(t, MachineVersion)
	for value, fault := range map[string]string{
		"nil": "", "false": "", "math.huge": "", "now()": "", "1e9": "", "1e12 - 1": "",
		"0":            "add now() to a duration",
		"86400":        "add now() to a duration",
		"1e9 - 1":      "add now() to a duration",
		"-math.huge":   "add now() to a duration",
		"now() * 1000": "divide milliseconds by 1000",
		"2^53":         "a number of 1e12 or more",
		`"2027-01-01"`: "a string",
		"true":         "a boolean",
		"{}":           "a table",
		"0/0":          "nan",
	} {
		for _, write := range []string{`passes:put("k", %s)`, `passes.rows.old.at.ends = %s`, `passes.rows = {k = {at = {ends = %s}}}`} {
			r.mustExec(`passes.rows = {old = {at = {ends = 2e9}}}`)
			chunk := fmt.Sprintf(write, value)
			if fault == "" {
				r.mustExec(chunk)
				continue
			}
			r.mustRefuse(command.AppendExec(nil, chunk, args()), fault)
			r.expect("the rows after "+chunk, r.mustExec(`return passes.rows.k, passes.rows.old.at.ends == 2e9`), "nil true")
		}
	}
	const message = "passes.rows[*].at.ends fires expire, so it must be a Unix time in seconds, or nil for never, but it is a string"
	r.expectPart("a call", show(r.call("passes", "put", "secret", "secret")), message)
	r.call("passes", "put_later", "k", "soon")
	r.tick()
	r.expectPart("a timer", r.timerList().Timers[0].Error, message)
}

// Only the value that a call leaves counts, whatever it has read in between.
func TestTimesAreCheckedAtTheCommit(t *testing.T) {
	r := newPasses(t, MachineVersion)
	const read = ` table.with_index(passes, "by_end"):count() `
	r.mustExec(`passes:put("k", 60)` + read + `passes.rows.k.at.ends = now() + 60`)
	r.mustExec(`passes:put("gone", 60)` + read + `passes.rows = nil`)
	r.mustExec(`passes.rows = {} pcall(function() passes:put("undone", 60)` + read + `error("no") end)`)
	for _, chunk := range []string{
		`passes:put("k", 60)` + read,
		`passes:put("k", 60) pcall(function() passes:put("k", 2e9) table.check_writes() error("no") end)`,
		`passes:put("k", 60) pcall(function() passes.rows = {} table.check_writes() error("no") end)`,
	} {
		r.mustRefuse(command.AppendExec(nil, chunk, args()), "must be a Unix time")
	}
}

func TestCheckWritesFindsInvalidTimes(t *testing.T) {
	r := newPasses(t, MachineVersion)
	got := r.mustExec(`local results = {}
for id, ends in ipairs{2e9, "soon", 3e9, 0/0} do
  local ok, err = pcall(function() passes:put(id, ends) table.check_writes() end)
  results[id] = ok and "ok" or err.code .. ":" .. err.index
end
return table.concat(results, " "), table.size(passes.rows)`)
	r.expect("the items", got, "ok deadline:by_end ok deadline:by_end 2")
}

// A script keeps its old rules until its next deploy. The values that it has stored are no obstacle afterwards.
func TestStoredValuesStay(t *testing.T) {
	r := newPasses(t, 17)
	r.mustApply(command.AppendUpgrade(nil, MachineVersion))
	const store = `passes:put("text", "soon") passes:put("ms", 2e12) passes:put("nan", 0/0) passes:put("table", {})`
	r.mustExec(store)
	r.expectPart("the dry run", r.dryReport(passes("")), "passes.lua: gets the rules of this release")
	r.deployScripts(passes(""))
	r.m = restored(t, r.m)
	r.expectPart("a new row", r.exec(`passes:put("new", "soon")`), "a string")
	r.expectPart("another invalid value", r.exec(`passes:put("text", "later")`), "a string")
	r.mustExec(store)
	r.mustExec(`for _, row in pairs(passes.rows) do row.owner = "ann" end`)
	r.mustExec(`pcall(function() passes:put("text", 2e9) table.check_writes() error("no") end)`)
	r.loadAll(r.extract("passes"))

	r.rollBack(passes(""))
	r.mustExec(`passes:put("new", "soon")`)
	r.deployScripts(passes("version = 2,"))
	r.expect("the value of a migration", r.field("passes", "rows", "migrated", "at", "ends"), "soon")
}

func TestDeployReportsRowsThatNeverFire(t *testing.T) {
	const risk = "index by_due never calls bell:ring for the rows of rows whose due is not a Unix time in seconds (3)"
	defer func(steps int) { buildSteps = steps }(buildSteps)
	buildSteps = 1
	for name, before := range map[string]string{"a new index": "", "an index without fire": `indexes = {rows = {by_due = {"due"}}}`} {
		r := newRig(t)
		r.mustApply(deployOfBell(before))
		r.mustExec(`bell.rows = {{due = "soon"}, {due = 2e12}, {due = true}, {due = false}, {due = math.huge}, {due = 2e9}, {}}`)
		r.expectPart(name, r.dryReport(bell(firesRing)), risk)
		r.mustExec(`for i = 1, 3 do bell.rows[i].due = nil end`)
		if report := r.dryReport(bell(firesRing)); strings.Contains(report, "[idle-rule]") {
			t.Errorf("%s, once the values are cleared: %s", name, report)
		}
	}
}

func TestSchemaMustAllowATime(t *testing.T) {
	for kind, allowed := range map[string]bool{"string": false, "boolean": false, "integer": true, "number|false": true, "any": true} {
		s := bell(`schema = "Bell", ` + firesRing)
		s.Source = "---@class Bell\n---@field rung table\n---@field rows table<string, {due: " + kind + "}>\n" + s.Source
		report := newRig(t).dryReport(s)
		if refused := strings.Contains(report, "only numbers fire"); refused == allowed || (allowed && !strings.Contains(report, "bell: new")) {
			t.Errorf("%s: got %q, want it allowed: %v", kind, report, allowed)
		}
	}
}
