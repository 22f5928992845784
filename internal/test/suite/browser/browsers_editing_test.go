//go:build unix

package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// fillShop gives examples/orders a warehouse of 300 customers, and one that is too large for a page of a search.
const fillShop = `shop:add_item({name = "rope", price = 500, data = ""})
for name, notes in pairs({North = "", South = ("n"):rep(1000)}) do
  local w = shop:add_warehouse({name = name, city = "Oslo", tax = 1000})
  shop:add_district(w, {name = "Coast", city = "Bergen", tax = 1000})
  shop:add_stock(w, 1, {quantity = 20, data = "", labels = {"by sea"}})
  for c = 1, 300 do
    shop:add_customer(w, 1, {first = "C" .. c, last = "Berg", city = "Voss", credit = "good", discount = 0, notes = notes})
  end
end`

// In each browser engine, the console edits a busy object, loses no typing, and shows what was declared.
func TestGatewayWithConsoleEditing(t *testing.T) {
	project := newPageProject(t)
	for _, engine := range browserEngines {
		t.Run(engine.name, func(t *testing.T) {
			s := &editingSession{browserTab: engine.start(t, project)(), cluster: nodetest.NewCluster(t, 1, clienttest.OptionalLogins(t)...)}
			s.start()
			s.beginOnEmptyScreen()
			s.syncsh("deploy", "../../../../examples/orders/shop.lua", "queue")
			s.syncsh("exec", fillShop)
			s.editBesidePayments()
			s.askBeforeDiscarding()
			s.showLargeRecords()
			s.showDeclarations()
			s.retryJob()
			s.nameNewScript()
			s.typeDuringDeploys()
			s.keepDraftForItsLogin()
		})
	}
}

// An editingSession is a tab with the console, whose syncsh web can be restarted and held up.
type editingSession struct {
	browserTab
	cluster *nodetest.Cluster
	web     *pagetest.Terminal
	webAddr string
	url     string
	stalled sync.RWMutex // holds up responses while it is locked
}

func (s *editingSession) start() {
	s.webAddr = wiretest.Addrs(s.t, 1)[0]
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.webAddr})
	proxy.ModifyResponse = func(*http.Response) error {
		s.stalled.RLock()
		defer s.stalled.RUnlock()
		return nil
	}
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	link := httptest.NewServer(proxy)
	s.t.Cleanup(link.Close)
	s.url = link.URL
	s.cluster.StartAll()
	s.syncsh("status", "--wait", wiretest.Patience.String())
	s.restartWeb(s.cluster.Connect())
}

// restartWeb starts syncsh web anew, and opens the address that it prints.
func (s *editingSession) restartWeb(connect string) {
	if s.web != nil {
		s.do(`window.outdated = true`)
		if err := s.web.Cmd.Process.Kill(); err != nil {
			s.t.Fatal(err)
		}
		<-s.web.Ended
	}
	s.web = pagetest.OpenTerminal(s.t, s.t.TempDir(), append(os.Environ(), "SYNCSH_CONNECT="+connect), "-c",
		fmt.Sprintf("exec %s web --addr %s --timeout %v --data %s", nodetest.Binary, s.webAddr, wiretest.Patience, s.cluster.Nodes[0].Data))
	secret, _ := s.web.Take(func(out string) (string, string, bool) {
		fragment := regexp.MustCompile(`#\w+\s`).FindString(out)
		return strings.TrimSpace(fragment), "", fragment != ""
	})
	s.navigate(s.url + "/" + secret)
	s.await(`!window.outdated && document.querySelector("#over").hidden`, true)
}

func (s *editingSession) syncsh(args ...string) string {
	s.t.Helper()
	return s.cluster.Syncsh(append(args, "-c", s.cluster.Connect())...)
}

// visit opens a place, and waits for a text in one of its elements.
func (s *editingSession) visit(place, selector, text string) {
	s.t.Helper()
	s.do(fmt.Sprintf(`location.hash = %q`, "#/"+place))
	s.awaitText(selector, text)
}

func (s *editingSession) beginOnEmptyScreen() {
	s.click("main button", "New script")
	s.awaitText("#paper", `object "guests"`)
}

const customers = "records/shop/warehouses/1/districts/1/customers/"

// beginEdit types a new city for a customer.
func (s *editingSession) beginEdit(customer int, city string) {
	s.t.Helper()
	s.visit(fmt.Sprintf("%s%d", customers, customer), "#rows", fmt.Sprintf(`"C%d"`, customer))
	s.click("#rows button", "city")
	s.awaitText("#value", "Voss")
	s.click("#edit", "")
	s.awaitText("#change-title", fmt.Sprintf("customers[%d].city", customer))
	s.fill("#draft", city)
}

// editBesidePayments edits three customers while the first one pays, and then runs the undo that the first edit printed.
func (s *editingSession) editBesidePayments() {
	pay := func() { s.syncsh("call", "shop", "payment", "1", "1", "1", "1", "1", "10") }
	var undos []string
	for _, customer := range []int{2, 3, 1} {
		s.beginEdit(customer, "Bodø")
		pay()
		if customer == 1 {
			s.click("#preview", "")
			s.awaitText("#change-report", "the data has changed")
			s.click("#by-names", "")
			s.awaitText("#change-shown", `customers[1].first == "C1"`)
		}
		s.click("#preview", "")
		s.awaitText("#change-report", "only a preview")
		pay()
		s.click("#apply", "")
		s.awaitText("#undo-command", "syncsh undo")
		undo, _ := s.eval(`document.querySelector("#undo-command").textContent`)
		undos = append(undos, fmt.Sprint(undo))
		s.click("#change-close", "Close")
	}
	s.cluster.Syncsh(strings.Fields(undos[0])[1:]...)
	s.syncsh("exec", `local c = shop.warehouses[1].districts[1].customers
		assert(c[1].city == "Bodø" and c[1].paid == 60 and c[2].city == "Voss" and c[3].city == "Bodø")`)

	s.click("#blame", "")
	s.awaitText("#blamed", " bytes)")
	s.await(`document.querySelector("#history").innerText.includes("--json")`, false)
	s.click("#history-close", "")
}

// askBeforeDiscarding tries to leave a typed value with Esc and with Back, and then to cancel an edit that has been sent.
func (s *editingSession) askBeforeDiscarding() {
	const isOpen = `document.querySelector("#change").open`
	const asks = `document.querySelector("#discarding").offsetHeight > 0`
	s.beginEdit(4, "Voss")
	s.pressEscape()
	s.await(isOpen, false)

	s.beginEdit(4, "Alta")
	for _, want := range []bool{true, false, true} {
		s.pressEscape()
		s.await(asks, want)
	}
	s.click("#change button", "Keep editing")
	s.do(`history.back()`)
	s.await(asks, true)
	s.await(`document.querySelector("#draft").value`, "Alta")
	s.click("#change button", "Discard")
	s.await(isOpen, false)

	s.beginEdit(5, "Alta")
	s.click("#preview", "")
	s.awaitText("#change-report", "only a preview")
	func() {
		s.stalled.Lock()
		defer s.stalled.Unlock()
		s.click("#apply", "")
		s.await(`document.querySelector("#change-close").disabled`, true)
		s.pressEscape()
	}()
	s.awaitText("#undo-command", "syncsh undo")
	s.pressEscape()
	s.await(isOpen, false)
}

func (s *editingSession) showLargeRecords() {
	const lastRow = `[...[...document.querySelectorAll("#rows tr")].at(-1).cells].map(cell => cell.textContent).join("|")`
	const want = `2|"Oslo"|1 entry|"South"|0|`
	for _, query := range []string{"", "?filter=tax%3E0"} {
		s.visit("records/shop/items", "#rows", "rope")
		s.visit("records/shop/warehouses"+query, "#rows", `"North"`)
		s.await(fmt.Sprintf("%s.slice(0, %d)", lastRow, len(want)), want)
	}
}

func (s *editingSession) showDeclarations() {
	s.visit("methods/shop?method=new_order", "#form h2", "wanted: [integer, integer, integer][]")
	s.awaitText("#form .field:nth-of-type(4)", "[integer, integer, integer][]")
	for i, text := range []string{"1", "1", "7", "{{1, 1, 2}}"} {
		s.fill(fmt.Sprintf("#form .field:nth-of-type(%d) textarea", i+1), text)
	}
	s.click("#form button", "Call")
	s.awaitText("#result", "id = 1\ntotal = 1200\nreceipt = {{")
	s.visit("methods/shop?method=add_item", "#form h2", "-> id: integer")
}

// retryJob ends the backoff of a job without a key, which counts as reserved, and of one with a key, which is delayed.
func (s *editingSession) retryJob() {
	const labels = `[...document.querySelectorAll("#job-rows td")].map(td => td.dataset.label).filter(l => /due|ends|retry/.test(l)).join()`
	s.syncsh("exec", `queue:add("plain") queue:add("keyed", {key = "k"}) queue:add("held") queue:add("later", {delay = 7200})
		for _ = 1, 2 do queue:fail(queue:reserve().receipt, 3600) end
		queue:reserve(3600)`)
	s.visit("jobs/queue?state=delayed", "#job-rows", "keyed")
	s.await(labels, "next retry,due")
	s.visit("jobs/queue?state=reserved", "#job-rows", "plain")
	s.await(labels, "reservation ends,next retry")
	s.click("#queue-actions button", "Retry now")
	s.click("#apply", "Retry now")
	s.awaitText("#change-report", "Ended the backoff of 2 jobs.")
	s.click("#change-close", "Close")
	s.awaitText("#states", "ready 2")
}

func (s *editingSession) nameNewScript() {
	s.visit("source", "#paper", `object "guests"`)
	s.fill("#source", "-- Like the object \"shop\"\nlocal Books = object \"books\"\nfunction Books:init() self.shelves = 4 end")
	s.click("#deploy", "")
	s.awaitText("#question", "Deploy books.lua?")
	s.click("#cancel", "")
	s.fill("#new-name", "library.lua")
	s.click("#deploy", "")
	s.awaitText("#question", "Deploy library.lua?")
	s.click("#confirm", "")
	s.awaitText("#rows", "shelves")
	s.visit("source/books", "#script", "library.lua")
}

// typeDuringDeploys types a sentence with a login that may only call, while the method gets another comment and another
// parameter, and while syncsh web restarts. Only the press of Call may call the method.
func (s *editingSession) typeDuringDeploys() {
	script := filepath.Join(s.t.TempDir(), "notes.lua")
	deploy := func(comment, params string) {
		source := fmt.Sprintf(`local Notes = object "notes"
function Notes:init() self.said = {} end
--- %s
function Notes.replicated:announce(%s) table.insert(self.said, {text}) end`, comment, params)
		if err := os.WriteFile(script, []byte(source), 0o644); err != nil {
			s.t.Fatal(err)
		}
		s.syncsh("deploy", script)
	}
	const field = `document.querySelector("#form [name=text]")`
	deploy("First.", "text")
	login := s.syncsh("user", "add", "carl", "call:notes")
	s.restartWeb(login)
	s.visit("methods/notes?method=announce", "#form", "First.")
	s.do(field + `.focus()`)
	s.typeKeys("we meet")

	deploy("Second.", "text")
	s.awaitText("#form", "Second.")
	s.typeKeys(" at noon")
	s.await(field+`.value`, "we meet at noon")

	deploy("Second.", "room, text")
	s.awaitText("#form", "room")
	s.typeKeys(" in town")
	s.await(field+`.value`, "we meet at noon in town")

	deploy("Second.", "room, words, text")
	s.awaitText("#form", "words")
	s.do(`document.querySelector("#form [name=words]").focus()`)
	deploy("Second.", "text")
	s.await(`document.querySelector("#form [name=words]")`, nil)
	s.typeKeys("   ")

	s.restartWeb(login)
	s.visit("methods/notes?method=announce", "#form", "Second.")
	s.click("#form button", "Call")
	s.awaitText("#result", "Applied")
	s.syncsh("exec", `assert(table.equal(notes.said, {{"we meet at noon in town"}}))`)
	s.restartWeb(s.cluster.Connect())
}

// keepDraftForItsLogin restarts syncsh web on the same address: as before, with another login, and for another cluster.
func (s *editingSession) keepDraftForItsLogin() {
	s.visit("source", "#paper", `object "guests"`)
	s.fill("#source", "-- my draft")
	s.fill("#new-name", "mine.lua")
	s.restartWeb(s.syncsh("user", "add", "anna", "deploy"))
	s.visit("source", "#paper", `object "guests"`)
	s.await(`document.querySelector("#new-name").value`, "")

	s.restartWeb(s.cluster.Connect())
	s.visit("source", "#paper", "-- my draft")
	s.await(`document.querySelector("#new-name").value`, "mine.lua")

	s.do(`localStorage.setItem("draft of another login", "x".repeat(2 ** 20 - 1000))`)
	s.fill("#source", strings.Repeat("-- long\n", 150))
	s.awaitText("#said", "can't store this draft")
	s.await(`JSON.stringify(localStorage).includes("-- long")`, false)
	s.fill("#source", "-- my draft")
	s.await(`document.querySelector("#said").textContent`, "")

	s.cluster.Destroy(s.cluster.Nodes[0])
	s.cluster.StartAll()
	s.syncsh("status", "--wait", wiretest.Patience.String())
	s.restartWeb(s.cluster.Connect())
	s.visit("source", "#paper", `object "guests"`)
}
