package upgrade

import (
	"regexp"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

const rent = `local Rent = object "rent"
function Rent:init() self.charged = 0 end
function Rent.replicated:plan() after(0, "charge") return index() end
function Rent.replicated:charge() self.charged = self.charged + 1 end`

const passes = `local Passes = object("passes", {indexes = {rows = {by_expiry = {"expires", fire = "expire"}}}})
function Passes:init() self.rows = {} end
function Passes.replicated:issue() self.rows[index()] = {expires = 2^53} end
---@private
function Passes.replicated:expire(id) self.rows[id] = nil end`

const letters = `---@class Letters
---@field rows table<string, {due: string}>
local Letters = object("letters", {schema = "Letters", indexes = {rows = {by_due = {"due", fire = "post"}}}})
function Letters:init() self.rows = {} end
---@private
function Letters.replicated:post(id) self.rows[id] = nil end`

var timerSteps = []step{
	{
		feature: "`syncsh load` of objects", advice: "run `syncsh timers retry ID` for each hold",
		setUp: func(app *oldApplication) {
			app.c.Syncsh("deploy", app.write("rent.lua", rent))
			app.write("planned-at", app.c.Syncsh("call", "rent", "plan"))
			app.awaitUpload()
		},
		use: func(app *oldApplication) outcome {
			loaded := loadRent(app)
			app.c.Syncsh("timers", "retry", "all") // the hold's alarm would fail the later steps
			return loaded
		},
		symptom: "timers and rows are held",
		follow: func(app *oldApplication) {
			app.mustWork(loadRent(app))
			app.assert("rent.charged == 0")
			app.c.Syncsh("timers", "retry", holdID(app.c, "rent"))
			app.c.Await("the held timer", func() bool { return app.c.Syncsh("eval", "rent.charged") == "1" })
		},
	},
	{feature: "a copy of `examples/move/move.sh`", excuse: "it needs a second cluster; the suite manual runs the script with the flag"},
	{feature: "0.19's `syncsh load`", excuse: "the hold and its alarm are those of the step for `syncsh load`"},
	{feature: "`restore --at` or `recover --hold-timers`", excuse: "it needs a cluster of its own; see TestLastReleaseRefusesAHold"},
	{feature: "`timers retry ID`", excuse: "it needs a restore; see restore_rows.txtar and load_holds.txtar"},
	{feature: "`timers discard`", excuse: "it needs a built-in object whose timer fails; see TestDiscardSparesBuiltInObjects"},
	{feature: "a renamed copy of `lock`", excuse: "it needs a restore; see TestHeldBuiltInObjects"},
	{
		feature: `0 for "now"`, advice: "`math.huge`, and convert the stored values",
		setUp: func(app *oldApplication) { app.write("passes.lua", passes) },
		use: func(app *oldApplication) outcome {
			app.c.Syncsh("deploy", app.edit("passes.lua"), "--ignore", "idle-rule")
			return app.try("call", "passes", "issue")
		},
		symptom: "must be a Unix time in seconds",
		follow: func(app *oldApplication) {
			if !app.upgraded {
				app.rewrite("passes.lua", "2^53", "math.huge")
				app.c.Syncsh("exec", "for _, pass in pairs(passes.rows) do pass.expires = math.huge end")
			}
			app.quietly("deploy", app.edit("passes.lua"))
			app.quietly("call", "passes", "issue")
		},
	},
	{
		feature: "a schema that allows no number", advice: "correct the class",
		setUp:   func(app *oldApplication) { app.write("letters.lua", letters) },
		use:     func(app *oldApplication) outcome { return app.try("deploy", app.edit("letters.lua")) },
		symptom: "only numbers fire",
		follow: func(app *oldApplication) {
			app.mustWork(app.try("deploy", app.rewrite("letters.lua", "due: string", "due: string|number")))
		},
	},
	{feature: "a stepwise migration that adds `fire`", excuse: "it needs a login and a migration in steps; see deadlines_migration.txtar"},
	{feature: "a migration that makes rows overdue", excuse: "its rows would fire during the other steps; see TestDeployCountsRowsAfterItsMigration"},
}

// loadRent takes the object rent back to just before its timer fired.
func loadRent(app *oldApplication) outcome {
	return app.try("load", app.destination, "--at", nodetest.MustReadFile(app.c.T, app.path("planned-at")), "rent", "--replace")
}

// holdID returns the id under which syncsh timers lists the hold of an object.
func holdID(c *nodetest.Cluster, object string) string {
	list := c.Syncsh("timers", "--object", object)
	found := regexp.MustCompile(`(?m)^(\d+) .*:\*\(`).FindStringSubmatch(list)
	if found == nil {
		c.T.Fatalf("%s is not held:\n%s", object, list)
	}
	return found[1]
}
