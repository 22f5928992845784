package upgrade

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A mistake is a chunk that has run on a ledger of its own, so that its undo leaves the inventory alone.
type mistake struct {
	app          *oldApplication
	books, index string
}

// sale is a chunk in which Ann pays Bob.
const sale = `books:transfer("ann", "bob", 10, "sale")`

// makeMistake runs a chunk on a new instance of the ledger, named books, in which Ann has 100.
func makeMistake(app *oldApplication, chunk string) mistake {
	m := mistake{app: app, books: app.newName("books")}
	app.c.Syncsh("eval", fmt.Sprintf(openBooks, m.books))
	m.index = app.exec(m.code(chunk))
	return m
}

// code returns Lua in which books is the mistake's ledger.
func (m mistake) code(lua string) string { return "local books = " + m.books + " " + lua }

func (m mistake) eval(lua string) outcome { return m.app.try("eval", m.code(lua)) }

// amendment returns the command that undoes the mistake.
func (m mistake) amendment(flags ...string) []string {
	return append([]string{"undo", m.index, "--amend", m.books, "--data", m.app.c.Nodes[0].Data}, flags...)
}

// amend undoes the mistake, and returns the report.
func (m mistake) amend(flags ...string) string {
	return m.app.c.Syncsh(m.amendment(append(flags, "--yes")...)...)
}

// report returns "result" and one value of the ledger's payments.
func (m mistake) report(value, condition string) outcome {
	return m.app.try("sql", fmt.Sprintf("select 'result ' || %s from %s.payments where %s", value, m.books, condition))
}

func (m mistake) expectReport(value, condition, want string) {
	if got := m.report(value, condition); !strings.Contains(got.text, "result "+want+"\n") {
		m.app.c.T.Errorf("%s where %s: want %s, got:\n%s", value, condition, want, got.text)
	}
}

// undoneSale returns a sale that has been undone.
func undoneSale(app *oldApplication, flags ...string) mistake {
	m := makeMistake(app, sale)
	m.amend(flags...)
	return m
}

// replacedSale returns an undone sale whose key has been taken by a payment of 7.
func replacedSale(app *oldApplication) mistake {
	m := undoneSale(app)
	app.mustWork(m.eval(`books:transfer("ann", "bob", 7, "sale")`))
	return m
}

// erasure is a chunk that erases one payment, and makes another.
const erasure = `books.payments["top-up"] = nil ` + sale

const parcels = `local Parcels = object("parcels", {indexes = {rows = {by_due = {"due", fire = "ship"}}}})
function Parcels:init() self.rows, self.shipped, self.closed = {}, 0, true end
function Parcels.replicated:close() self.closed = true end
---@private
function Parcels.replicated:ship(id)
  assert(not self.closed, "closed")
  self.rows[id], self.shipped = nil, self.shipped + 1
end`

// undoOpening opens a new instance of parcels by mistake, lets it ship a parcel, and tries to undo the mistake.
func undoOpening(app *oldApplication) (name string, undone outcome) {
	name = app.newName("parcels")
	app.c.Syncsh("eval", fmt.Sprintf(`object(%q, "parcels")`, name))
	opened := app.exec(name + ".closed = false")
	app.exec(name + ".rows.tea = {due = now()}")
	app.await(name + ".shipped == 1")
	return name, app.try("undo", opened, "--data", app.c.Nodes[0].Data, "--yes")
}

var undoSteps = []step{
	{
		feature: "`undo --amend` |", advice: "so does 0.19's command afterwards",
		// Each undo replays the log from a snapshot.
		setUp: func(app *oldApplication) { app.c.Syncsh("snapshot", "-c", app.c.Nodes[0].Addr) },
		use: func(app *oldApplication) outcome {
			return app.tryReleased(makeMistake(app, sale).amendment("--yes")...)
		},
		symptom: "nothing was changed",
		follow: func(app *oldApplication) {
			app.mustWork(undoneSale(app).eval(`assert(books:balance("ann") == 100)`))
		},
	},
	{feature: "`--amend` for a mistake", excuse: "the application began with a later ledger; see TestAmendIsRefusedForOlderMistakes"},
	{
		feature: "a corrected run that repeats", advice: "`syncsh call ledger reuse INDEX` that the undo prints, or give the undo `--reuse`",
		use:     func(app *oldApplication) outcome { return undoneSale(app).eval(sale) },
		symptom: "key_reversed",
		follow: func(app *oldApplication) {
			const repeat = sale + ` assert(books:balance("ann") == 90)`
			m := makeMistake(app, sale)
			printed := regexp.MustCompile(`call \S+ reuse \d+`).FindString(m.amend())
			app.quietly(strings.Fields(printed)...)
			app.mustWork(m.eval(repeat))
			app.mustWork(undoneSale(app, "--reuse").eval(repeat))
		},
	},
	{feature: "an undo of many payments", excuse: "it needs a small quota and budget; TestCorrections raises the settings that the refusal names"},
	{
		feature: "`count(*)` on `payments`", advice: "Leave out those with `undone` or `undoes`",
		use:     func(app *oldApplication) outcome { return undoneSale(app).report("count(*)", "true") },
		symptom: "result 3",
		follow: func(app *oldApplication) {
			undoneSale(app).expectReport("count(*)", "undone is null and undoes is null", "1")
		},
	},
	{
		feature: "the keys of `payments`", advice: "use `coalesce(for_key, _key)`",
		use:     func(app *oldApplication) outcome { return replacedSale(app).report("sum(amount)", "_key = 'sale'") },
		symptom: "result 10",
		follow: func(app *oldApplication) {
			replacedSale(app).expectReport("sum(amount)", "coalesce(for_key, _key) = 'sale'", "7")
		},
	},
	{
		feature: "`changes` in the JSON of `undo`", advice: "read the ledger's payments and balances from `ledgers`",
		use: func(app *oldApplication) outcome {
			var report struct{ Changes json.RawMessage }
			nodetest.NoError(app.c.T, json.Unmarshal([]byte(makeMistake(app, sale).amend("--json")), &report))
			return outcome{text: fmt.Sprint("has the payment: ", strings.Contains(string(report.Changes), "sale"))}
		},
		symptom: "has the payment: false",
		follow: func(app *oldApplication) {
			var report struct {
				Ledgers []struct {
					Payments []struct{ Key string }
					Accounts []struct {
						Account string
						Is      int
					}
				}
			}
			nodetest.NoError(app.c.T, json.Unmarshal([]byte(makeMistake(app, sale).amend("--json")), &report))
			if got, want := fmt.Sprint(report.Ledgers), "[{[{sale}] [{ann 100} {bob 0}]}]"; got != want {
				app.c.T.Errorf("the ledgers are %s, want %s", got, want)
			}
		},
	},
	{
		feature: "an undo of a wrong `key_ttl`", advice: "`syncsh at` still shows the rows",
		use:     func(app *oldApplication) outcome { return app.try(makeMistake(app, erasure).amendment()...) },
		symptom: "--yes",
		follow: func(app *oldApplication) {
			m := makeMistake(app, erasure)
			m.amend()
			app.mustWork(m.eval(`assert(books:balance("ann") == 100 and not books:known("top-up"))`))
			before := app.c.Syncsh("eval", m.index+" - 1")
			app.quietly("at", before, "--data", app.c.Nodes[0].Data, m.code(`assert(books.payments["top-up"].amount == 100)`))
		},
	},
	{
		feature: "an undo after which a row's firing", advice: "repair the object with its methods",
		setUp: func(app *oldApplication) { app.c.Syncsh("deploy", app.write("parcels.lua", parcels)) },
		use: func(app *oldApplication) outcome {
			name, undone := undoOpening(app)
			app.c.Syncsh("drop", name, "--yes") // under the last release, its row fails from now on
			return undone
		},
		symptom: "would have failed",
		follow: func(app *oldApplication) {
			name, _ := undoOpening(app)
			app.quietly("call", name, "close")
			app.assert(fmt.Sprintf("%[1]s.closed and %[1]s.shipped == 1 and %[1]s.rows.tea == nil", name))
		},
	},
}
