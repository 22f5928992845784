package upgrade

import "fmt"

// trials has an object's name, its options, and its migration.
const trials = `local Trials = object(%q, {%s})
function Trials:init() self.rows = {ann = {}} end
%s
---@private
function Trials.replicated:finish(id) self.rows[id] = nil end`

const (
	firesFinish = `indexes = {rows = {by_end = {"ends", fire = "finish"}}}`

	endsYesterday       = `function Trials:migrate() self.rows.ann.ends = now() - 86400 end`
	endsTomorrowInSteps = `function Trials:migrate(from, cursor)
  if not cursor then return 1 end
  self.rows.ann.ends = now() + 86400
end`
)

// deployTrials deploys a new object with some options. It returns the object's name, and the file of its second version.
func deployTrials(app *oldApplication, options, nextOptions, migration string) (name, next string) {
	name = app.newName("trials")
	app.c.Syncsh("deploy", app.write(name+".lua", fmt.Sprintf(trials, name, options, "")))
	return name, app.write(name+".lua", fmt.Sprintf(trials, name, "version = 2, "+nextOptions, migration))
}

var migrationSteps = []step{
	{
		feature: "a stepwise migration that adds `fire`", advice: "deploy it with this release's `syncsh deploy`",
		use: func(app *oldApplication) outcome {
			_, next := deployTrials(app, "", "stepwise = true, "+firesFinish, endsTomorrowInSteps)
			return app.tryReleased("deploy", next)
		},
		symptom: "overdue-rows",
		follow: func(app *oldApplication) {
			name, next := deployTrials(app, "", "stepwise = true, "+firesFinish, endsTomorrowInSteps)
			app.quietly("deploy", next)
			app.assert(name + ".rows.ann.ends > os.time()")
		},
	},
	{
		feature: "a migration that makes rows overdue", advice: "accept the risk `overdue-rows`",
		use: func(app *oldApplication) outcome {
			_, next := deployTrials(app, firesFinish, firesFinish, endsYesterday)
			return app.try("deploy", next)
		},
		symptom: "overdue-rows",
		follow: func(app *oldApplication) {
			name, next := deployTrials(app, firesFinish, firesFinish, endsYesterday)
			app.quietly("deploy", next, "--ignore", "overdue-rows")
			app.await(name + ".rows.ann == nil")
		},
	},
}
