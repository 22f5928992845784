package upgrade

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

// An oldApplication is the application in testdata/upgrade, which was written for the last release,
// on three nodes with a key and a backup destination. Its script and its built-in objects are
// startup files. It also uses the feature of each step in the changelog.
type oldApplication struct {
	c                      *nodetest.Cluster
	script                 string
	destination, oldBackup string

	oldLedger int    // the version of the last release's ledger
	inventory string // what the application had stored before the upgrade
	refusals  int    // the sales that checkAnswers has attempted
	names     int    // how many newName has returned
	upgraded  bool   // the nodes and the command run this build

	// A client of the last release that keeps its session through the upgrade.
	requests  io.Writer
	responses *bufio.Scanner
}

// startOldApplication runs the application on the last release, gives it data, and checks that all
// of its commands work there.
func startOldApplication(t *testing.T) *oldApplication {
	released := nodetest.LastRelease(t)
	c := nodetest.NewCluster(t, 3)
	app := &oldApplication{
		c:           c,
		script:      "testdata/upgrade/shop.lua",
		destination: filepath.Join(c.Dir, "backups"),
	}
	app.oldBackup = filepath.Join(app.destination, "before.snap")

	c.CLI, c.Key = released, filepath.Join(c.Dir, "cluster.key")
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect()}
	c.Syncsh("keygen", c.Key)
	for _, p := range c.Nodes {
		p.Binary = released
		p.Args = append(p.Args, "--key-file", c.Key, "--backup-to", app.destination, "--backup-delay", "100ms")
		p.Args = append(p.Args, app.script, "ledger", "queue", "kv", "counter", "list", "dict")
	}
	c.StartAll()
	c.Await("the startup files", func() bool { return c.Command("call", "ledger", "sum").Run() == nil })
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1")

	c.Syncsh("run", "testdata/upgrade/fill.lua")
	app.openCart()
	c.Await("a scheduled backup", func() bool {
		s := c.Status()
		return s != nil && s.Backup != nil && s.Backup.Location != ""
	})
	c.Syncsh("import", "shop", "set_price", app.write("prices.csv", "item,price\ntea,$4.50\n"), "--type", "price=string")
	eachStep(t, func(s step, _ row) {
		if s.setUp != nil {
			s.setUp(app)
		}
		if got := s.use(app); got.failed || strings.Contains(got.text, s.symptom) {
			t.Errorf("%s: this must work under the last release, without %q:\n%s", s.feature, s.symptom, got.text)
		}
	})
	c.Syncsh("backup", app.oldBackup)
	app.checkAnswers()
	app.oldLedger = app.ledgerVersion()
	app.inventory = c.Syncsh("run", "testdata/upgrade/inventory.lua")
	return app
}

// openCart starts the lasting client, and has it open a cart for a visitor.
func (app *oldApplication) openCart() {
	t := app.c.T
	repl := app.c.Command("repl", "--json", "--timeout", "60s")
	repl.Stderr = os.Stderr
	requests, err := repl.StdinPipe()
	nodetest.NoError(t, err)
	responses, err := repl.StdoutPipe()
	nodetest.NoError(t, err)
	nodetest.NoError(t, repl.Start())
	t.Cleanup(func() {
		repl.Process.Kill()
		repl.Wait()
	})
	app.requests, app.responses = requests, bufio.NewScanner(responses)

	app.callAsVisitor("open_cart")
	if byID, byUser := app.ownsCart(); !byID || !byUser {
		t.Fatalf("the cart's owner matches by id: %v, and by user: %v; want both", byID, byUser)
	}
}

func (app *oldApplication) callAsVisitor(method string) []byte {
	t := app.c.T
	t.Helper()
	_, err := fmt.Fprintf(app.requests, "acting_as('shop:ann', shop.%s, shop)\n", method)
	nodetest.NoError(t, err)
	if !app.responses.Scan() {
		t.Fatalf("the client of the last release ended in shop:%s", method)
	}
	return app.responses.Bytes()
}

// ownsCart reports which of the values of caller() still identify the visitor who opened the cart.
func (app *oldApplication) ownsCart() (byID, byUser bool) {
	var matches [2]bool
	nodetest.NoError(app.c.T, json.Unmarshal(app.callAsVisitor("owns_cart"), &matches))
	return matches[0], matches[1]
}

// upgrade restarts nodes with this build, one at a time.
func (app *oldApplication) upgrade(nodes ...*nodetest.Member) {
	for _, p := range nodes {
		p.Stop(app.c.T)
		p.Binary = nodetest.Binary
		p.MustStart(app.c.T)
		app.c.Syncsh("status", "--wait", "60s", "--tolerates", "1")
	}
}

// awaitUpgrade waits until the machine version has risen and the ledger has followed it. Later
// commands run this build.
func (app *oldApplication) awaitUpgrade() {
	c := app.c
	c.CLI = ""
	app.upgraded = true
	c.Await("the new machine version", func() bool { return c.AwaitHealthy(3).Machine == luafsm.MachineVersion })
	c.Await("the new ledger", func() bool {
		return strings.Contains(currentLedger(), fmt.Sprintf("version = %d,", app.ledgerVersion()))
	})
}

func currentLedger() string {
	script, _ := scripts.Get("ledger.lua")
	return script.Source
}

// awaitUpload waits until the calls so far can be restored from the destination.
func (app *oldApplication) awaitUpload() {
	c := app.c
	applied := c.AwaitEqual(3).Nodes[0].Applied
	c.Await("the upload of the log", func() bool {
		s := c.Status()
		return s != nil && s.Backup != nil && s.Backup.Log != nil && s.Backup.Log.Index >= applied
	})
}

// restore starts a new cluster of one node from a backup, at the address of the stopped first node.
func (app *oldApplication) restore(source string) *nodetest.Member {
	c := app.c
	p := c.Add(c.Nodes[0].Addr, "--key-file", c.Key)
	c.Syncsh("restore", source, "--data", p.Data, "--name", p.Name, "--addr", p.Addr)
	p.MustStart(c.T)
	c.Syncsh("status", "--wait", "60s")
	return p
}

func (app *oldApplication) ledgerVersion() int {
	var scripts []struct {
		Objects []struct {
			Name    string
			Version int
		}
	}
	nodetest.NoError(app.c.T, json.Unmarshal([]byte(app.c.Syncsh("scripts", "--json")), &scripts))
	for _, script := range scripts {
		for _, object := range script.Objects {
			if object.Name == "ledger" {
				return object.Version
			}
		}
	}
	app.c.T.Fatal("the cluster has no ledger")
	return 0
}

// checkAnswers attempts a sale that fails inside a module's pcall, retries a payment, and reads
// what the application has stored.
func (app *oldApplication) checkAnswers() {
	app.c.T.Helper()
	app.refusals++
	app.c.Syncsh("eval", fmt.Sprintf(`assert(shop:sell("tea", 9) == false, "sold too much")
local left, refused = shop:left("tea")
assert(left == 5 and refused == %d, "wrong stock")
assert(shop:holder(400000000000012) == "ann" and shop:cards_issued() == 1, "lost the card")
assert(shop:price("tea") == "$4.50", "wrong price")
ledger:deposit("ann", 100, "first")
assert(ledger:balance("ann") == 100, "paid twice")
assert(queue:peek() == "remind ann", "lost the job")`, app.refusals))
	if got := app.c.Syncsh("call", "--json", "shop", "items"); got != `["tea"]` {
		app.c.T.Errorf("the items are %s, want a list", got)
	}
}

// checkInventory checks that the application has exactly what it had stored before the upgrade.
func (app *oldApplication) checkInventory() {
	t := app.c.T
	t.Helper()
	got := strings.Split(app.c.Syncsh("run", "testdata/upgrade/inventory.lua"), "\n")
	want := strings.Split(app.inventory, "\n")
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("line %d of the inventory is %s, want %s", i+1, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("the inventory has %d lines, want %d", len(got), len(want))
	}
}
