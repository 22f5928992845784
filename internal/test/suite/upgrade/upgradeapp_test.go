package upgrade

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// An application of the last release is upgraded by following UPGRADING.md and the changelog's "When
// you upgrade". Each step is needed and works, and doctor then lists no script with old rules.
func TestUpgradeApplicationOfRelease(t *testing.T) {
	app := startOldApplication(t)
	c := app.c

	// While the last member has the old binary, the startup files of the others change nothing.
	app.upgrade(c.Nodes[:2]...)
	app.checkAnswers()
	if got := app.ledgerVersion(); got != app.oldLedger {
		t.Fatalf("the ledger has version %d while the upgrade can be rolled back, want %d", got, app.oldLedger)
	}
	app.upgrade(c.Nodes[2])
	app.awaitUpgrade()
	app.checkAnswers()

	c.Syncsh("deploy", app.script)
	if report, _ := c.Command("doctor").CombinedOutput(); strings.Contains(string(report), ".lua") {
		t.Errorf("doctor lists a script:\n%s", report)
	}

	app.followStepsForBackups()
	app.followStepsForObjects()
	for _, command := range app.oldCommands() {
		app.refused(command.refusal, command.before...)
		checkStep(t, command.feature, command.advice)
		c.Syncsh(command.after...)
	}
	app.checkAnswers()
	app.checkInventory()
	c.AwaitEqual(3)
}

// The same application gets the new binary, and none of the changelog's steps. Nothing that it has
// stored is lost, in the cluster or in its backups, and each command that no longer works says why.
func TestUnpreparedUpgradeOfApplicationOfRelease(t *testing.T) {
	app := startOldApplication(t)
	c := app.c
	app.upgrade(c.Nodes...)
	app.awaitUpgrade()
	app.checkAnswers()
	app.checkInventory()
	if _, byUser := app.ownsCart(); !byUser {
		t.Error("the visitor has lost her cart")
	}

	for _, command := range app.oldCommands() {
		app.refused(command.refusal, command.before...)
	}
	c.Syncsh("deploy", app.script, "ledger", "queue", "kv")
	app.checkAnswers()
	app.checkInventory()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1")
	c.AwaitEqual(3)

	// Every node is lost. The backup of the old release and the newest state both restore.
	c.Syncsh("call", "counter", "inc")
	app.awaitUpload()
	for _, p := range c.Nodes {
		p.Stop(t)
	}
	for source, count := range map[string]string{app.oldBackup: "0", app.destination: "1"} {
		restored := app.restore(source)
		app.checkInventory()
		if got := c.Syncsh("call", "counter", "get"); got != count {
			t.Errorf("the counter is %s after a restore of %s, want %s", got, source, count)
		}
		restored.Stop(t)
	}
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
		{
			feature: "`load DEST` into the cluster", advice: "name a backup's file", refusal: "--at",
			before: []string{"load", app.destination, "counter", "--replace", "--dry-run"},
			after:  []string{"load", app.oldBackup, "counter", "--replace", "--dry-run"},
		},
		{
			feature: "an imported column of amounts", advice: "`string` to keep them as text", refusal: "--type",
			before: []string{"import", "shop", "set_price", app.prices},
			after:  []string{"import", "shop", "set_price", app.prices, "--type", "price=string"},
		},
		{
			feature: "SQL that tries both types", advice: "cast both sides as text", refusal: "cast",
			before: []string{"sql", "select * from shop.stock where _value = '5' or _value = 5"},
			after:  []string{"sql", "select * from shop.stock where cast(_value as text) = '5'"},
		},
		{
			feature: "the ledger's `keys`", advice: "read `payments`", refusal: "keys",
			before: []string{"sql", "select count(*) from ledger.keys"},
			after:  []string{"sql", "select count(*) from ledger.payments"},
		},
		{
			feature: "a name or id of the wrong type", advice: "convert it", refusal: "string",
			before: []string{"exec", `return ledger:known(7)`},
			after:  []string{"exec", `return ledger:known(tostring(7))`},
		},
	}
}

// followStepsForBackups follows the steps for the changes to a backup destination that refuse nothing.
func (app *oldApplication) followStepsForBackups() {
	c, t := app.c, app.c.T
	c.Syncsh("call", "counter", "inc")
	app.awaitUpload()

	checkStep(t, "the output of `verify DEST`", "The newest backup is `snapshots[0].file`")
	var verified struct {
		Path      string
		Snapshots []struct{ File string }
	}
	nodetest.NoError(t, json.Unmarshal([]byte(c.Syncsh("verify", "--json", app.destination)), &verified))
	if !strings.HasPrefix(verified.Path, filepath.Join(app.destination, "log-")) || len(verified.Snapshots) == 0 || !strings.HasSuffix(verified.Snapshots[0].File, ".snap") {
		t.Errorf("verify reports %+v, want the log's directory and the newest backup", verified)
	}

	checkStep(t, "a job that copies or lists a destination", "select `*.snap`")
	copied := t.TempDir()
	backups, err := filepath.Glob(filepath.Join(app.destination, "*.snap"))
	nodetest.NoError(t, err)
	for _, backup := range backups {
		nodetest.NoError(t, os.Link(backup, filepath.Join(copied, filepath.Base(backup))))
	}
	c.Syncsh("verify", copied)

	checkStep(t, "`restore DEST`", "name a backup's file to get its own state")
	for source, count := range map[string]string{app.oldBackup: "0", app.destination: "1"} {
		dir := filepath.Join(t.TempDir(), "restored")
		c.Syncsh("restore", source, "--data", dir, "--name", "restored")
		if got := c.Syncsh("at", "now", "counter.value", "--data", dir); got != count {
			t.Errorf("the counter is %s in a restore of %s, want %s", got, source, count)
		}
	}
}

// followStepsForObjects follows the steps for the changes to results that refuse nothing.
func (app *oldApplication) followStepsForObjects() {
	c, t := app.c, app.c.T

	checkStep(t, "the first value of `caller()`", "Store the second value")
	if byID, byUser := app.ownsCart(); byID || !byUser {
		t.Errorf("the cart's owner matches by id: %v, and by user: %v; want only by user", byID, byUser)
	}

	checkStep(t, "the whole text of a ledger's refusal", "`insufficient_funds: ledger:withdraw(...): ...`")
	app.refused("insufficient_funds: ledger:withdraw(", "call", "ledger", "withdraw", "ann", "101", "too-much")
	if got := c.Syncsh("eval", "ledger:configure{}.key_ttl"); got != "86400" {
		t.Errorf("the ledger's key_ttl is %s, want the 86400 that was configured", got)
	}
}

// checkStep checks that the changelog's step for a feature contains the advice that the test follows.
func checkStep(t *testing.T, feature, advice string) {
	t.Helper()
	changelog, err := os.ReadFile("../../../../CHANGELOG.md")
	nodetest.NoError(t, err)
	_, rest, _ := strings.Cut(string(changelog), "\n| "+feature)
	row, _, _ := strings.Cut(rest, "\n")
	if !strings.Contains(row, advice) {
		t.Fatalf("the changelog's step for %q is %q, want %q in it", feature, row, advice)
	}
}
