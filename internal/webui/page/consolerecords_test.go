package page

import (
	"testing"

	"github.com/syncsh/syncsh/internal/test/cluster"
)

// tableText is JavaScript for the cells of the records.
const tableText = `[...$("rows").rows].map(row => [...row.cells].map(cell => cell.textContent).join("|")).join("; ")`

// Sorted rows say that they are not live, and a search claims nothing about records that it could not read.
func TestConsoleSaysWhatASearchKnows(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	must(admin.Call(t.Context(), "shop", "fill", 3))
	must(admin.ExecLua(t.Context(), `
		shop.large = {{lines = {}}}
		for i = 1, 600 do shop.large[1].lines[i] = ("x"):rep(1000) end`))
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.visit("records/shop/orders")
	b.awaitText("size", "live")
	b.awaitTrue(`!$("frozen").checkVisibility()`)
	b.clickButton("rows", "cents")
	b.awaitText("frozen", "Not live")
	b.awaitText("size", "3 matches")
	b.checkFitsWindow("sorted")
	must(admin.ExecLua(t.Context(), `shop.orders[3] = nil`))
	b.clickButton("frozen", "Refresh")
	b.awaitText("size", "2 matches")

	b.visit("records/shop/large")
	b.search("#lines > 5")
	b.awaitText("rows-note", "No record could be searched.")
	if got, want := b.eval(`$("warnings").textContent`), "Left out 1 row for which the expression failed, first at key 1: the record is too large to search."; got != want {
		t.Errorf("got the warnings %q, want %q", got, want)
	}
	b.checkNoConsoleErrors()
}

// In an opened record, nested tables are values, even if they have the same fields. Records keep their columns beside a count.
func TestConsoleShowsNestedTablesAsValues(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	must(admin.ExecLua(t.Context(), `
		shop.lot = {price = 98765, item = {name = "axe"}}
		shop.order = {id = 1, billing = {city = "Oslo"}, shipping = {city = "Voss"}}
		shop.pair = {a = {who = "ann"}, b = {who = "bob"}, count = 2}
		shop.users = {ann = {age = 1}, bob = {age = 2}, cy = {age = 3}, count = 3}`))
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	for _, row := range []struct{ table, first, want string }{
		{"lot", "item", `key|value; item|{name = "axe"}; price|98765`},
		{"order", "billing", `key|value; billing|{city = "Oslo"}; id|1; shipping|{city = "Voss"}`},
		{"pair", "a", `key|value|who; a||"ann"; b||"bob"; count|2|`},
		{"users", "ann", `key|value|age; ann||1; bob||2; count|3|; cy||3`},
	} {
		b.visit("records/shop/" + row.table)
		b.awaitFirstKey(row.first)
		if got := b.eval(tableText); got != row.want {
			t.Errorf("got the rows %s, want %s", got, row.want)
		}
	}
	b.checkNoConsoleErrors()
}

// A ledger's payments have their times, and no bookkeeping. A filter takes a time as it is shown, in the browser's zone.
func TestConsoleShowsPayments(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	cluster.DeployBuiltins(t, admin, "ledger")
	must(admin.ExecLua(t.Context(), `ledger:open("ann") ledger:open("bob") ledger:deposit("ann", 50, "d") ledger:transfer("ann", "bob", 20, "t")`))
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.mustCall("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Asia/Kathmandu"}, nil)
	const when = `20\d\d-\d\d-\d\d \d\d:\d\d:\d\d`
	for _, query := range []string{"", "?sort=KEY"} {
		b.visit("records/ledger/payments" + query)
		b.awaitTrue(`/^key\|amount\|at\|from\|kind\|to; d\|50\|` + when + `\|\|"deposit"\|"ann"; t/.test(` + tableText + `)`)
	}
	shown := b.eval(`$("rows").rows[1].cells[2].textContent`).(string)
	b.search(`kind == "deposit" and at == "` + shown + `"`)
	b.awaitText("size", "1 match in")
	b.checkFitsWindow("payments")
	b.search(`at < "` + shown + `"`)
	b.awaitText("rows-note", "No record matches.")
	b.visit("records/ledger/payments/d")
	b.awaitTrue(`/^key\|value; amount\|50; at\|` + when + `; kind\|"deposit"; to\|"ann"$/.test(` + tableText + `)`)
	b.awaitTrue(`$("size").textContent.startsWith("4 entries")`)
	b.checkNoConsoleErrors()
}

// The console names what does not exist, and neither offers nor suggests anything for it.
func TestConsoleOffersNothingThatIsMissing(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.awaitText("rows", "placed")
	b.run(".help")
	b.awaitText("out", "'?shop'")
	for route, want := range map[string]string{
		"records/shop/orders/9/items/1":        "shop.orders[9] does not exist",
		"records/shop/orders/8/items?sort=KEY": "shop.orders[8] does not exist",
		"records/shop/placed/x":                "shop.placed is not a table",
	} {
		b.visit(route)
		b.awaitText("problem", want)
	}
	b.visit("records/shop")
	b.awaitText("tools", "Add")
	if err := admin.Drop(t.Context(), "shop"); err != nil {
		t.Fatal(err)
	}
	b.awaitText("problem", `no object "shop"`)
	b.awaitTrue(`!$("tools").checkVisibility()`)
	b.checkNoConsoleErrors()
}
