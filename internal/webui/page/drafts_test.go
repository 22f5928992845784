package page

import "testing"

// A draft outlasts a change of node. If the script has been deployed since, the page says so before it is overwritten.
func TestDraftOfAnEarlierVersion(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	c := newConsole(t, admin)
	c.Login = "anna@10.0.0.1:7400"
	b := browseConsole(t, c, 1280, 720, false)
	b.clickButton("objects", "shop")
	b.clickButton("parts", "Source")
	b.awaitText("paper", "function Shop:init()")
	b.replaceInEditor(`state = "shipped"`, `state = "sent"`)
	if got := b.eval(`$("script").textContent`); got != "shop.lua" {
		t.Errorf("got the label %q for a new draft", got)
	}
	if b.eval(`Object.keys(localStorage).some(key => key.includes("10.0.0.1"))`) == true {
		t.Error("the draft is stored under the node's address")
	}

	deployScript(t, admin, "shop.lua", shopSource+"-- a colleague's change\n")
	b.eval(`window.outdated = true; location.reload()`)
	b.awaitTrue(`!window.outdated`)
	b.awaitText("paper", `state = "sent"`)
	b.awaitText("script", "draft of an earlier version")
	b.click(`$("deploy")`)
	b.awaitText("report", "has been deployed since you began this draft")
	b.clickButton("review", "Deploy")
	b.awaitText("said", "Deployed shop.lua.")
	b.awaitTrue(`$("script").textContent === "shop.lua" && !Object.keys(localStorage).some(key => key.startsWith("draft"))`)
	b.checkNoConsoleErrors()
}
