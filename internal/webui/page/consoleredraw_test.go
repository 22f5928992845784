package page

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// notesSource returns a script whose method announce has the given comment and parameters.
func notesSource(comment, params string) string {
	return fmt.Sprintf(`local Notes = object "notes"
function Notes:init() self.said = {} end
--- %s
function Notes.replicated:announce(%s) table.insert(self.said, {%[2]s}) end`, comment, params)
}

// typeKeys presses a key for each character, so that a space or Enter would press a button that has the focus.
func (b *browser) typeKeys(text string) {
	b.t.Helper()
	for _, r := range text {
		key := map[string]any{"type": "keyDown", "key": string(r), "text": string(r), "windowsVirtualKeyCode": strings.ToUpper(string(r))[0]}
		if r == '\r' {
			key["key"] = "Enter"
		}
		b.mustCall("Input.dispatchKeyEvent", key, nil)
		key["type"] = "keyUp"
		b.mustCall("Input.dispatchKeyEvent", key, nil)
	}
}

// However a deploy changes the method of an open form, the typed text stays, and further typing calls nothing.
func TestConsoleKeepsTypingDuringDeploys(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, login := startShop(t)
	deployScript(t, admin, "notes.lua", notesSource("First.", "text"))
	b := browseConsole(t, newConsole(t, login("call:notes")), 1280, 720, false)
	awaitTyped := func(want string) {
		t.Helper()
		b.awaitTrue(fmt.Sprintf(`document.activeElement.name === "text" && document.activeElement.value === %q`, want))
	}
	b.visit("methods/notes?method=announce")
	b.fillField("text", "we at noon")
	b.eval(`document.activeElement.setSelectionRange(3, 3)`)

	deployScript(t, admin, "notes.lua", notesSource("Second.", "text"))
	b.awaitText("form", "Second.")
	b.typeKeys("all ")
	awaitTyped("we all at noon")

	deployScript(t, admin, "notes.lua", notesSource("Second.", "room, text"))
	b.awaitText("form", "room")
	b.typeKeys("meet ")
	awaitTyped("we all meet at noon")

	deployScript(t, admin, "notes.lua", notesSource("Second.", "room, message"))
	b.awaitText("form", "as text is not sent:\twe all meet at noon")
	b.typeKeys(" a b\r")
	b.checkFitsWindow("renamed")

	deployScript(t, admin, "notes.lua", `local Notes = object "notes" function Notes.replicated:other() end`)
	b.awaitText("form", "we all meet at noon\tThere is no method announce.")
	deployScript(t, admin, "notes.lua", notesSource("Third.", "text"))
	b.awaitText("form", "Third.")
	b.typeKeys(" \r")
	b.clickButton("form", "Call")
	b.awaitText("result", "Applied")

	deployScript(t, admin, "notes.lua", notesSource("Fourth.", "text"))
	b.awaitText("form", "Fourth.")
	b.awaitText("result", "Applied")
	checkLua(t, admin, `table.equal(notes.said, {{"we all meet at noon"}})`)
	b.checkNoConsoleErrors()
}

// A filter that was not entered outlasts a click on a heading, and unsent arguments outlast syncsh web.
func TestConsoleKeepsUnsentInput(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	must(admin.Call(t.Context(), "shop", "fill", 3))
	var handler atomic.Value
	handler.Store(Handler(Running, newConsole(t, admin), "ONE"))
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler.Load().(http.Handler).ServeHTTP(w, r) }))
	t.Cleanup(s.Close)
	b := openBrowser(t, s.URL+"/#ONE", 1280, 720, false)

	b.visit("records/shop/orders")
	b.fill("filter", "cents > 5")
	b.clickButton("rows", "cents")
	b.awaitText("size", "3 matches")
	if got := b.eval(`$("filter").value`); got != "cents > 5" {
		t.Errorf("after a click on a heading, the filter is %q", got)
	}
	b.visit("records/shop")
	b.awaitTrue(`$("filter").value === ""`)

	const count = `$("form").querySelector("textarea").value`
	b.visit("methods/shop?method=fill")
	b.fillField("count", "17")
	handler.Store(Handler(Running, newConsole(t, admin), "TWO"))
	b.eval(`window.outdated = true; void setTimeout(() => location.assign("#TWO"))`)
	b.awaitTrue(`!window.outdated`)
	b.awaitText("rows", "placed")
	b.visit("methods/shop?method=fill")
	b.awaitTrue(count + ` === "17"`)
	b.clickButton("form", "Call")
	b.awaitText("result", "Applied")
	b.reload()
	b.awaitTrue(count + ` === ""`)
}

// After a conflict, the dialog shows what has changed, and continues with the typed text if the user wants that.
func TestConsoleContinuesAfterAConflict(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	must(admin.Call(t.Context(), "shop", "fill", 3))
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.visit("records/shop/orders/2/customer")
	b.clickButton("tools", "Edit")
	b.fill("draft", "Fay Olsen")
	must(admin.Call(t.Context(), "shop", "ship", 2))
	b.clickButton("change", "Preview")
	b.awaitText("change-report", "was\tis now\tstate = \"open\"\tstate = \"shipped\"")
	b.checkFitsWindow("conflict")
	b.clickButton("change", "Continue with the new data")
	b.awaitText("change-report", "\"Chidi Okafor\"\t\"Fay Olsen\"")

	must(admin.ExecLua(t.Context(), `shop.orders[2].customer = "Gus"`))
	b.clickButton("change", "Apply")
	b.awaitText("change-report", "customer = \"Chidi Okafor\"\tcustomer = \"Gus\"")
	b.clickButton("change", "Continue with the new data")
	b.awaitText("change-report", "\"Gus\"\t\"Fay Olsen\"")
	checkLua(t, admin, `shop.orders[2].customer == "Gus"`)
	b.confirm("Apply", "Applied")
	checkLua(t, admin, `shop.orders[2].customer == "Fay Olsen" and shop.orders[2].state == "shipped"`)
	b.checkNoConsoleErrors()
}
