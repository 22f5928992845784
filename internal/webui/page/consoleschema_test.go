package page

import "testing"

const marketSource = `---@class Listing
---@field price integer
---@field note? string

--- A market.
---@class Market: syncsh.Object<Market>
--- By id.
---@field listings table<string, Listing>
local Market = object("market", {schema = "Market"})
function Market:init() self.listings = {a = {price = 80}} end
function Market.query:count() return table.size(self.listings) end`

// The preview refuses an edit that breaks a schema, and names the field. A corrected edit goes through.
func TestConsoleRefusesAWrongEdit(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	deployScript(t, admin, "market.lua", marketSource)
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	awaitRefusal := func(reason string) {
		t.Helper()
		b.awaitText("change-report", "This change would be refused:\t"+reason)
		b.awaitTrue(`$("apply").disabled && !$("change-report").querySelector("b") && !$("change-report").innerText.includes("charged")`)
	}

	b.visit("methods/market")
	b.awaitText("methods", "A market.")
	b.awaitTrue(`!/@class|@field|By id/.test($("methods").innerText)`)

	b.visit("records/market/listings/a/price")
	b.awaitText("value", "80")
	b.clickButton("tools", "Delete")
	awaitRefusal("market.listings.a.price: expected integer, got nil")
	b.clickButton("change", "Cancel")

	b.visit("records/market/listings/a")
	b.awaitText("rows", "price")
	b.clickButton("tools", "Edit")
	for _, wrong := range []struct{ draft, reason string }{
		{`{price = "90"}`, `market.listings.a.price: expected integer, got string "90"`},
		{`{price = "<b>9</b>"}`, `market.listings.a.price: expected integer, got string "<b>9</b>"`},
		{`{price = 90, ntoe = "x"}`, `market.listings.a.ntoe: unknown field of Listing`},
	} {
		b.fill("draft", wrong.draft)
		b.clickButton("change", "Preview")
		awaitRefusal(wrong.reason)
	}
	b.checkFitsWindow("refused-edit")
	checkLua(t, admin, `table.equal(market.listings.a, {price = 80})`)

	b.fill("draft", `{price = 90}`)
	b.clickButton("change", "Preview")
	b.awaitText("change-report", "market.listings.a.price\t80\t90")
	b.clickButton("change", "Apply")
	b.awaitText("undo-command", "syncsh undo")
	checkLua(t, admin, `market.listings.a.price == 90`)
	b.checkNoConsoleErrors()
}
