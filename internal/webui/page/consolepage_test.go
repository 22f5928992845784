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

// browseConsole serves the given console and opens it in a browser.
func browseConsole(t *testing.T, c *Console, width, height int, dark bool) *browser {
	t.Helper()
	s := httptest.NewServer(Handler(Running, c, "SECRET"))
	t.Cleanup(s.Close)
	return openBrowser(t, s.URL+"/#SECRET", width, height, dark)
}

// press clicks the button with the given text, inside the element with the given id.
func (b *browser) press(id, text string) {
	b.t.Helper()
	button := fmt.Sprintf(`[...$(%q).querySelectorAll("button:enabled")].find(b => b.textContent === %q && b.checkVisibility())`, id, text)
	b.await(button + `.scrollIntoView({block: "nearest", inline: "nearest"}) ?? true`)
	b.click(button)
}

// shows waits until the element with the given id is visible and contains the given text. In that
// text, a tab matches the boundary between two table cells or two lines.
func (b *browser) shows(id, text string) {
	b.t.Helper()
	b.until(fmt.Sprintf(`$(%[1]q).checkVisibility() && $(%[1]q).innerText.replace(/[\t\n]+/g, "\t").includes(%[2]q)`, id, text))
}

// fill replaces the text of an input field.
func (b *browser) fill(id, text string) {
	b.t.Helper()
	b.click(fmt.Sprintf(`$(%q)`, id))
	b.eval(fmt.Sprintf(`$(%q).select()`, id))
	b.text(text)
}

// fits fails the test if a control is outside the window, or the page scrolls sideways. The
// parameter "picture" names the current view, for the error message and for a screenshot.
func (b *browser) fits(picture string) {
	b.t.Helper()
	outside := b.eval(`[...document.querySelectorAll("header *, .bar > *, .bar button, input, #prompt, dialog")].filter(e => {
		const r = e.getBoundingClientRect();
		return r.width && (r.left < 0 || r.right > innerWidth || r.bottom > innerHeight);
	}).map(e => e.id || e.textContent).join("; ") + (document.documentElement.scrollWidth > innerWidth ? " the page" : "")`)
	if outside != "" {
		b.t.Errorf("%s: outside the window: %s", picture, outside)
	}
	b.save(picture + ".png")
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
	findBrowser(t)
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
			b.shows("health", "n1 leads 1 voter")

			b.shows("matches", "1–100 of 302")
			b.click(`$("objects-next")`)
			b.shows("matches", "101–200 of 302")
			b.fill("search", "NT_299")
			b.key("Enter", 13)
			b.shows("path", "tenant_299")
			b.shows("rows", "plan\t\"free\"")
			b.eval(`$("search").select()`)
			b.key("Backspace", 8)
			b.press("objects", "shop")

			b.press("rows", "1,200 entries")
			b.shows("rows", "key\tcents\tcustomer\titems\tstate")
			b.run(`shop:ship(2) return shop.orders[2].state`)
			b.shows("out", `"shipped"`)
			b.shows("rows", "2\t15838\t\"Chidi Okafor\"\t{\"tea\", \"cup\"}\t\"shipped\"")
			b.fits(screen.name + "-records")
			for _, turn := range [][2]string{{"Next", "51"}, {"Last", "1151"}, {"Previous", "1101"}, {"First", "1"}} {
				b.press("pager", turn[0])
				b.until(fmt.Sprintf(`$("rows").rows[1].cells[0].textContent === %q`, turn[1]))
			}
			b.fill("seek", "777")
			b.press("rows", "777")
			b.shows("rows", "customer\t\"Chidi Okafor\"")

			must(admin.Call(t.Context(), "shop", "later", 0, "fail", "card declined"))
			for i := range rowsPerPage + 1 {
				must(admin.Call(t.Context(), "shop", "later", 86400+i, "ship", i+1))
			}
			b.press("views", "Timers")
			b.shows("failed", "shop:fail(\"card declined\")\tcard declined")
			b.shows("pending", "shop:ship(50)")
			b.fits(screen.name + "-timers")
			b.press("timers", "Next")
			b.shows("pending", "shop:ship(51)")

			b.run(`shop:fail("out of stock")`)
			b.press("views", "Errors")
			b.shows("failures", "out of stock")
			b.fits(screen.name + "-errors")
			b.press("views", "Cluster")
			b.shows("calls", "shop:ship")
			b.fits(screen.name + "-cluster")

			b.press("views", "Data")
			b.press("parts", "Source")
			b.shows("paper", "function Shop:init()")
			b.replace(`state = "shipped"`, `state = = "sent"`)
			b.click(`$("deploy")`)
			b.shows("said", "shop.lua:17")
			b.fits(screen.name + "-source")
			b.replace(`= = "sent"`, `= "sent"`)
			for _, answer := range []string{"Cancel", "Deploy"} {
				b.until(`!$("deploy").disabled`)
				b.click(`$("deploy")`)
				b.shows("diff", `+function Shop.replicated:ship(id) self.orders[id].state = "sent" end`)
				if d := must(admin.Describe(t.Context())); !slices.Contains(d.Scripts, client.Script{Name: "shop.lua", Source: shopSource}) {
					t.Fatal("the script was deployed without a confirmation")
				}
				b.fits(screen.name + "-review")
				b.press("review", answer)
			}
			b.shows("said", "Deployed shop.lua.")
			b.run(`shop:ship(3) return shop.orders[3].state`)
			b.shows("out", `"sent"`)

			b.click(`$("new")`)
			b.click(`$("deploy")`)
			b.shows("question", "Deploy guests.lua?")
			b.press("review", "Deploy")
			b.shows("rows", "names\t{}")
			b.clean()
		})
	}
}

// Keys, fields, values, errors, timers and sources are never interpreted as HTML.
func TestConsoleTextIsText(t *testing.T) {
	findBrowser(t)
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
		b.shows(id, markup)
		if got := b.eval(`document.title + document.querySelectorAll("img, main b, dialog b").length`); got != "syncsh0" {
			t.Errorf("%s: title and elements: %v", id, got)
		}
	}
	b.press("rows", `"`+markup+`"`)
	asText("path")
	b.until(`$("rows").checkVisibility() && $("rows").rows[0].textContent.includes("<img")`)
	asText("rows")
	b.click(`$("rows").querySelector(".string button")`)
	asText("value")
	b.press("parts", "Timers")
	asText("failed")
	asText("pending")
	b.press("parts", "Source")
	b.shows("paper", "Shop:init")
	b.replace("Ann Lee", markup)
	asText("paper")
	b.click(`$("deploy")`)
	asText("diff")
	b.press("review", "Cancel")
	b.press("editor", "Discard")
	b.press("views", "Errors")
	asText("failures")
	b.clean()
}

// A user who may read only one object sees its records and timers. For everything else, the console
// explains why it is not shown.
func TestConsoleWithFewPermissions(t *testing.T) {
	findBrowser(t)
	t.Parallel()
	admin, login := startShop(t)
	addTenants(t, admin)
	must(admin.Call(t.Context(), "shop", "later", 86400, "ship", 7))
	b := browseConsole(t, newConsole(t, login("read:shop")), 1280, 720, false)
	b.shows("health", "n1 leads 1 voter")
	b.shows("matches", "1 object")
	b.shows("rows", "placed\t0")
	b.press("parts", "Timers")
	b.shows("pending", "shop:ship(7)")
	b.shows("failed-note", "anna may not read all objects")
	b.press("parts", "Source")
	b.shows("paper", "Shop:init")
	b.replace("Ann Lee", "Anna")
	b.click(`$("deploy")`)
	b.shows("said", "anna may not deploy")
	b.press("editor", "Discard")
	b.press("views", "Timers")
	b.shows("problem", "anna may not read all objects")
	b.press("views", "Errors")
	b.shows("failures-note", "anna may not read all objects")
	b.press("views", "Cluster")
	b.shows("nodes", "n1\tleader")
	b.clean()
}

// While an object is migrating, the console explains why it shows no records, and still lets the
// user fix the object's source. The records reappear when the migration has finished.
func TestConsoleDuringAMigration(t *testing.T) {
	findBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	addTenants(t, admin)
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.shows("rows", "placed\t0")
	deployScript(t, admin, "shop.lua", strings.Replace(shopSource, `object "shop"`, `object("shop", {version = 2, stepwise = true})
function Shop:migrate(from, cursor)
  if not cursor then return 1 end
  self.placed = error("a bad row")
end`, 1))
	b.shows("problem", "its migration to version 2 halted in step 2")
	b.until(`!$("rows").checkVisibility()`)
	b.save("migration.png")
	b.press("objects", "tenant")
	b.shows("rows", "plan\t\"free\"")
	b.press("objects", "shop")
	b.press("parts", "Source")
	b.shows("paper", "a bad row")
	b.replace(`error("a bad row")`, "42")
	b.click(`$("deploy")`)
	b.press("review", "Deploy")
	b.shows("said", "Deployed shop.lua.")
	b.press("parts", "Records")
	b.shows("rows", "placed\t42")
	b.clean()
}

// The console keeps updating when the leader fails, and stays open when no node responds.
func TestConsoleLosesNodes(t *testing.T) {
	findBrowser(t)
	t.Parallel()
	d := must(repl.StartDev(t.Context(), 3, "test"))
	defer d.Close()
	deployScript(t, d.Client, "shop.lua", shopSource)
	c := NewConsole(d.Client)
	t.Cleanup(c.Close)
	b := browseConsole(t, c, 1280, 720, false)
	b.shows("health", "leads 3 voters, tolerating 1 failure")
	kill := d.Commands()[slices.IndexFunc(d.Commands(), func(c repl.DotCommand) bool { return c.Name == ".kill" })]
	if err := kill.Run(t.Context(), nil, b.await(`cluster.nodes.find(n => n.role === "leader").name`).(string)); err != nil {
		t.Fatal(err)
	}
	b.run(`shop:fill(3)`)
	b.shows("rows", "placed\t3")
	b.shows("health", "tolerating 0 failures")
	b.press("views", "Cluster")
	b.shows("nodes", "unreachable")
	d.Client.Close()
	b.shows("health", "No node is responding")
	b.press("views", "Data")
	b.until(`$("problem").textContent && !over`)
	b.clean()
}
