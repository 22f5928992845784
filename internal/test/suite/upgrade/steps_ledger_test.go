package upgrade

import "fmt"

const openBooks = `local books = object(%q, "ledger")
books:open("ann") books:open("bob") books:deposit("ann", 100, "top-up")
`

// withBooks runs client Lua on a new instance of the ledger, named books, in which Ann has 100.
func withBooks(app *oldApplication, code string) outcome {
	return app.try("eval", fmt.Sprintf(openBooks, app.newName("books"))+code)
}

// ledgerStep is a step whose feature and advice each need only some calls of a ledger.
func ledgerStep(feature, advice, use, symptom, follow string) step {
	return step{
		feature: feature, advice: advice, symptom: symptom,
		use:    func(app *oldApplication) outcome { return withBooks(app, use) },
		follow: func(app *oldApplication) { app.mustWork(withBooks(app, follow)) },
	}
}

const (
	holdRoom   = `books:hold("ann", "bob", 10, "room", {timeout = 3600}) `
	refundSale = `books:transfer("ann", "bob", 10, "sale", {tag = "tea"}) books:refund("sale", 4, "back") `
)

var ledgerSteps = []step{
	ledgerStep("the same hold under the same key", "call `ledger:reuse(key)` first",
		holdRoom+`books:void("room") `+holdRoom, "key_reversed",
		holdRoom+`books:void("room") books:reuse("room") `+holdRoom+`assert(books:available("ann") == 90)`),
	ledgerStep("a repeated `hold` with a longer timeout", "void the hold, and take a new key",
		holdRoom+`books:hold("ann", "bob", 10, "room", {timeout = 7200})`, "key_conflict",
		holdRoom+`books:void("room") books:hold("ann", "bob", 10, "room/2", {timeout = 7200}) assert(books:available("ann") == 90)`),
	ledgerStep("a hold's `timeout` above", "pass seconds from now",
		`books:hold("ann", "bob", 10, "room", {timeout = os.time() + 3600})`, "seconds from now",
		holdRoom+`assert(books:available("ann") == 90)`),
	ledgerStep("`close` on the payee", "capture or void the hold first",
		holdRoom+`books:close("bob")`, "is the payee of a hold",
		holdRoom+`books:void("room") books:close("bob")`),
	{feature: "a ledger with open holds", excuse: "a full quota would fail the other steps; see TestDeployOfALedgerAtAFullQuota"},
	ledgerStep("a report that subtracts refunds", "`refund_tag` in place of `tag`",
		refundSale+`print("tag " .. tostring(books.payments.back.tag))`, "tag nil",
		refundSale+`assert(books.payments.back.refund_tag == "tea" and books.payments.sale.refunded == 4)`),
	ledgerStep("`refunded` (", "expect it to include a reversal",
		refundSale+`books:reverse("sale") print("refunded " .. books.payments.sale.refunded)`, "refunded 10",
		refundSale+`books:reverse("sale") assert(books.payments.sale.refunded == 10)`),
	ledgerStep("the ledger's refusal of an amount of 0", "check that yourself",
		`print("accepted " .. tostring((pcall(books.deposit, books, "ann", 0, "nothing"))))`, "accepted true",
		`books:deposit("ann", 0, "nothing") assert(books:known("nothing") and books:balance("ann") == 100)`),
	ledgerStep("many voided or expired holds", "in the option `keys`",
		holdRoom+`books:void("room") print("kept " .. books.kept)`, "kept 2",
		holdRoom+`books:void("room") books:configure({keys = 2})
assert(not pcall(books.deposit, books, "ann", 1, "tip"))
books:configure({keys = 3}) books:deposit("ann", 1, "tip")`),
	ledgerStep("the field `ledger.last`", "read `ledger.newest`",
		`print("last " .. tostring(select(2, pcall(function() return books.last end)) == 2))`, "last false",
		`assert(books.newest == 2)`),
}
