package page

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// A value in the dialog outlasts syncsh web, whose absence the dialog explains. The edit still conflicts with a change
// from the meantime, and does not return once it has been applied or discarded.
func TestConsoleKeepsAnEditedValue(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	must(admin.ExecLua(t.Context(), `shop.motto = "old"`))
	var handler atomic.Pointer[http.Handler] // nil while syncsh web is stopped
	start := func(secret string) { handler.Store(new(Handler(Running, newConsole(t, admin), secret))) }
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		running := handler.Load()
		if running == nil {
			panic(http.ErrAbortHandler)
		}
		(*running).ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	start("ONE")
	b := openBrowser(t, s.URL+"/#ONE", 1280, 720, false)
	b.visit("records/shop/motto")
	b.clickButton("tools", "Edit")
	b.fill("draft", "typed at length")

	handler.Store(nil)
	b.awaitText("change", "syncsh web is not responding")
	b.checkFitsWindow("edit-silent")
	must(admin.ExecLua(t.Context(), `shop.motto = "theirs"`))
	start("TWO")
	b.awaitText("change", "Open the address that syncsh printed")
	b.checkFitsWindow("edit-restarted")
	b.eval(`window.outdated = true; void setTimeout(() => location.assign("#TWO"))`)
	b.awaitTrue(`!window.outdated && $("change").open && $("draft").value === "typed at length"`)
	b.awaitText("path", "motto")
	b.clickButton("change", "Preview")
	b.awaitText("change-report", "was\tis now\told\ttheirs")
	b.clickButton("change", "Continue with the new data")
	b.clickButton("change", "Apply")
	b.awaitText("change-report", "Applied")
	checkLua(t, admin, `shop.motto == "typed at length"`)

	checkNoDialogReturns := func(after string) {
		t.Helper()
		b.reload()
		if b.eval(`$("change").open`) == true {
			t.Fatalf("the dialog has returned after %s", after)
		}
	}
	checkNoDialogReturns("Apply")
	b.clickButton("tools", "Edit")
	b.fill("draft", "unwanted")
	b.eval(`$("change").addEventListener("close", () => { window.hasClosed = true; })`)
	b.clickButton("change", "Cancel")
	b.awaitTrue(`window.hasClosed`)
	checkNoDialogReturns("Cancel")
}

// A tab that has made room for another names the limit, and can be restarted.
func TestConsoleNamesItsLimitOfTabs(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	c := newConsole(t, admin)
	b := browseConsole(t, c, 1280, 720, false)
	b.awaitText("rows", "placed")
	for isOpen := true; isOpen; { // a poll makes the tab the last to be closed
		c.open()
		c.mu.Lock()
		isOpen = c.pages[1] != nil
		c.mu.Unlock()
	}
	b.awaitText("over", "at most 8 tabs")
	b.saveScreenshot("ninth-tab.png")
	b.eval(`window.outdated = true`)
	b.clickButton("over", "Restart here")
	b.awaitTrue(`!window.outdated && $("over").hidden`)
}
