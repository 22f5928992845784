package upgrade

const ignoreIdleRule = " -- syncsh: ignore idle-rule"

// uncheckedClass returns the script of an object whose class nothing enforces.
func uncheckedClass(object string) string {
	return `---@class Rows
---@field rows string[]
local Rows = object "` + object + `"
function Rows:init() self.rows = {"` + object + `"} end`
}

// writing returns a setUp that writes a file.
func writing(name, text string) func(*oldApplication) {
	return func(app *oldApplication) { app.write(name, text) }
}

// deployingEdited returns a use that edits and deploys a script.
func deployingEdited(name string) func(*oldApplication) outcome {
	return func(app *oldApplication) outcome { return app.try("deploy", app.edit(name)) }
}

var scriptSteps = []step{
	{
		feature: "an `init` that gains a field", advice: "raise the version and set it in `migrate`, or pass `--ignore unmigrated-field`",
		setUp: func(app *oldApplication) {
			app.c.Syncsh("deploy", app.write("bank.lua", `local Bank = object("bank", {version = 1})
function Bank:init() self.rows = {"bank"} end`))
		},
		use: func(app *oldApplication) outcome {
			field := "before_upgrade"
			if app.upgraded {
				field = "after_upgrade"
			}
			return app.try("deploy", app.rewrite("bank.lua", "init()", "init() self."+field+" = 1"))
		},
		symptom: "[unmigrated-field]",
		follow: func(app *oldApplication) {
			app.quietly("deploy", app.rewrite("bank.lua", "init()", "init() self.limit = 9"), "--ignore", "unmigrated-field")
			app.rewrite("bank.lua", "init()", "init() self.fee = 2")
			app.quietly("deploy", app.rewrite("bank.lua", "version = 1})",
				"version = 2})\nfunction Bank:migrate() self.before_upgrade, self.limit, self.fee = 1, 9, 2 end"))
			app.assert("bank.fee == 2")
		},
	},
	{
		feature: "a module that projects in several directories share", advice: "rename the module in one project, deploy the projects together, or pass `--ignore shared-module`",
		setUp: func(app *oldApplication) {
			for _, project := range []string{"taxi", "ferry"} {
				app.write(project+"/fares.lua", "return {base = 2}")
				app.c.Syncsh("deploy", app.write(project+"/"+project+".lua", `local fares = require("fares")
local Fleet = object "`+project+`"
function Fleet.query:fare() return fares.base end`))
			}
		},
		use: func(app *oldApplication) outcome {
			app.edit("taxi/fares.lua")
			return app.try("deploy", app.path("taxi"))
		},
		symptom: "[shared-module]",
		follow: func(app *oldApplication) {
			app.write("taxi/fares.lua", "return {base = 3}")
			app.quietly("deploy", app.path("taxi"), "--ignore", "shared-module")
			app.assert("taxi:fare() == 3 and ferry:fare() == 3")

			app.write("taxi/fares.lua", "return {base = 4}")
			app.write("ferry/fares.lua", "return {base = 4}")
			app.quietly("deploy", app.path("taxi"), app.path("ferry"))

			app.write("taxi/taxi_fares.lua", "return {base = 5}")
			app.quietly("deploy", app.rewrite("taxi/taxi.lua", `"fares"`, `"taxi_fares"`))
			app.assert("taxi:fare() == 5 and ferry:fare() == 4")
		},
	},
	{
		feature: "a condition after a type", advice: "test the condition in the method, and put `#` before it",
		setUp: writing("tips.lua", `local Tips = object "tips"
function Tips:init() self.rows = {"tips"} end
---@param cents integer > 0
function Tips.replicated:add(cents) end`),
		use:     deployingEdited("tips.lua"),
		symptom: "only the type is checked",
		follow: func(app *oldApplication) {
			app.rewrite("tips.lua", "> 0", "# > 0")
			app.quietly("deploy", app.rewrite("tips.lua", "add(cents)", "add(cents) assert(cents > 0)"))
			app.assert("pcall(tips.add, tips, 1) and not pcall(tips.add, tips, 0)")
		},
	},
	{
		feature: "`---@field private` in a schema", advice: "remove `private`",
		setUp: writing("pins.lua", `---@class Pins
---@field private rows string[]
local Pins = object("pins", {schema = "Pins"})
function Pins:init() self.rows = {"pins"} end`),
		use:     deployingEdited("pins.lua"),
		symptom: "'private' hides nothing",
		follow:  func(app *oldApplication) { app.quietly("deploy", app.rewrite("pins.lua", "private ", "")) },
	},
	{
		feature: "a class with fields above an object", advice: "add the option `schema`. If the class is only for the editor, end its `---@class` line with",
		setUp:   writing("notes.lua", uncheckedClass("notes")),
		use:     deployingEdited("notes.lua"),
		symptom: "nothing checks the fields of Rows",
		follow: func(app *oldApplication) {
			app.quietly("deploy", app.rewrite("notes.lua", "@class Rows", "@class Rows"+ignoreIdleRule))
			app.rewrite("notes.lua", ignoreIdleRule, "")
			app.quietly("deploy", app.rewrite("notes.lua", `object "notes"`, `object("notes", {schema = "Rows"})`))
			if got := app.try("exec", "notes.rows[2] = 7"); !got.failed {
				app.c.T.Error("the schema accepts a number in place of a string")
			}
		},
	},
	{
		feature: "a unique index on a table that no code names", advice: "correct the table's name",
		setUp: writing("members.lua", `local Members = object("members", {indexes = {row = {by_email = {"email", unique = true}}}})
function Members:init() self.rows = {{email = "ann@example.com"}} end`),
		use:     deployingEdited("members.lua"),
		symptom: "which no code names",
		follow: func(app *oldApplication) {
			app.quietly("deploy", app.rewrite("members.lua", "row =", "rows ="))
			if got := app.try("exec", "members.rows[2] = copy(members.rows[1])"); !got.failed {
				app.c.T.Error("the index accepts a duplicate")
			}
		},
	},
	{
		feature: "a startup file with an `idle-rule`", advice: "end it with `-- syncsh: ignore idle-rule`",
		setUp:   writing("cache.lua", uncheckedClass("cache")),
		use:     startCache,
		symptom: "[idle-rule]",
		follow: func(app *oldApplication) {
			if !app.upgraded {
				app.rewrite("cache.lua", "@class Rows", "@class Rows"+ignoreIdleRule)
			}
			app.mustWork(startCache(app))
		},
	},
	{
		feature: "`syncsh check` on a script", advice: "add the same comment",
		setUp:   writing("drafts.lua", uncheckedClass("drafts")),
		use:     func(app *oldApplication) outcome { return app.try("check", app.path("drafts.lua")) },
		symptom: "[idle-rule]",
		follow: func(app *oldApplication) {
			app.quietly("check", app.rewrite("drafts.lua", "@class Rows", "@class Rows"+ignoreIdleRule))
		},
	},
}

func startCache(app *oldApplication) outcome {
	return app.tryNode("msg=deployed", "startup_failed", "--durability", "memory", app.path("cache.lua"))
}
