package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/luafsm"
)

// An application of the last release is upgraded by following UPGRADING.md and the changelog's "When
// you upgrade". Afterwards it gives the same answers, and doctor lists no script with old rules.
func TestUpgradeApplicationOfRelease(t *testing.T) {
	released := lastRelease(t)
	c := newCluster(t, 3)
	c.cli, c.key = released, filepath.Join(c.dir, "cluster.key")
	c.env = []string{"SYNCSH_CONNECT=" + c.connect()}
	c.syncsh("keygen", c.key)
	for _, p := range c.nodes {
		p.Binary = released
		p.Args = append(p.Args, "--key-file", c.key)
	}
	c.startAll()
	c.syncsh("status", "--wait", "60s", "--tolerates", "1")

	app := newOldApplication(c)
	c.syncsh("deploy", app.script, "ledger", "queue", "kv")
	c.syncsh("eval", `shop:add_card(400000000000012, "ann")
ledger:configure{key_ttl = 86400} ledger:open("ann") ledger:deposit("ann", 100, "first")
queue:put("remind ann")`)
	c.syncsh("import", "shop", "set_price", "--type", "*=string", app.prices)
	app.checkAnswers(1)
	for _, command := range app.oldCommands() {
		c.syncsh(command.before...)
	}
	c.syncsh("backup", filepath.Join(t.TempDir(), "before.backup"))

	for _, p := range c.nodes {
		p.Stop(t)
		p.Binary = binary
		p.start(t)
		c.syncsh("status", "--wait", "60s", "--tolerates", "1")
	}
	c.cli = ""
	c.await("the new machine version", func() bool { return c.awaitHealthy(3).Machine == luafsm.MachineVersion })
	app.checkAnswers(2)

	c.syncsh("deploy", app.script, "ledger", "queue", "kv")
	app.checkAnswers(3)
	if report := app.doctor(); strings.Contains(report, ".lua") {
		t.Errorf("doctor lists a script:\n%s", report)
	}
	if got := c.syncsh("eval", "ledger:configure{}.key_ttl"); got != "86400" {
		t.Errorf("the ledger's key_ttl is %s, want the 86400 that was configured", got)
	}
	for _, command := range app.oldCommands() {
		app.refused(command.refusal, command.before...)
		app.checkStep(command.feature, command.advice)
		c.syncsh(command.after...)
	}
	app.checkAnswers(4)
	c.awaitEqual(3)
}

// An oldCommand is one that works with the last release, and needs a step of the changelog.
type oldCommand struct {
	feature, advice string // how the step begins, and what it says
	before, after   []string
	refusal         string
}

func (app *oldApplication) oldCommands() []oldCommand {
	return []oldCommand{
		{
			feature: "a call that omits the value", advice: "pass nil", refusal: "nil",
			before: []string{"eval", `kv:set("banner")`},
			after:  []string{"eval", `kv:set("banner", nil)`},
		},
		{
			feature: "surplus arguments", advice: "remove them", refusal: "too many arguments",
			before: []string{"exec", `shop:add_card(400000000000012, "ann", "gold")`},
			after:  []string{"exec", `shop:add_card(400000000000012, "ann")`},
		},
		{
			feature: "a script's own `-c HOST:PORT`", advice: "`syncsh run -- FILE ...`", refusal: "run --",
			before: []string{"run", app.report, "--as", "csv"},
			after:  []string{"run", "--", app.report, "--as", "csv"},
		},
	}
}

// An oldApplication is the files of an application that was written for the last release.
type oldApplication struct {
	c                      *cluster
	script, prices, report string
}

func newOldApplication(c *cluster) *oldApplication {
	dir := c.t.TempDir()
	app := &oldApplication{c: c, script: filepath.Join(dir, "shop.lua"), prices: filepath.Join(dir, "prices.csv"), report: filepath.Join(dir, "report.lua")}
	source, err := os.ReadFile("testdata/upgrade/shop.lua")
	noError(c.t, err)
	noError(c.t, os.WriteFile(app.script, source, 0o600))
	noError(c.t, os.WriteFile(app.prices, []byte("item,price\ntea,4.50\n"), 0o600))
	noError(c.t, os.WriteFile(app.report, []byte(`print(shop:cards_issued(), ...)`), 0o600))
	return app
}

// checkStep checks that the changelog's step for a feature contains the advice that the test follows.
func (app *oldApplication) checkStep(feature, advice string) {
	t := app.c.t
	t.Helper()
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	noError(t, err)
	_, rest, _ := strings.Cut(string(changelog), "\n| "+feature)
	row, _, _ := strings.Cut(rest, "\n")
	if !strings.Contains(row, advice) {
		t.Fatalf("the changelog's step for %q is %q, want %q in it", feature, row, advice)
	}
}

func (app *oldApplication) refused(reason string, args ...string) {
	app.c.t.Helper()
	if out, err := app.c.command(args...).CombinedOutput(); err == nil || !strings.Contains(string(out), reason) {
		app.c.t.Fatalf("syncsh %s: %v, want a refusal with %q:\n%s", strings.Join(args, " "), err, reason, out)
	}
}

// doctor returns the report, whatever it finds about the host.
func (app *oldApplication) doctor() string {
	out, _ := app.c.command("doctor").CombinedOutput()
	return string(out)
}

// checkAnswers attempts a sale that fails for the nth time, and reads what the application has stored.
func (app *oldApplication) checkAnswers(n int) {
	app.c.t.Helper()
	app.c.syncsh("eval", fmt.Sprintf(`assert(shop:sell("tea", 9) == false, "sold too much")
local left, refused = shop:left("tea")
assert(left == 5 and refused == %d, "wrong stock")
assert(shop:holder(400000000000012) == "ann" and shop:cards_issued() == 1, "lost the card")
assert(shop:price("tea") == "4.50", "wrong price")
ledger:deposit("ann", 100, "first")
assert(ledger:balance("ann") == 100, "paid twice")
assert(queue:peek() == "remind ann", "lost the job")`, n))
	if got := app.c.syncsh("call", "--json", "shop", "items"); got != `["tea"]` {
		app.c.t.Errorf("the items are %s, want a list", got)
	}
}
