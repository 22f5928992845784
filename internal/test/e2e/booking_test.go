package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/chromium"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// startBookingSite starts the booking example's syncsh nodes and nginx, by running the commands in
// the first code block of examples/booking/README.md.
func startBookingSite(t *testing.T) *page {
	needClients(t)
	chromium.Find(t)
	for _, tool := range []string{"nginx", "openssl", "curl"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("needs " + tool)
		}
	}
	t.Parallel()
	p := &page{t: t, file: "examples/booking/README.md", dir: newFakeCheckout(t), addrs: wiretest.Addrs(t, 6)}
	text, err := os.ReadFile(filepath.Join(p.dir, p.file))
	if err != nil {
		t.Fatal(err)
	}
	p.shell = openTerminal(t, p.dir, p.env())
	t.Cleanup(func() {
		if t.Failed() {
			p.printLogs()
			t.Log(p.shell.run("tail run/site/error.log", nil))
		}
	})
	first, _, _ := strings.Cut(string(text), "\n```\n")
	for _, s := range parsePage(first) {
		if p.runStep(s); t.Failed() {
			t.FailNow()
		}
	}
	return p
}

// A visitor is a browser profile that is logged in to the booking page.
type visitor struct {
	t    *testing.T
	name string
	tabs []*chromium.Tab
}

func newVisitor(t *testing.T, browser *chromium.Browser, addr, name string, tabs int) *visitor {
	v, profile := &visitor{t: t, name: name}, browser.NewProfile()
	for i := range tabs {
		tab := browser.NewTab(profile)
		// Log in by loading one URL that contains the password, which the browser profile then
		// remembers. The booking page itself must be opened without the password, because
		// JavaScript's fetch fails on a page whose URL contains credentials.
		if i == 0 {
			tab.Must("Page.navigate", map[string]any{"url": fmt.Sprintf("https://%s:%[1]s-password@%s/page.js", name, addr)}, nil)
		}
		tab.Must("Page.navigate", map[string]any{"url": "https://" + addr}, nil)
		v.tabs = append(v.tabs, tab)
	}
	return v
}

// await waits until a JavaScript expression has the expected value in a tab.
func (v *visitor) await(tab int, js string, want any) {
	v.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		got, err := v.tabs[tab].Eval(js)
		if err == nil && got == want {
			return
		}
		if errors.Is(err, chromium.ErrEnded) || time.Now().After(deadline) {
			v.t.Fatalf("%s's tab %d: %s\ngot %v (%v), want %v\n%s", v.name, tab, js, got, err, want, strings.Join(v.tabs[tab].Browser.Errors(), "\n"))
		}
	}
}

// awaitRows waits until, in every tab, the HTML list with the given id is up to date and shows the
// rows in want, which are separated by commas.
func (v *visitor) awaitRows(listID, want string) {
	v.t.Helper()
	for tab := range v.tabs {
		v.await(tab, fmt.Sprintf(`[...document.querySelectorAll("#%s:not(.stale) li")].map(li => li.firstChild.data).join(", ")`, listID), want)
	}
}

// clickRow finds the row that starts with rowPrefix in the HTML list with the given id, and clicks
// that row's button. It uses the visitor's last tab.
func (v *visitor) clickRow(listID, rowPrefix string) {
	v.t.Helper()
	v.await(len(v.tabs)-1, fmt.Sprintf(`[...document.querySelectorAll("#%s li")].find(li => li.innerText.startsWith(%q)).lastChild.click(), true`, listID, rowPrefix), true)
}

// Two visitors each see only their own bookings, updated live, across a leader failure and a
// deploy. One of them has ten tabs open.
func TestBookingPage(t *testing.T) {
	p := startBookingSite(t)
	browser := chromium.Start(t, "--ignore-certificate-errors", "--process-per-site")
	ann, bob := newVisitor(t, browser, p.addrs[3], "ann", 10), newVisitor(t, browser, p.addrs[3], "bob", 1)
	bob.await(0, `document.querySelectorAll("#shows li").length`, 12.0)
	bob.await(0, `window.shown = "", new MutationObserver(() => shown += mine.textContent).observe(mine, {childList: true}), true`, true)

	ann.clickRow("shows", "Aida")
	bob.clickRow("shows", "Tosca")
	ann.awaitRows("mine", "Aida")
	bob.awaitRows("mine", "Tosca")
	ann.awaitRows("top", "Aida: 1, Tosca: 1")

	// Bob tries to read Ann's bookings by naming her in the Syncsh-As header. nginx overwrites that
	// header, so he must get his own bookings. nginx also adds the parameter acting=true, so a
	// request in which Bob supplies that parameter himself must be rejected.
	const forged = `fetch("/syncsh/v1/call/booking/mine%s", {headers: {"Syncsh-As": "visitor:ann"}}).then(r => r.json()).then(r => r.code ?? r.values[0].map(t => t.show).join())`
	bob.await(0, fmt.Sprintf(forged, ""), "Tosca")
	bob.await(0, fmt.Sprintf(forged, "?acting=true"), "bad_argument")

	c := &cluster{t: t, key: filepath.Join(p.dir, "run/cluster.key")}
	for _, addr := range p.addrs[:3] {
		c.nodes = append(c.nodes, &process{addr: addr})
	}
	if out := p.shell.run("examples/nodes kill "+c.awaitHealthy(3).Leader, nil); out != "" {
		t.Fatal(out)
	}
	bob.clickRow("shows", "Norma")
	ann.clickRow("shows", "Tosca")
	ann.awaitRows("mine", "Aida, Tosca")
	bob.awaitRows("mine", "Tosca, Norma")
	ann.awaitRows("top", "Tosca: 2, Aida: 1, Norma: 1")

	// Deploy a version of the script that returns show titles in capitals. The open pages must
	// update without a reload.
	script := filepath.Join(t.TempDir(), "booking.lua")
	p.shell.run(`sed 's/rows\[#rows + 1\] = ticket/rows[#rows + 1] = {id = ticket.id, show = ticket.show:upper()}/' examples/booking/booking.lua >`+script, nil)
	c.syncsh("deploy", script, "-c", c.connect())
	ann.awaitRows("mine", "AIDA, TOSCA")
	bob.awaitRows("mine", "TOSCA, NORMA")
	ann.clickRow("mine", "TOSCA")
	ann.awaitRows("mine", "AIDA")
	bob.awaitRows("top", "Aida: 1, Norma: 1, Tosca: 1")
	bob.awaitRows("mine", "TOSCA, NORMA")
	bob.await(0, `/norma/i.test(shown) && !/aida/i.test(shown)`, true)
}
