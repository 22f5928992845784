package upgrade

import (
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// An application of the last release is upgraded by following UPGRADING.md and the changelog's "When
// you upgrade". Each step works, and so does doctor's advice for the scripts with old rules.
func TestUpgradeApplicationOfRelease(t *testing.T) {
	effort.Rotate(t, 2)
	app := startOldApplication(t)
	c := app.c
	eachStep(t, func(s step, r row) {
		if r.isFirst() {
			s.follow(app)
		}
	})

	// While the last member has the old binary, the startup files of the others change nothing.
	app.upgrade(c.Nodes[:2]...)
	app.checkAnswers()
	if got := app.ledgerVersion(); got != app.oldLedger {
		t.Fatalf("the ledger has version %d while the upgrade can be rolled back, want %d", got, app.oldLedger)
	}
	app.upgrade(c.Nodes[2])
	app.awaitUpgrade()
	app.checkAnswers()

	eachStep(t, func(s step, _ row) { s.follow(app) })
	c.Syncsh("deploy", app.script)
	for _, listed := range regexp.MustCompile(`rules (\S+\.lua):`).FindAllStringSubmatch(app.try("doctor").text, -1) {
		app.quietly("deploy", app.path(listed[1]))
	}
	if report := app.try("doctor"); strings.Contains(report.text, ".lua") {
		t.Errorf("doctor lists a script:\n%s", report.text)
	}
	app.checkAnswers()
	app.checkInventory()
	c.AwaitEqual(3)
}

// The same application gets the new binary, and none of the changelog's steps. Nothing that it has stored is
// lost, in the cluster or in its backups. Whatever no longer works says why, unless its step is marked as silent.
func TestUnpreparedUpgradeOfApplicationOfRelease(t *testing.T) {
	effort.Rotate(t, 2)
	app := startOldApplication(t)
	c := app.c
	app.upgrade(c.Nodes...)
	app.awaitUpgrade()
	app.checkAnswers()
	app.checkInventory()
	if byID, byUser := app.ownsCart(); !byID || !byUser {
		t.Error("the visitor has lost her cart")
	}

	eachStep(t, func(s step, r row) {
		switch got := s.use(app); {
		case !strings.Contains(got.text, s.symptom):
			t.Errorf("%s: want %q after the upgrade, got:\n%s", s.feature, s.symptom, got.text)
		case r.isSilent() && got.isLoud():
			t.Errorf("%s: the changelog marks this change as silent, but it is reported:\n%s", s.feature, got.text)
		case !r.isSilent() && !got.isLoud():
			t.Errorf("%s: this change is silent, but the changelog doesn't say so:\n%s", s.feature, got.text)
		}
	})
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
