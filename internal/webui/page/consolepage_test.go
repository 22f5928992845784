package page

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/repl"
)

// serveConsole serves the given console, and returns the address that syncsh web would print.
func serveConsole(t *testing.T, c Asked) string {
	s := httptest.NewServer(Handler(Running, c, "SECRET"))
	t.Cleanup(s.Close)
	return s.URL + "/#SECRET"
}

// browseConsole serves the given console and opens it in a browser.
func browseConsole(t *testing.T, c *Console, width, height int, dark bool) *browser {
	t.Helper()
	return openBrowser(t, serveConsole(t, c), width, height, dark)
}

// clickButton clicks the button with the given text, inside the element with the given id.
func (b *browser) clickButton(id, text string) {
	b.t.Helper()
	button := fmt.Sprintf(`[...$(%q).querySelectorAll("button:enabled")].find(b => b.textContent === %q && b.checkVisibility())`, id, text)
	b.await(button + `.scrollIntoView({block: "nearest", inline: "nearest"}) ?? true`)
	b.click(button)
}

// awaitText waits until the element with the given id is visible and contains the given text. In that
// text, a tab matches the boundary between two table cells or two lines.
func (b *browser) awaitText(id, text string) {
	b.t.Helper()
	b.awaitTrue(fmt.Sprintf(`$(%[1]q).checkVisibility() && $(%[1]q).innerText.replace(/[\t\n]+/g, "\t").includes(%[2]q)`, id, text))
}

// fill replaces the text of an input field.
func (b *browser) fill(id, text string) {
	b.t.Helper()
	b.awaitTrue(fmt.Sprintf(`$(%q).checkVisibility()`, id))
	b.click(fmt.Sprintf(`$(%q)`, id))
	b.eval(fmt.Sprintf(`$(%q).select()`, id))
	b.typeText(text)
}

// checkFitsWindow fails the test if a control is outside the window, or if the page scrolls
// sideways. It also saves a screenshot. viewName is used in the error message and as the
// screenshot's file name.
func (b *browser) checkFitsWindow(viewName string) {
	b.t.Helper()
	outside := b.eval(`[...document.querySelectorAll("header *, .bar > *, .bar button, input, #prompt, dialog")].filter(e => {
		const r = e.getBoundingClientRect();
		return r.width && (r.left < 0 || r.right > innerWidth || r.bottom > innerHeight);
	}).map(e => e.id || e.textContent).join("; ") + (document.documentElement.scrollWidth > innerWidth ? " the page" : "")`)
	if outside != "" {
		b.t.Errorf("%s: outside the window: %s", viewName, outside)
	}
	b.saveScreenshot(viewName + ".png")
}

// addTenants deploys 300 object instances, to give the console a long list of objects.
func addTenants(t *testing.T, c *client.Client) {
	t.Helper()
	source := `local Tenant = object "tenant" function Tenant:init() self.plan = "free" end`
	for i := range 300 {
		source += fmt.Sprintf("\nobject('tenant_%03d', 'tenant')", i+1)
	}
	deployScript(t, c, "tenant.lua", source)
}

// A user finds an object among 300, pages through its records and sees them change, reads errors
// and timers, and deploys a script. The test runs at both desktop and phone screen sizes.
func TestConsole(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	for _, screen := range []struct {
		name          string
		dark          bool
		width, height int
	}{{"desktop", false, 1280, 720}, {"phone", true, 375, 667}} {
		t.Run(screen.name, func(t *testing.T) {
			t.Parallel()
			admin, _ := startShop(t)
			addTenants(t, admin)
			must(admin.Call(t.Context(), "shop", "fill", 1200))
			b := browseConsole(t, newConsole(t, admin), screen.width, screen.height, screen.dark)
			b.awaitText("health", "n1 leads 1 voter")

			b.awaitText("matches", "1–100 of 302")
			b.click(`$("objects-next")`)
			b.awaitText("matches", "101–200 of 302")
			b.fill("search", "NT_299")
			b.pressKey("Enter", 13)
			b.awaitText("path", "tenant_299")
			b.awaitText("rows", "plan\t\"free\"")
			b.eval(`$("search").select()`)
			b.pressKey("Backspace", 8)
			b.clickButton("objects", "shop")

			b.clickButton("rows", "1,200 entries")
			b.awaitText("rows", "key\tcents\tcustomer\titems\tstate")
			b.run(`shop:ship(2) return shop.orders[2].state`)
			b.awaitText("out", `"shipped"`)
			b.awaitText("rows", "2\t15838\t\"Chidi Okafor\"\t{\"tea\", \"cup\"}\t\"shipped\"")
			b.checkFitsWindow(screen.name + "-records")
			for _, turn := range [][2]string{{"Next", "51"}, {"Last", "1151"}, {"Previous", "1101"}, {"First", "1"}} {
				b.clickButton("pager", turn[0])
				b.awaitTrue(fmt.Sprintf(`$("rows").rows[1].cells[0].textContent === %q`, turn[1]))
			}
			b.fill("seek", "777")
			b.clickButton("rows", "777")
			b.awaitText("rows", "customer\t\"Chidi Okafor\"")
			b.clickButton("tools", "Edit")
			b.awaitText("change-title", "Edit shop.orders[777]")
			b.checkFitsWindow(screen.name + "-edit")
			b.clickButton("change", "Cancel")
			b.clickButton("parts", "Methods")
			b.clickButton("method-list", "refund")
			b.awaitText("form", "Act for")
			b.checkFitsWindow(screen.name + "-form")

			must(admin.Call(t.Context(), "shop", "later", 0, "fail", "card declined"))
			for i := range rowsPerPage + 1 {
				must(admin.Call(t.Context(), "shop", "later", 86400+i, "ship", i+1))
			}
			b.clickButton("views", "Timers")
			b.awaitText("failed", "shop:fail(\"card declined\")\tcard declined")
			b.awaitText("pending", "shop:ship(50)")
			b.checkFitsWindow(screen.name + "-timers")
			b.clickButton("timers", "Next")
			b.awaitText("pending", "shop:ship(51)")

			b.run(`acting_as("visitor:ann", function() shop:fail("out of stock") end)`)
			b.clickButton("views", "Errors")
			b.awaitText("failures", "out of stock")
			b.awaitText("failures", "visitor:ann")
			b.checkFitsWindow(screen.name + "-errors")
			b.clickButton("views", "Cluster")
			b.awaitText("calls", "shop:ship")
			b.awaitText("largest", "shop")
			b.awaitText("charts", "quota")
			b.checkFitsWindow(screen.name + "-cluster")

			b.clickButton("views", "Data")
			b.clickButton("parts", "Source")
			b.awaitText("paper", "function Shop:init()")
			b.replaceInEditor(`state = "shipped"`, `state = = "sent"`)
			b.click(`$("deploy")`)
			b.awaitText("said", "shop.lua:17")
			b.checkFitsWindow(screen.name + "-source")
			b.replaceInEditor(`= = "sent"`, `= "sent"`)
			for _, answer := range []string{"Cancel", "Deploy"} {
				b.awaitTrue(`!$("deploy").disabled`)
				b.click(`$("deploy")`)
				b.awaitText("diff", `+function Shop.replicated:ship(id) self.orders[id].state = "sent" end`)
				if d := must(admin.Describe(t.Context())); !slices.Contains(d.Scripts, client.Script{Name: "shop.lua", Source: shopSource}) {
					t.Fatal("the script was deployed without a confirmation")
				}
				b.checkFitsWindow(screen.name + "-review")
				b.clickButton("review", answer)
			}
			b.awaitText("said", "Deployed shop.lua.")
			b.run(`shop:ship(3) return shop.orders[3].state`)
			b.awaitText("out", `"sent"`)

			b.click(`$("new")`)
			b.click(`$("deploy")`)
			b.awaitText("question", "Deploy guests.lua?")
			b.clickButton("review", "Deploy")
			b.awaitText("rows", "names\t{}")
			b.checkNoConsoleErrors()
		})
	}
}

// The web console must display strings from the cluster literally, and never interpret them as
// HTML. The test puts markup into keys, field names, values, errors, timers and script sources.
func TestConsoleShowsMarkupLiterally(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	const markup = `<img src=x onerror=document.title=1><b>x</b>`
	admin, _ := startShop(t)
	must(admin.Call(t.Context(), "shop", "put", markup, map[string]any{markup: map[string]any{markup: markup}}))
	must(admin.Call(t.Context(), "shop", "later", 0, "fail", markup))
	must(admin.Call(t.Context(), "shop", "later", 86400, "fail", markup))
	admin.Call(t.Context(), "shop", "fail", markup)
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	asText := func(id string) {
		t.Helper()
		b.awaitText(id, markup)
		if got := b.eval(`document.title.slice(-6) + document.querySelectorAll("img, td b, pre b, h2 b, #path b").length`); got != "syncsh0" {
			t.Errorf("%s: title and elements: %v", id, got)
		}
	}
	b.clickButton("rows", `"`+markup+`"`)
	asText("path")
	b.awaitTrue(`$("rows").checkVisibility() && $("rows").rows[0].textContent.includes("<img")`)
	asText("rows")
	b.click(`$("rows").querySelector(".string button")`)
	asText("value")
	b.clickButton("tools", "Delete")
	asText("change-title")
	asText("change-report")
	b.clickButton("change", "Cancel")
	b.clickButton("parts", "Methods")
	b.clickButton("method-list", "fail")
	b.fillField("why", `"`+markup+`"`)
	b.clickButton("form", "Call")
	asText("result")
	b.clickButton("parts", "Timers")
	asText("failed")
	asText("pending")
	b.clickButton("parts", "Source")
	b.awaitText("paper", "Shop:init")
	b.replaceInEditor("Ann Lee", markup)
	asText("paper")
	b.click(`$("deploy")`)
	asText("diff")
	b.clickButton("review", "Cancel")
	b.clickButton("editor", "Discard")
	b.clickButton("views", "Errors")
	asText("failures")
	b.checkNoConsoleErrors()

	// The policy admits only the page's own modules, and not any script of its origin.
	if got := b.eval(`new Promise(done => document.body.append(Object.assign(document.createElement("script"),
		{type: "module", src: "console/format.js?again", onload: () => done("loaded"), onerror: () => done("blocked")})))`); got != "blocked" {
		t.Errorf("a script without the nonce was %v", got)
	}
}

// A user who may read only one object sees its records and timers. For everything else, the console
// explains why it is not shown.
func TestConsoleWithFewPermissions(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, login := startShop(t)
	addTenants(t, admin)
	must(admin.Call(t.Context(), "shop", "later", 86400, "ship", 7))
	b := browseConsole(t, newConsole(t, login("read:shop")), 1280, 720, false)
	b.awaitText("health", "n1 leads 1 voter")
	b.awaitText("matches", "1 object")
	b.awaitText("rows", "placed\t0")
	b.clickButton("parts", "Timers")
	b.awaitText("pending", "shop:ship(7)")
	b.awaitText("failed-note", "anna may not read all objects")
	b.clickButton("parts", "Source")
	b.awaitText("paper", "Shop:init")
	b.awaitTrue(`$("source").readOnly && $("deploy").hidden && $("new").hidden`)
	b.clickButton("views", "Timers")
	b.awaitText("problem", "anna may not read all objects")
	b.clickButton("views", "Errors")
	b.awaitText("failures-note", "anna may not read all objects")
	b.clickButton("views", "Cluster")
	b.awaitText("nodes", "n1\tleader")
	b.checkNoConsoleErrors()
}

// While an object is migrating, the console explains why it shows no records, and still lets the
// user fix the object's source. The records reappear when the migration has finished.
func TestConsoleDuringAMigration(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	addTenants(t, admin)
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.awaitText("rows", "placed\t0")
	deployScript(t, admin, "shop.lua", strings.Replace(shopSource, `object "shop"`, `object("shop", {version = 2, stepwise = true})
function Shop:migrate(from, cursor)
  if not cursor then return 1 end
  self.placed = error("a bad row")
end`, 1))
	b.awaitText("problem", "its migration to version 2 halted in step 2")
	b.awaitTrue(`!$("rows").checkVisibility()`)
	b.saveScreenshot("migration.png")
	b.clickButton("objects", "tenant")
	b.awaitText("rows", "plan\t\"free\"")
	b.clickButton("objects", "shop")
	b.clickButton("parts", "Source")
	b.awaitText("paper", "a bad row")
	b.replaceInEditor(`error("a bad row")`, "42")
	b.click(`$("deploy")`)
	b.clickButton("review", "Deploy")
	b.awaitText("said", "Deployed shop.lua.")
	b.clickButton("parts", "Records")
	b.awaitText("rows", "placed\t42")
	b.checkNoConsoleErrors()
}

// The console keeps updating when the leader fails, ends its line in the chart, and stays open when no node responds.
func TestConsoleLosesNodes(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	d := must(repl.StartDev(t.Context(), 3, "", "test"))
	defer d.Close()
	deployScript(t, d.Client, "shop.lua", shopSource)
	c := NewConsole(d.Client)
	t.Cleanup(c.Close)
	b := browseConsole(t, c, 1280, 720, false)
	b.awaitText("health", "leads 3 voters, tolerating 1 failure")
	kill := d.Commands()[slices.IndexFunc(d.Commands(), func(c repl.DotCommand) bool { return c.Name == ".kill" })]
	leader := b.await(`$("health").textContent.match(/(\w+) leads/)[1]`).(string)
	if err := kill.Run(t.Context(), nil, leader); err != nil {
		t.Fatal(err)
	}
	b.run(`shop:fill(3)`)
	b.awaitText("rows", "placed\t3")
	b.awaitText("health", "tolerating 0 failures")
	b.clickButton("views", "Cluster")
	b.awaitText("nodes", "unreachable")
	b.awaitText("charts", leader+" –")
	lineEnd := `Number($("charts").querySelector("path[data-name=%s]").getAttribute("d").match(/([\d.]+) [\d.]+(h0)?$/)[1])`
	b.awaitTrue(fmt.Sprintf(lineEnd+` < $("charts").querySelector("line").x2.baseVal.value`, leader))
	b.awaitTrue(`$("charts").querySelectorAll(".outage")[3].getAttribute("d")`)
	b.saveScreenshot("dead-node.png")
	d.Client.Close()
	b.awaitText("health", "No node is responding")
	b.awaitText("charts", "Calls per second\t–")
	b.clickButton("views", "Data")
	b.awaitTrue(`$("problem").textContent && $("over").hidden`)
	b.checkNoConsoleErrors()
}
