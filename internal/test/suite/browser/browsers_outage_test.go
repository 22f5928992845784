//go:build unix

package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const storeScript = `local Store = object "store"
function Store:init() self.customers = {} end
function Store.replicated:checkout(name) self.customers[name] = {visits = 1} after(86400, "forget", name) end
function Store.replicated:forget(name) self.customers[name] = nil end
object("acme", "store")

local Cart = object "cart"
function Cart.replicated:checkout() end`

// recordFaults makes the page note what it must never show while syncsh web is running.
const recordFaults = `window.faults = new Set();
	let highest = 0;
	new MutationObserver(() => {
		const text = id => document.getElementById(id).offsetHeight ? document.getElementById(id).textContent : "";
		const index = Number(/index ([\d,]+)/.exec(text("size"))?.[1].replaceAll(",", "") ?? highest);
		if (index < highest) faults.add("index " + index + " after " + highest);
		highest = Math.max(highest, index);
		for (const said of [text("health"), text("problem"), text("objects")]) {
			if (/\bcall\b|nothing happened|outcome|syncsh web (is|did) not/i.test(said)) faults.add(said);
		}
	}).observe(document.body, {subtree: true, childList: true, attributes: true})`

// In each browser engine, a login with permissions by prototype keeps the console open while three nodes
// crash, return one by one, and are at last replaced by a restore.
func TestGatewayWithConsoleInOutages(t *testing.T) {
	project := newPageProject(t)
	for _, engine := range browserEngines {
		t.Run(engine.name, func(t *testing.T) {
			s := startOutageSession(t, engine.start(t, project)())
			s.checkOffers()
			s.checkExposure()
			s.loseAllNodes()
			s.returnWithSnapshot()
			s.loseQuorum()
			s.await(`[...faults].join("; ")`, "")
			s.restore()
		})
	}
}

// An outageSession is a tab with the console of three nodes. Their snapshots have the customer ann, and their
// logs also bob and a job.
type outageSession struct {
	consoleSession
	login  string
	backup string // from before bob
}

func startOutageSession(t *testing.T, tab browserTab) *outageSession {
	c := nodetest.NewCluster(t, 3, append(clienttest.OptionalLogins(t), "--backup-to", t.TempDir())...)
	s := &outageSession{browserTab: tab, cluster: c, backup: filepath.Join(c.Dir, "early.snap")}
	c.Env = []string{"SYNCSH_TIMEOUT=" + wiretest.Patience.String()}
	c.StartAll()
	s.syncsh("status", "--wait", wiretest.Patience.String())
	script := filepath.Join(c.Dir, "store.lua")
	nodetest.WriteText(t, script, storeScript)
	s.syncsh("deploy", script)
	s.syncsh("deploy", "queue")
	s.login = strings.TrimSpace(c.Syncsh("user", "add", "anna", "read:@store,@queue,cart", "call:@store.checkout", "-c", c.Connect()))
	s.syncsh("call", "acme", "checkout", "ann")
	s.syncsh("backup", s.backup)
	for _, p := range c.Nodes {
		c.Syncsh("snapshot", "-c", p.Addr)
	}
	s.syncsh("call", "acme", "checkout", "bob")
	s.syncsh("call", "queue", "put", "invoice")
	s.openConsole()
	s.do(recordFaults)
	return s
}

// openConsole starts syncsh web, and opens the address that it prints.
func (s *outageSession) openConsole() {
	addr := wiretest.Addrs(s.t, 1)[0]
	env := append(os.Environ(), "SYNCSH_CONNECT="+s.login)
	web := pagetest.OpenTerminal(s.t, s.t.TempDir(), env, "-c", fmt.Sprintf("exec %s web --addr %s --timeout %v", nodetest.Binary, addr, wiretest.Patience))
	address, _ := web.Take(func(out string) (string, string, bool) {
		address := regexp.MustCompile(`http://\S+#\w+\s`).FindString(out)
		return strings.TrimSpace(address), "", address != ""
	})
	s.navigate(address)
	s.await(`location.host`, addr)
	s.awaitText("#objects", "acme")
}

func (s *outageSession) checkOffers() {
	s.visit("methods/cart?method=checkout", "#form", "Your login may not use this method.")
	s.visit("methods/acme?method=checkout", "#form h2", "acme:checkout")
	s.fill("#form textarea", "cy")
	s.click("#form button", "Call")
	s.awaitText("#result", "Applied")
}

func (s *outageSession) checkExposure() {
	s.visit("cluster", "#backups", "with an exposure of")
	s.await(`(e => /^Healthy.* Backup exposure: [\d.]+ s\.$/.test(e.textContent) && !e.className)(document.querySelector("#health"))`, true)
}

// loseAllNodes keeps them down for longer than the page waits for a status.
func (s *outageSession) loseAllNodes() {
	s.visit("records/acme/customers", "#size", "3 entries · live, index")
	for _, p := range s.cluster.Nodes {
		p.Kill()
	}
	s.do(`window.killedAt = performance.now()`)
	s.awaitText("#health", "No node is responding")
	s.awaitText("#problem", "No node is responding")
	s.await(`performance.now() - killedAt > 9000`, true)
}

func (s *outageSession) returnWithSnapshot() {
	s.cluster.Nodes[0].MustStart(s.t)
	s.awaitText("#problem", "The node is catching up")
	s.awaitText("#lag", "Not live: n1 has no leader")
	s.visit("jobs/queue", "#problem", "The node is catching up")
	s.visit("timers/acme", "#problem", "only while they are live")
	s.visit(`records/acme/customers?filter=KEY=="bob"`, "#problem", "The node is catching up")

	s.cluster.Nodes[1].MustStart(s.t)
	s.awaitText("#size", "1 match in 3 entries")
	s.visit("jobs/queue", "#job-rows", "invoice")
	s.visit("timers/acme", "#pending", `acme:forget("bob")`)
	s.visit("records/acme/customers", "#size", "3 entries · live, index")
}

// loseQuorum leaves one node, whose data is shown, but not as live. A search is repeated afterwards.
func (s *outageSession) loseQuorum() {
	s.cluster.Await("n2 to catch up", func() bool {
		status := s.cluster.Status()
		return status != nil && nodetest.CountAlive(status) == 2 && status.Nodes[0].Applied == status.Nodes[1].Applied
	})
	s.cluster.Nodes[0].Kill()
	s.awaitText("#lag", "Not live: n2")
	s.awaitText("#size", "3 entries · index")
	s.visit(`records/acme/customers?filter=KEY=="dan"`, "#rows-note", "The search is repeated")
	s.cluster.Nodes[0].MustStart(s.t)
	s.awaitText("#rows-note", "No record matches")
	s.await(`document.querySelector("#lag").textContent`, "")
}

// restore replaces the cluster. A new console shows its lower index as live.
func (s *outageSession) restore() {
	s.visit("records/acme/customers", "#size", "3 entries · live, index")
	c, p := s.cluster, s.cluster.Nodes[0]
	for _, p := range c.Nodes {
		p.Kill()
	}
	data := filepath.Join(c.Dir, "restored")
	c.Syncsh("restore", s.backup, "--users", "--data", data, "--name", p.Name, "--addr", p.Addr)
	p.Args = append([]string{"node", "--name", p.Name, "--addr", p.Addr, "--data", data}, c.NodeFlags[:3]...) // without the backups
	p.MustStart(s.t)
	s.awaitText("#health", "restored or replaced")
	s.awaitText("#problem", "restart syncsh web")
	s.openConsole()
	s.visit("records/acme/customers", "#size", "1 entry · live, index")
}
