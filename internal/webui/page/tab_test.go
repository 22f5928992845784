package page

import (
	"fmt"
	"strings"
	"testing"
)

// Opening a second tab doesn't change what the first one offers, which would rebuild its form and lose
// what was typed. It does notice new permissions.
func TestAnotherTabKeepsThePermissions(t *testing.T) {
	t.Parallel()
	admin, login := startShop(t)
	c := openConsole(t, login("call:shop.ship"))
	c.monitor.recheckDenial()
	list, problem := requestView[methodList](t, c, consoleRequest{Op: "methods", Name: "shop", Method: "count"})
	if problem != "" || list.Form.MayCall {
		t.Errorf("got the form %+v and the error %q, want one that can't be called", list.Form, problem)
	}
	if _, err := c.monitor.fetch(t.Context(), admin); err != nil || !c.mayReadAll() {
		t.Errorf("with all permissions: got the denial %q and the error %v, want neither", c.monitor.denial(), err)
	}
}

// A browser lets a tab in the background poll only once a minute. Reloading another one must not close it.
func TestReloadsKeepAQuietTab(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	c := openConsole(t, admin)
	for world := 2; world <= 2*pagesMax; world++ {
		c.Ask(t.Context(), []byte(`{"op": "new"}`))
		c.Ask(t.Context(), fmt.Appendf(nil, `{"op": "leave", "world": %d}`, world))
	}
	if got := string(c.Ask(t.Context(), []byte(`{"op": "move", "world": 1}`))); strings.Contains(got, "elsewhere") {
		t.Errorf("got %s, want a status", got)
	}
}
