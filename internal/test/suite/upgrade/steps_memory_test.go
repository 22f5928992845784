package upgrade

import "strings"

var memorySteps = []step{
	{feature: "a `state_bytes` above the default", excuse: "it needs a large tmpfs; see TestRaisedQuotaOnTmpfsOutlastsTheRelease"},
	{feature: "an observer with less memory", excuse: "a state that exceeds a quarter of a node's memory takes too long to fill"},
	{feature: "an alert on `quota_lowered`", excuse: needsSmallFS + "; see TestShortDiskOnlyRefusesARaise"},
	{feature: "an embedded node with a spilled state", excuse: "it needs a disk that fails; see TestFailedScratchReadStopsTheNode"},
	{
		feature: "a script that parses the table of `syncsh settings`", advice: "use `--json`",
		use:     func(app *oldApplication) outcome { return app.try("settings", "string_bytes") },
		symptom: "16MiB",
		follow: func(app *oldApplication) {
			if got := app.c.Syncsh("settings", "string_bytes", "--json"); !strings.Contains(got, `"value":16777216,`) {
				app.c.T.Errorf("the setting is %s, want a number of bytes", got)
			}
		},
	},
}
