package upgrade

import (
	"os"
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

	checkStep(t, "the text of a ledger's refusal", "Query `available`")
	if got := c.Syncsh("call", "ledger", "available", "ann"); got != "100" {
		t.Errorf("ann has %s available, want 100", got)
	}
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
	if byID, byUser := app.ownsCart(); !byID || !byUser {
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
	importing := func(file string, flags ...string) []string {
		return append([]string{"import", "shop", "set_price", file, "--type", "price=string"}, flags...)
	}
	return []oldCommand{
		{
			feature: "a CSV column of dates", advice: "`string` to keep the text", refusal: "--type",
			before: importing("testdata/upgrade/dated.csv"),
			after:  importing("testdata/upgrade/dated.csv", "--type", "since=string"),
		},
		{
			feature: "a CSV file whose last rows", advice: "pass `--keep-sparse`", refusal: "--keep-sparse",
			before: importing("testdata/upgrade/sparse.csv"),
			after:  importing("testdata/upgrade/sparse.csv", "--keep-sparse"),
		},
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
