package page

import "testing"

func TestConsoleListsIndexes(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	deployScript(t, admin, "club.lua", `local Club = object("club", {indexes = {members = {by_email = {"email", unique = true}}}})
function Club:init() self.members = {} end`)
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.visit("methods/club")
	b.awaitText("form", "unique index by_email on members (email)")
	b.checkNoConsoleErrors()
}

// The console shows fields as they are declared, and an edit of a nested value keeps its indexes.
func TestConsoleEditsAnIndexedPath(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	deployScript(t, admin, "club.lua", `local Club = object("club", {indexes = {members = {
  by_email = {"profile.email folded", unique = true},
  top = {"games[].board", "games[].score desc"},
}}})
function Club:init() self.members = {a = {profile = {email = "Ölaf@x"}}, b = {profile = {email = "bea@x"}}} end`)
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.visit("methods/club")
	b.awaitText("form", "unique index by_email on members (profile.email folded)")
	b.awaitText("form", "index top on members (games[].board, games[].score desc)")
	b.checkFitsWindow("index-fields")

	b.visit("records/club/members/b/profile")
	b.awaitText("rows", "bea@x")
	b.clickButton("tools", "Edit")
	b.fill("draft", `{email = "öLAF@x"}`)
	b.clickButton("change", "Preview")
	b.awaitText("change-report", "two rows of members have the same profile.email, ignoring case")
	b.awaitTrue(`$("apply").disabled`)
	b.checkFitsWindow("refused-duplicate")

	b.fill("draft", `{email = "Cy@x"}`)
	b.clickButton("change", "Preview")
	b.awaitText("change-report", "club.members.b.profile.email")
	b.clickButton("change", "Apply")
	b.awaitText("undo-command", "syncsh undo")
	checkLua(t, admin, `table.with_index(club, "by_email"):get("CY@X") == club.members.b`)
	checkLua(t, admin, `table.with_index(club, "by_email"):get("bea@x") == nil`)
	b.checkNoConsoleErrors()
}
