package upgrade

import (
	"fmt"
	"strings"
)

// The application's ledger has indexes.
var convertSteps = []step{{
	feature: "a script that reads the table of indexes", advice: "read `state.indexes` from `status --json`",
	use: func(app *oldApplication) outcome {
		return outcome{text: fmt.Sprint("lists indexes: ", strings.Contains(app.try("status").text, "\nINDEX "))}
	},
	symptom: "lists indexes: false",
	follow: func(app *oldApplication) {
		status := app.try("status", "--json")
		app.mustWork(outcome{text: status.text, failed: !strings.Contains(status.text, `"indexes":[{`)})
	},
}}
