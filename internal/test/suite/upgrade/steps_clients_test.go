package upgrade

import (
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

const needsPostgreSQL = "it needs PostgreSQL, which the suite replicate runs"

var replicateSteps = []step{
	{feature: "a view on such a column", excuse: needsPostgreSQL},
	{feature: "indexes or constraints on such a column", excuse: needsPostgreSQL},
	{feature: "a copy in which 0.18 left", excuse: needsPostgreSQL},
	{feature: "a BEFORE INSERT trigger", excuse: needsPostgreSQL},
	{feature: "`pg_dump -t`", excuse: needsPostgreSQL},
}

var clientSteps = []step{
	{
		feature: "a module in client Lua", advice: "assign `DEBUG = nil` before you require the module",
		setUp: func(app *oldApplication) {
			app.write("logger.lua", "return {verbose = DEBUG or jit or false}")
			app.write("report.lua", `assert(require("logger").verbose == false)`)
		},
		use:     func(app *oldApplication) outcome { return app.try("run", app.path("report.lua")) },
		symptom: "assign DEBUG = nil",
		follow: func(app *oldApplication) {
			app.quietly("run", app.rewrite("report.lua", "assert", "DEBUG = nil\nassert"))
		},
	},
	{
		feature: "a `time.Duration` in a Go struct", advice: "`syncsh:\"NAME,seconds\"`. If the cluster already stores nanoseconds, tag it `syncsh:\"NAME,nanoseconds\"`",
		use: func(app *oldApplication) outcome {
			if !app.upgraded { // the test can't link the last release's client, so it stores what that sent
				return app.try("eval", `kv:set("brewing", {Steep = 180e9})`)
			}
			if err := setFromGo(app, "kv", struct{ Steep time.Duration }{3 * time.Minute}); err != nil {
				return outcome{err.Error(), true}
			}
			return outcome{}
		},
		symptom: `syncsh:"Steep,nanoseconds"`,
		follow: func(app *oldApplication) {
			type stored struct {
				Steep time.Duration `syncsh:"Steep,nanoseconds"`
			}
			type fresh struct {
				Steep time.Duration `syncsh:"Steep,seconds"`
			}
			nodetest.NoError(app.c.T, setFromGo(app, "kv", stored{3 * time.Minute}))
			nodetest.NoError(app.c.T, setFromGo(app, "dict", fresh{3 * time.Minute}))
			app.assert(`dict:get("brewing").Steep == 180`)
		},
	},
	{feature: "the wheels on macOS 12", excuse: "it needs macOS"},
}

func setFromGo(app *oldApplication, object string, value any) error {
	ctx := app.c.T.Context()
	cl := app.c.Dial(ctx)
	defer cl.Close()
	_, err := cl.Call(ctx, object, "set", "brewing", value)
	return err
}
