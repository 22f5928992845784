package upgrade

import (
	"bufio"
	"encoding/json"
	"path/filepath"
	"strings"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

const till = `local Till = object "till"
function Till.replicated:pay_in(key) return ledger:deposit("till", 5, key:gsub(" ", "-")) end`

var builtInSteps = []step{
	{
		feature: "the text of a ledger's refusal", advice: "accept `invalid: ` before the refusal of an argument. Query `balance`",
		use: func(app *oldApplication) outcome {
			return app.try("eval", `select(2, pcall(ledger.withdraw, ledger, "ann", 0, "nothing")).message`)
		},
		symptom: "invalid: ledger:withdraw",
		follow: func(app *oldApplication) {
			app.quietly("eval", `local function refusal(amount) return select(2, pcall(ledger.withdraw, ledger, "ann", amount, "refused")).message end
assert(refusal(0):gsub("^invalid: ", ""):find("^ledger:withdraw"))
assert(refusal(500):find("^insufficient_funds: ") and ledger:balance("ann") == 100)`)
		},
	},
	{
		feature: "a method that passes a surplus argument", advice: "put that expression in parentheses",
		setUp:   func(app *oldApplication) { app.c.Syncsh("deploy", app.write("till.lua", till)) },
		use:     func(app *oldApplication) outcome { return app.try("call", "till", "pay_in", "day 1") },
		symptom: "options must be a table",
		follow: func(app *oldApplication) {
			if !app.upgraded {
				app.quietly("deploy", app.rewrite("till.lua", `key:gsub(" ", "-")`, `(key:gsub(" ", "-"))`))
			}
			app.assert(`till:pay_in("day 1") == ledger:balance("till")`)
		},
	},
	{
		feature: "your own copy of `ledger.lua`", advice: "remove that option",
		use: func(app *oldApplication) outcome {
			deployed := app.try("deploy", copyLedger(app, "strict = false, "))
			app.quietly("eval", `books:open("ann") books:deposit("ann", 7, "first")`)
			return deployed
		},
		symptom: "private",
		follow: func(app *oldApplication) {
			app.quietly("deploy", copyLedger(app, ""))
			app.assert(`books:available("ann") == 7`)
		},
	},
	{
		feature: "`list.items` of a list", advice: "use `values` or `get`",
		setUp: func(app *oldApplication) {
			app.c.Syncsh("eval", "local values = {} for i = 1, 1100 do values[i] = i end list:reset(values) list:pop(1)")
		},
		use:     func(app *oldApplication) outcome { return app.try("eval", "assert(list.items[list.offset + 1] == 2)") },
		symptom: "attempt to index a boolean value (field 'list.items')",
		follow:  func(app *oldApplication) { app.assert("list:get(1) == 2 and #list:values() == 1099") },
	},
	{
		feature: "a watch or mirror of such a list's `items`", advice: "watch the query `list:values()`",
		use:     func(app *oldApplication) outcome { return outcome{text: firstUpdate(app, "list.items")} },
		symptom: `"value":false`,
		follow: func(app *oldApplication) {
			if got := firstUpdate(app, "list:values()"); !strings.Contains(got, "[2,3,") || !strings.Contains(got, ",1100]") {
				app.c.T.Errorf("the watch begins with %s, want the values from 2 to 1100", got)
			}
		},
	},
	{
		feature: "`syncsh timers` to see when locks", advice: "query `is_acquired`",
		use: func(app *oldApplication) outcome {
			app.quietly("deploy", "lock")
			app.quietly("eval", `lock:release("listed", "ann") lock:try_acquire("first", "ann", 3600) lock:try_acquire("listed", "ann", 3600)`)
			return outcome{text: listTimers(app)}
		},
		symptom: "expire_due",
		follow:  func(app *oldApplication) { app.assert(`select(2, lock:is_acquired("listed")) > 3000`) },
	},
	{
		feature: "`timers --json`", advice: "skip the entries that have `\"deadline\": true`",
		use:     func(app *oldApplication) outcome { return outcome{text: listTimers(app)} },
		symptom: `"id":0,`,
		follow: func(app *oldApplication) {
			var list struct {
				Pending []struct {
					ID       uint64
					Deadline bool
				} `json:"pending_timers"`
			}
			nodetest.NoError(app.c.T, json.Unmarshal([]byte(listTimers(app)), &list))
			deadlines := 0
			for _, timer := range list.Pending {
				if timer.Deadline {
					deadlines++
				} else if timer.ID == 0 {
					app.c.T.Error("a timer that is no deadline has the id 0")
				}
			}
			if deadlines != 1 {
				app.c.T.Errorf("%d timers are marked as deadlines, want 1", deadlines)
			}
		},
	},
}

// copyLedger writes the ledger of the application's release as the object "books", with further options.
func copyLedger(app *oldApplication, options string) string {
	tree := nodetest.Root
	if !app.upgraded {
		tree = filepath.Dir(app.binary())
	}
	app.write("books.lua", nodetest.MustReadFile(app.c.T, filepath.Join(tree, "scripts/ledger.lua")))
	return app.rewrite("books.lua", `object("ledger", {`, `object("books", {`+options)
}

// firstUpdate returns the first line of a watch.
func firstUpdate(app *oldApplication, target string) string {
	t := app.c.T
	watch := app.c.Command("watch", "--json", target)
	updates, err := watch.StdoutPipe()
	nodetest.NoError(t, err)
	nodetest.NoError(t, watch.Start())
	defer watch.Wait()
	defer watch.Process.Kill()
	line, err := bufio.NewReader(updates).ReadString('\n')
	nodetest.NoError(t, err)
	return line
}

// listTimers returns the timers as JSON. After the upgrade, a hold is open meanwhile.
func listTimers(app *oldApplication) string {
	if app.upgraded {
		app.c.Syncsh("eval", `ledger:hold("ann", "till", 1, "taxi", {timeout = 3600})`)
		defer app.c.Syncsh("call", "ledger", "void", "taxi")
	}
	return app.c.Syncsh("timers", "--json")
}
