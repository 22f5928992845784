package e2e

import (
	"fmt"
	"os"
	"os/exec"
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
	c.syncsh("deploy", app.script, "ledger", "queue")
	c.syncsh("eval", `shop:add_card(400000000000012, "ann")
ledger:configure{key_ttl = 86400} ledger:open("ann") ledger:deposit("ann", 100, "first")
queue:put("remind ann")`)
	c.syncsh("import", "shop", "set_price", app.prices)
	app.checkAnswers(1)

	// Before the upgrade.
	search := app.step("integers of 15 or 16 digits", "(\"%.14g\"):format(id)")
	if found := app.searchKeys(search); found != `"card/4.0000000000001e+14"` {
		t.Fatalf("the search for rounded keys found %q, want the card's", found)
	}
	app.edit(`"card/" .. id`, `"card/" .. ("%.14g"):format(id)`)
	c.syncsh("deploy", app.script)
	app.step("a ledger with a `key_ttl` of 86400", "add 1")
	c.syncsh("eval", "ledger:configure{key_ttl = 86401}")
	c.syncsh("backup", filepath.Join(t.TempDir(), "before.backup"))

	for _, p := range c.nodes {
		p.Stop(t)
		p.Binary = binary
		p.start(t)
		c.syncsh("status", "--wait", "60s", "--tolerates", "1")
	}
	c.cli = ""
	c.await("the new machine version", func() bool { return c.awaitHealthy(3).Machine == luafsm.MachineVersion })
	app.step("`table<integer, T>` for a list", "`T[]`")
	app.edit("table<integer, string>", "string[]")
	if report := app.doctor(); !strings.Contains(report, "shop.lua") {
		t.Errorf("doctor doesn't list the script with old rules:\n%s", report)
	}

	// The next deploy of each script.
	app.step("`require(\"lib.tables\")`", "use `table`")
	app.edit("local tables = require(\"lib.tables\")\n", "")
	app.edit("tables.size", "table.size")
	app.refused("changed-pcall", "deploy", app.script)
	app.step("`pcall` in replicated code", "--ignore changed-pcall")
	app.edit("    self.stock[item] = self.stock[item] + n\n", "")
	c.syncsh("deploy", "--ignore", "changed-pcall", app.script)
	c.syncsh("deploy", "ledger", "queue")
	app.checkAnswers(2)
	if report := app.doctor(); strings.Contains(report, ".lua") {
		t.Errorf("doctor still lists a script:\n%s", report)
	}
	if got := c.syncsh("eval", "ledger:configure{}.key_ttl"); got != "86401" {
		t.Errorf("the ledger's key_ttl is %s, want the 86401 that was configured", got)
	}

	// The application's commands.
	app.refused("too many arguments", "eval", `shop:left("tea", "unused")`)
	app.step("any script", "pass only the arguments")
	app.refused("--type", "import", "shop", "set_price", app.prices)
	app.step("a CSV import with undeclared columns", "--type '*=string'")
	c.syncsh("import", "--type", "*=string", "shop", "set_price", app.prices)
	app.checkAnswers(3)
	c.awaitEqual(3)
}

// An oldApplication is the files of an application that was written for the last release.
type oldApplication struct {
	c              *cluster
	script, prices string
}

func newOldApplication(c *cluster) *oldApplication {
	dir := c.t.TempDir()
	app := &oldApplication{c: c, script: filepath.Join(dir, "shop.lua"), prices: filepath.Join(dir, "prices.csv")}
	source, err := os.ReadFile("testdata/upgrade/shop.lua")
	noError(c.t, err)
	noError(c.t, os.WriteFile(app.script, source, 0o600))
	noError(c.t, os.WriteFile(app.prices, []byte("item,price\ntea,4.50\n"), 0o600))
	return app
}

// step returns the changelog's step for a feature, which must contain the advice that the test follows.
func (app *oldApplication) step(feature, advice string) string {
	t := app.c.t
	t.Helper()
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	noError(t, err)
	_, rest, _ := strings.Cut(string(changelog), "\n| "+feature)
	row, _, _ := strings.Cut(rest, "\n")
	if !strings.Contains(row, advice) {
		t.Fatalf("the changelog's step for %q is %q, want %q in it", feature, row, advice)
	}
	return row
}

// searchKeys runs the first command of a step, in a shell, on the application's object.
func (app *oldApplication) searchKeys(step string) string {
	app.c.t.Helper()
	pipeline := strings.Split(step, "`")[1]
	pipeline = strings.NewReplacer(`\|`, "|", "OBJECT", "shop", "syncsh", `"$0"`).Replace(pipeline)
	shell := exec.Command("sh", "-c", pipeline, app.c.cli)
	shell.Env = app.c.command().Env
	out, err := shell.Output()
	if err != nil {
		app.c.t.Fatalf("%s: %v", pipeline, err)
	}
	return strings.TrimSpace(string(out))
}

func (app *oldApplication) edit(old, replacement string) {
	t := app.c.t
	t.Helper()
	source, err := os.ReadFile(app.script)
	noError(t, err)
	if !strings.Contains(string(source), old) {
		t.Fatalf("the script lacks %q", old)
	}
	noError(t, os.WriteFile(app.script, []byte(strings.Replace(string(source), old, replacement, 1)), 0o600))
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
