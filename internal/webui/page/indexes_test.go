package page

import "testing"

func TestConsoleListsIndexes(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	deployScript(t, admin, "club.lua", `object("club", {indexes = {members = {by_email = {"email", unique = true}}}})`)
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.visit("methods/club")
	b.awaitText("form", "unique index by_email on members (email)")
	b.checkNoConsoleErrors()
}
