package upgrade

import "slices"

const arrivals = `local Arrivals = object "arrivals"
function Arrivals.replicated:note(row) self.last = row.at end`

const sheetWithNotes = "who,at\nann,gate\nbob,dock\nSource: ONS,\n"

// importArrival imports a file whose column "at" has one cell.
func importArrival(app *oldApplication, file string, flags ...string) outcome {
	return app.try(slices.Concat([]string{"import", "arrivals", "note", app.write("arrivals.txt", file)}, flags)...)
}

var importSteps = []step{
	{
		feature: "`import --zone EST`", advice: "`America/New_York`",
		setUp: func(app *oldApplication) { app.c.Syncsh("deploy", app.write("arrivals.lua", arrivals)) },
		use: func(app *oldApplication) outcome {
			return importArrival(app, "who,at\nann,2026-07-15 12:00\n", "--type", "at=time", "--zone", "EST")
		},
		symptom: "EST has no summer time",
		follow: func(app *oldApplication) {
			app.mustWork(importArrival(app, "who,at\nann,2026-07-15 12:00\n", "--type", "at=time", "--zone", "America/New_York"))
			app.assert("arrivals.last == 1784131200")
		},
	},
	{
		feature: "times such as `2026-03-04 09:00-05:00`", advice: "`--ignore ambiguous-file`",
		use: func(app *oldApplication) outcome {
			return importArrival(app, "who,at\nann,2026-03-04 09:00-05:00\n", "--type", "at=time")
		},
		symptom: "may be a span of hours",
		follow: func(app *oldApplication) {
			app.mustWork(importArrival(app, "who,at\nann,2026-03-04 09:00-05:00\n", "--type", "at=time", "--ignore", "ambiguous-file"))
			app.assert("arrivals.last == 1772632800")
		},
	},
	{
		feature: "times such as `2026-03-04-08:00`", advice: "put a space before the time of day",
		use: func(app *oldApplication) outcome {
			return importArrival(app, "who,at\nann,2026-03-04-08:00\n", "--type", "at=time", "--zone", "UTC")
		},
		symptom: "may be an offset or a time of day",
		follow: func(app *oldApplication) {
			app.mustWork(importArrival(app, "who,at\nann,2026-03-04 08:00\n", "--type", "at=time", "--zone", "UTC"))
			app.assert("arrivals.last == 1772611200")
		},
	},
	{
		feature: "a CSV column without a type", advice: "`string` keeps the text",
		use:     func(app *oldApplication) outcome { return importArrival(app, "who,at\nann,14.10.2025 18.05\n") },
		symptom: "some columns have no type",
		follow: func(app *oldApplication) {
			app.mustWork(importArrival(app, "who,at\nann,14.10.2025 18.05\n", "--type", "at=string"))
			app.assert(`arrivals.last == "14.10.2025 18.05"`)
		},
	},
	{
		feature: "a CSV header or title with a stray quote", advice: "put the cell in quotes, and double its own",
		use:     func(app *oldApplication) outcome { return importArrival(app, "size 5\",at\nann,gate\n") },
		symptom: `line 1: bare "`,
		follow: func(app *oldApplication) {
			app.mustWork(importArrival(app, "\"size 5\"\"\",at\nann,gate\n"))
			app.assert(`arrivals.last == "gate"`)
		},
	},
	{
		feature: "a CSV file that ends with a line of dashes", advice: "pass `--last-line`",
		use:     func(app *oldApplication) outcome { return importArrival(app, "who,at\nann,gate\n----,----\n") },
		symptom: "look like notes",
		follow: func(app *oldApplication) {
			app.mustWork(importArrival(app, "who,at\nann,gate\n----,----\n", "--last-line", "2"))
			app.assert(`arrivals.last == "gate"`)
		},
	},
	{
		feature: "`import --null ''`", advice: "pass `--last-line`",
		use: func(app *oldApplication) outcome {
			imported := importArrival(app, sheetWithNotes, "--null", "")
			return outcome{text: imported.text} // 0.19 refuses the sheet
		},
		symptom: "imported 3 rows",
		follow: func(app *oldApplication) {
			app.mustWork(importArrival(app, sheetWithNotes, "--null", "", "--last-line", "3"))
			app.assert(`arrivals.last == "dock"`)
		},
	},
	{
		feature: "unquoted text with tabs or bars", advice: "`--quoting none`",
		use: func(app *oldApplication) outcome {
			app.mustWork(importArrival(app, "who\tat\nann\t\"dock\" \n"))
			return app.try("eval", `"<" .. arrivals.last .. ">"`)
		},
		symptom: "<dock>",
		follow: func(app *oldApplication) {
			app.mustWork(importArrival(app, "who\tat\nann\t\"dock\" \n", "--quoting", "none"))
			app.assert(`arrivals.last == '"dock" '`)
		},
	},
}
