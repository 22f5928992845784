package page

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// A form sends what was typed, and a preview has each changed field, for as long as it matches the input.
func TestConsoleChangesWhatItShowed(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	deployScript(t, admin, "shop.lua", shopSource+`function Shop.replicated:note(text, ...) self.noted = {text, ...} end`)
	must(admin.Call(t.Context(), "shop", "fill", 3))
	must(admin.ExecLua(t.Context(), `shop.orders[2].details = ("A long story. "):rep(20)`))
	b := browseConsole(t, newConsole(t, admin.As("visitor:bo")), 1280, 720, false)

	b.visit("methods/shop?method=note")
	b.awaitText("form", "acts for visitor:bo")
	b.fillField("text", "1 Main St\nSpringfield")
	b.pressEnter()
	b.awaitText("result", "Springfield")
	b.checkFitsWindow("form")
	b.fillField("...", "01234\n5\n")
	b.awaitTrue(`!$("result").textContent`)
	b.clickButton("form", "Call")
	b.awaitText("result", "Applied")
	b.fillField("text", "another")
	b.awaitText("result", "Applied")
	checkLua(t, admin, `table.equal(shop.noted, {"1 Main St\nSpringfield", "01234", 5})`)

	b.visit("methods/shop?method=fill")
	b.fillField("count", "1500")
	b.pressEnter()
	b.awaitTrue(`$("result").querySelector("tbody").rows.length + Number($("result").querySelector(".note").textContent.replace(/\D/g, "")) === 1501`)

	b.visit("records/shop/orders/2")
	b.clickButton("tools", "Edit")
	b.awaitText("change-title", "Edit")
	b.fill("draft", b.eval(`$("draft").value.replace("15838", "7").replace('\n  state = "open",\n', "\n")`).(string))
	b.clickButton("change", "Preview")
	b.awaitText("change-report", "field\told\tnew\tshop.orders[2].cents\t15838\t7\tshop.orders[2].state\t\"open\"\tnil")
	b.checkFitsWindow("record")
	b.clickButton("change", "Cancel")
	b.clickButton("tools", "Delete")
	b.awaitText("change-shown", "Chidi")
	b.click(`$("close-gap")`)
	b.awaitText("change-report", "Chidi")
	b.checkFitsWindow("gap")
	b.confirm("Delete", "Applied")
	checkLua(t, admin, `#shop.orders == 2 and table.size(shop.orders) == 2 and shop.orders[2].customer == "Dana Weiss"`)
	b.checkNoConsoleErrors()
}

// Records with more fields than there are columns keep the common ones, and the sorted one, which is in view.
func TestConsoleSortsWideRecords(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	must(admin.ExecLua(t.Context(), `
		for i = 1, 5 do
			shop.orders[i] = {zone = i == 3 and "red" or nil, ["due at"] = "noon"}
			for f = 2, ... do shop.orders[i]["field" .. f] = f end
		end`, columnsMax))
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	const sortedIsInView = `(r => r.left > 0 && r.right <= innerWidth)(document.querySelector("th[aria-sort]").getBoundingClientRect())`
	b.visit("records/shop/orders")
	b.awaitText("rows", "1 more field\t4")
	b.visit("records/shop/orders?sort=zone")
	b.awaitFirstKey("3")
	b.awaitTrue(sortedIsInView)
	b.clickButton("rows", "field40")
	b.awaitFirstKey("1")
	b.awaitTrue(sortedIsInView)
	b.search(`"due at" == "noon"`)
	b.awaitText("problem", `VALUE["due at"]`)
	b.search(`VALUE["due at"] == "noon"`)
	b.awaitText("size", "5 matches")
	b.checkNoConsoleErrors()
}

// syncsh web is restarted on the same port, and its new address opened in another tab. A reloaded tab follows it
// to the same cluster, but to another one only if the user opens that address in it.
func TestConsoleTabKeepsItsCluster(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	staging, _ := startShop(t)
	production, _ := startShop(t)
	var handler atomic.Value
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler.Load().(http.Handler).ServeHTTP(w, r) }))
	t.Cleanup(s.Close)
	first := newConsole(t, staging)
	first.Login = "anna@staging"
	handler.Store(Handler(Running, first, "ONE"))
	b := openBrowser(t, s.URL+"/#ONE", 1280, 720, false)
	b.awaitText("identity", "anna@staging · cluster "+staging.ClusterID()[:8])
	b.awaitTrue(`document.title.startsWith($("identity").textContent)`)
	restart := func(c *Console, secret string) {
		handler.Store(Handler(Running, c, secret))
		other := &browser{t: t, tab: b.tab.Browser.NewTab("")}
		other.mustCall("Page.navigate", map[string]any{"url": s.URL + "/#" + secret}, nil)
		other.awaitText("rows", "placed")
		b.mustCall("Page.bringToFront", nil, nil)
		b.awaitTrue(`localStorage.secret === "` + secret + `"`)
	}

	restart(newConsole(t, staging), "TWO")
	b.reload()
	b.awaitText("rows", "placed")
	restart(newConsole(t, production), "THREE")
	b.mustCall("Page.reload", nil, nil)
	b.awaitText("over", "This tab belongs to cluster "+staging.ClusterID()[:8])
	b.eval(`void setTimeout(() => location.assign("#THREE"))`)
	b.awaitText("identity", production.ClusterID()[:8])
}
