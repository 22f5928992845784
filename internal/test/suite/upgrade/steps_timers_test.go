package upgrade

import (
	"regexp"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/scripts"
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

const loans = `local Loans = object("loans", {indexes = {lent_books = {by_due = {"due", fire = "recall"}}}})
function Loans:init() self.lent = {} end
---@private
function Loans.replicated:recall(id) self.lent[id] = nil end`

var timerSteps = []step{
	{
		feature: "`syncsh load` of objects", advice: "run `syncsh timers retry ID` for each hold",
		setUp: func(app *oldApplication) {
			app.c.Syncsh("deploy", app.write("rent.lua", rent))
			app.write("planned-at", app.c.Syncsh("call", "rent", "plan"))
			app.awaitUpload()
		},
		use:     loadRentAndEndHold,
		symptom: "timers and rows are held",
		follow: func(app *oldApplication) {
			app.mustWork(app.try(loadOfRent(app)...))
			app.assert("rent.charged == 0")
			app.c.Syncsh("timers", "retry", holdID(app.c, "rent"))
			app.await("rent.charged == 1")
		},
	},
	{
		feature: "a copy of `examples/move/move.sh`", advice: "add `--fire-overdue`",
		use:     loadRentAndEndHold,
		symptom: "timers and rows are held",
		follow: func(app *oldApplication) {
			app.quietly(append(loadOfRent(app), "--fire-overdue", "--dry-run")...)
			app.quietly(append(loadOfRent(app), "--fire-overdue")...)
			app.await("rent.charged == 1")
		},
	},
	{
		feature: "0.19's `syncsh load`", advice: "upgrade the command",
		use: func(app *oldApplication) outcome {
			loaded := app.tryReleased(loadOfRent(app)...)
			if loaded.failed || strings.Contains(loaded.text, "held") {
				app.c.T.Errorf("the last release's load printed:\n%s", loaded.text)
			}
			if !app.upgraded {
				return loaded
			}
			var status outcome
			app.c.Await("an alarm", func() bool {
				status = app.try("status")
				return status.failed
			})
			app.c.Syncsh("timers", "retry", "all")
			return status
		},
		symptom: "objects that are held",
		follow: func(app *oldApplication) {
			if got := loadRentAndEndHold(app); got.failed || !got.isLoud() {
				app.c.T.Errorf("want a load with a warning, got:\n%s", got.text)
			}
		},
	},
	{feature: "`restore --at` or `recover --hold-timers`", excuse: "it needs a cluster of its own; see TestLastReleaseRefusesAHold"},
	{feature: "`timers retry ID`", excuse: "the last release holds timers only after a restore; see TestHeldTimerCanBeRemoved and load_holds.txtar"},
	{
		feature: "`timers discard`", advice: "remove the job or key",
		setUp: func(app *oldApplication) { app.c.Syncsh("deploy", "scheduler") },
		use: func(app *oldApplication) outcome {
			discarded := app.try("timers", "discard", failSchedule(app))
			app.c.Syncsh("call", "scheduler", "remove", "report")
			return discarded
		},
		symptom: command.BuiltInsNeedTimers,
		follow: func(app *oldApplication) {
			failSchedule(app)
			app.quietly("call", "scheduler", "remove", "report")
			app.quietly("timers", "retry", "all")
			if list := app.c.Syncsh("timers", "--object", "scheduler"); strings.Contains(list, "scheduler:fire") {
				app.c.T.Errorf("a timer is left:\n%s", list)
			}
		},
	},
	{
		feature: "a renamed copy of `lock`", advice: "create an instance instead",
		setUp: func(app *oldApplication) {
			lock, _ := scripts.Get("lock.lua")
			app.write("gates.lua", lock.Source)
			app.c.Syncsh("deploy", "lock", app.rewrite("gates.lua", `object("lock"`, `object("gates"`))
			app.c.Syncsh("eval", `object("doors", "lock")`)
			app.write("locked-at", app.exec(`gates:try_acquire("front", "ann", 0.1) doors:try_acquire("front", "ann", 0.1)`))
			app.await("next(gates.held) == nil and next(doors.held) == nil")
			app.awaitUpload()
		},
		use: func(app *oldApplication) outcome {
			loaded := app.try(loadOf(app, "gates", "locked-at")...)
			app.c.Syncsh("timers", "retry", "all")
			return loaded
		},
		symptom: "timers and rows are held",
		follow: func(app *oldApplication) {
			app.quietly(loadOf(app, "doors", "locked-at")...)
			app.await("next(doors.held) == nil")
		},
	},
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
	{
		feature: "`fire` on a table that no code names", advice: "correct the table's name",
		setUp:   func(app *oldApplication) { app.write("loans.lua", loans) },
		use:     func(app *oldApplication) outcome { return app.try("deploy", app.edit("loans.lua")) },
		symptom: "which no code names",
		follow: func(app *oldApplication) {
			if !app.upgraded {
				app.rewrite("loans.lua", "lent_books", "lent")
			}
			app.quietly("deploy", app.edit("loans.lua"))
			app.exec("loans.lent.atlas = {due = now()}")
			app.await("loans.lent.atlas == nil")
		},
	},
}

// loadOf returns the command that takes an object back to the index in one of the application's files.
func loadOf(app *oldApplication, object, indexFile string) []string {
	return []string{"load", app.destination, "--at", nodetest.MustReadFile(app.c.T, app.path(indexFile)), object, "--replace"}
}

// loadOfRent returns the command that takes the object rent back to just before its timer fired.
func loadOfRent(app *oldApplication) []string { return loadOf(app, "rent", "planned-at") }

// loadRentAndEndHold leaves no hold, since its alarm would fail the later steps.
func loadRentAndEndHold(app *oldApplication) outcome {
	loaded := app.try(loadOfRent(app)...)
	app.c.Syncsh("timers", "retry", "all")
	return loaded
}

// failedSchedule matches the line of syncsh timers for a job whose timer has failed.
var failedSchedule = regexp.MustCompile(`(?m)^(\d+) .*scheduler:fire.*arithmetic`)

// failSchedule lets the timer of the scheduler's job "report" fail, and returns the timer's id.
func failSchedule(app *oldApplication) string {
	app.exec(`scheduler:set("report", 1) scheduler.jobs.report.runs = "many"`)
	var found []string
	app.c.Await("the timer to fail", func() bool {
		found = failedSchedule.FindStringSubmatch(app.c.Syncsh("timers", "--object", "scheduler"))
		return found != nil
	})
	return found[1]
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
