package upgrade

const openingHours = `local time = require("syncsh.time")
local Hours = object "hours"
function Hours.query:at(seconds) return time.date(seconds, "Asia/Tokyo").hour end`

var timeSteps = []step{
	{
		feature: "a zone or a format as the second argument", advice: "`cron.date`",
		setUp: func(app *oldApplication) { app.write("hours.lua", openingHours) },
		use: func(app *oldApplication) outcome {
			app.c.Syncsh("deploy", app.edit("hours.lua"))
			return app.try("call", "hours", "at", "1800000000")
		},
		symptom: "use date and time of syncsh.cron",
		follow: func(app *oldApplication) {
			app.rewrite("hours.lua", "syncsh.time", "syncsh.cron")
			app.quietly("deploy", app.path("hours.lua"))
			app.assert("hours:at(1800000000) == 17")
		},
	},
	{
		feature: "SQL's functions of time", advice: "`iif(date(x) is null, null, x)`",
		use:     func(app *oldApplication) outcome { return app.try("sql", "select date(x) from (select 'n/a' x)") },
		symptom: `date can't read the time "n/a"`,
		follow: func(app *oldApplication) {
			app.quietly("sql", "select date(iif(date(x) is null, null, x)) from (select 'n/a' x)")
		},
	},
}
