package upgrade

import "fmt"

const till = `local Till = object("till", {version = %d})
function Till:init() self.paid = 0 %s end
function Till:migrate() %s end
function Till.replicated:pay(cents)
  if self.limit ~= nil and cents > self.limit then return false end
  self.paid = self.paid + cents
  return true
end`

var trialSteps = []step{
	{
		feature: "an `init` that gains a field", advice: "raise the version and set it in `migrate`",
		setUp: func(app *oldApplication) { app.c.Syncsh("deploy", app.write("till.lua", fmt.Sprintf(till, 1, "", ""))) },
		use: func(app *oldApplication) outcome {
			return app.try("deploy", "--dry-run", app.write("till.lua", fmt.Sprintf(till, 1, "self.limit = 10", "")))
		},
		symptom: "unmigrated-field",
		follow: func(app *oldApplication) {
			app.quietly("deploy", app.write("till.lua", fmt.Sprintf(till, 2, "self.limit = 10", "self.limit = 10")))
			app.assert("not till:pay(50)")
		},
	},
	{feature: "a dry run of a large migration", excuse: "it needs a node that is short of memory; see TestDryRunMovesToACopy"},
}
