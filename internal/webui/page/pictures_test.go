package page

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/scripts"
)

// pauseWhen lets the simulation run until a JavaScript expression is true, and then
// pauses it.
func (b *browser) pauseWhen(js string) {
	b.t.Helper()
	b.eval(fmt.Sprintf(`new Promise(done => (function look() {
		if (!(%s)) return requestAnimationFrame(look);
		[...document.querySelectorAll("#pace button")].find(b => b.textContent === "pause").click();
		setTimeout(done, 500);
	})())`, js))
}

func (b *browser) resume() {
	b.t.Helper()
	b.click(`[...document.querySelectorAll("#pace button")].find(b => b.textContent === "auto")`)
}

// resetCluster replaces the playground's cluster with a new one, and waits until it has started.
func (b *browser) resetCluster() {
	b.t.Helper()
	b.resume()
	b.click(`document.querySelector("#size button")`)
	b.awaitTrue(`!beginning && log.length === 5`) // startup ends with log entry 5, which deploys the scripts
}

// run types a line of input at the playground's prompt.
func (b *browser) run(text string) {
	b.t.Helper()
	b.click(`document.getElementById("input")`)
	b.typeText(text)
	b.pressKey("Enter", 13)
}

const (
	leaderNode    = `document.querySelector(".node.leader")`
	clusterIdle   = `running === 0 && nodes.every(n => n.role !== "off" && n.applied === nodes[0].applied)`
	noCallRunning = `running === 0`
)

// lastRowMarkers is a JavaScript expression for the status of the last entry in the playground's
// log view. The status has one character per node, such as "." if the node lacks the entry and "w"
// if the node has written it.
const lastRowMarkers = `(log.at(-1)?.on || "")`

// TestPictures takes the screenshots of the playground's experiments for
// docs/PLAY.md. Run it with "make screenshots". It needs the font Inter
// (Debian: fonts-inter).
func TestPictures(t *testing.T) {
	if *pictures == "" {
		t.Skip("make screenshots takes them")
	}
	b := openBrowser(t, startPlayground(t), 1280, 720, false)
	b.awaitStep(1)

	// Set up the screenshot of a call in flight after a leader change.
	b.run(`counter:inc()`)
	b.awaitTrue(noCallRunning)
	b.click(leaderNode)
	b.run(`kv:set("colour", "blue")`)
	b.awaitTrue(noCallRunning)
	b.click(`document.querySelector(".node.off")`)
	b.awaitTrue(clusterIdle)
	b.showStep(6)
	b.run(`counter:inc(5)`)
	b.pauseWhen(lastRowMarkers + `.replaceAll(".", "") === "w" && flying.filter(m => m.kind === "entries" && (now - m.leaves) / (m.arrives - m.leaves) > .45).length === 2`)
	b.checkTextVisible()
	b.saveScreenshot("play.png")

	// Set up the screenshot of a split vote. Elections are random, so start new clusters until one
	// occurs.
	for split := false; !split; {
		b.resetCluster()
		b.showStep(1)
		b.run(`counter:inc()`)
		b.awaitStep(2)
		b.click(leaderNode)
		b.awaitTrue(`nodes.some(n => n.role === "off")`)
		b.pauseWhen(`nodes.filter(n => n.role === "candidate").length === 2 || nodes.some(n => n.role === "leader")`)
		split = b.eval(`nodes.filter(n => n.role === "candidate").length === 2`) == true
		if split {
			b.saveScreenshot("play-vote.png")
		}
	}

	// Set up the screenshot of a log entry that only the old leader has.
	b.resetCluster()
	b.run(`counter:inc()`)
	b.pauseWhen(lastRowMarkers + `.replaceAll(".", "") === "w"`)
	name := b.eval(`leader().name`).(string)
	b.click(fmt.Sprintf(`document.querySelectorAll('[data-link*=%q]')[0]`, name))
	b.awaitTrue(`cut.length === 1`)
	b.click(fmt.Sprintf(`document.querySelectorAll('[data-link*=%q]')[1]`, name))
	b.awaitTrue(`cut.length === 2`)
	b.showStep(4)
	b.resume()
	b.awaitTrue(noCallRunning)
	b.pauseWhen("true")
	b.checkTextVisible()
	b.saveScreenshot("play-minority.png")
	b.checkNoConsoleErrors()
}

// showStep moves the tour to a step, so that the headline matches the picture.
func (b *browser) showStep(n int) {
	b.click(fmt.Sprintf(`document.querySelector('[aria-label="Step %d"]')`, n))
}

// TestConsolePicture takes the screenshot of the console in the README and docs/CONSOLE.md.
func TestConsolePicture(t *testing.T) {
	if *pictures == "" {
		t.Skip("make screenshots takes it")
	}
	d := must(repl.StartDev(t.Context(), 3, "", "test"))
	defer d.Close()
	must(deploy.Run(t.Context(), d.Client, scripts.Default()))
	deployScript(t, d.Client, "shop.lua", shopSource)
	addTenants(t, d.Client)
	must(d.Client.Call(t.Context(), "shop", "fill", 1200))
	b := browseConsole(t, newConsole(t, d.Client), 1280, 720, false)
	b.awaitText("health", "Healthy")
	b.clickButton("objects", "shop")
	b.clickButton("rows", "1,200 entries")
	b.awaitText("rows", "customer")
	b.search(`state == "open" and cents > 15000`)
	b.awaitText("size", "matches")
	b.clickButton("rows", "cents")
	b.awaitTrue(`document.querySelector("th[aria-sort]")`)
	b.clickButton("rows", "cents")
	b.awaitTrue(`document.querySelector("th[aria-sort=descending]") && $("rows").rows[1].cells[1].textContent > "199"`)
	b.run(`shop.orders[5]`)
	b.awaitText("out", "Ann Lee")
	b.eval(`$("input").blur()`)
	b.checkFitsWindow("console")
}
