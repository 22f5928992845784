package page

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/test/cluster"
)

// A login that may only use some methods begins with those, and no button leads it to a denial. Finding out what it may
// do adds nothing to the errors that an administrator sees.
func TestConsoleOfALoginThatMayOnlyCall(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, login := startShop(t)
	deployScript(t, admin, "tenants.lua", tenantsSource)
	b := browseConsole(t, newConsole(t, login("call:cart.checkout", "read:cart.size,shop")), 1280, 720, false)
	b.awaitText("method-list", "checkout")
	b.awaitTrue(`!$("parts").firstChild.checkVisibility()`)
	if got := b.buttons("parts"); got != "Methods,Source" {
		t.Errorf("got the parts %v, want Methods and Source", got)
	}
	b.checkFitsWindow("only-call")
	b.clickButton("method-list", "reportquery")
	b.awaitText("form", "Your login may not use this method.")
	b.clickButton("method-list", "sizequery")
	b.awaitText("form", "Act for")
	b.clickButton("path", "cart")
	b.awaitText("form", "Choose a method.")
	b.clickButton("views", "Cluster")
	b.clickButton("views", "Data")
	b.awaitText("method-list", "checkout")
	b.clickButton("objects", "shop")
	b.clickButton("parts", "Timers")
	b.awaitText("pending-note", "None.")
	b.clickButton("objects", "cart")
	b.awaitText("method-list", "checkout")
	b.checkNoConsoleErrors()

	if _, err := admin.Call(t.Context(), "shop", "fail", "a real failure"); err == nil {
		t.Fatal("shop:fail has succeeded")
	}
	b = &browser{t: t, tab: b.tab.Browser.NewTab("")}
	b.mustCall("Page.navigate", map[string]any{"url": serveConsole(t, newConsole(t, admin))}, nil)
	b.visit("errors")
	b.awaitText("failures", "a real failure")
	if got := b.eval(`$("failures").tBodies[0].rows.length`); got != 1.0 {
		t.Errorf("got the errors %q, want only the real one", b.eval(`$("failures").innerText`))
	}
}

// A queue opens on its jobs only if the login may run the queries that list them.
func TestViewsOfAQueue(t *testing.T) {
	t.Parallel()
	admin, login := startShop(t)
	cluster.DeployBuiltins(t, admin, "queue", "pqueue")
	c := openConsole(t, login("call:pqueue.put", "read:queue.qsize,queue.delayed,queue.list"))
	for object, want := range map[string][]string{"queue": {"jobs", "methods", "source"}, "pqueue": {"methods", "source"}} {
		if got := must(c.about(t.Context(), object)).Views; !slices.Equal(got, want) {
			t.Errorf("%s: got the views %v, want %v", object, got, want)
		}
	}
}
