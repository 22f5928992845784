package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func TestDeployCountsOverdueRows(t *testing.T) {
	defer func(steps int) { buildSteps = steps }(buildSteps)
	buildSteps = 200
	const risk = "makes index by_due call bell:ring at once for the rows of rows whose due has passed (41)"
	for name, before := range map[string]string{"a new index": "", "an index without fire": `indexes = {rows = {by_due = {"due"}}}`} {
		r := newRig(t)
		r.mustApply(deployOfBell(before))
		r.mustApply(command.AppendCreate(nil, 0, 0, "other", "bell"))
		r.mustExec(`bell.rows = {later = {due = 1000.001}, text = {due = "1"}, off = {due = false}, none = 5}`)
		if report := r.dryReport(bell(firesRing)); strings.Contains(report, "overdue") {
			t.Errorf("%s without overdue rows: %s", name, report)
		}
		r.mustExec(`for i = 1, 40 do bell.rows[i] = {due = i} end other.rows.a = {due = 1000}`)
		r.expectPart(name, r.dryReport(bell(firesRing)), risk)
		if before == "" {
			r.buildFor(deployOfBell(firesRing))
			r.expectPart(name+", once it is built", r.dryReport(bell(firesRing)), risk)
		}
		r.mustApply(deployOfBell(firesRing))
		renamed := bell(firesRing)
		renamed.Source = strings.NewReplacer(`ring"`, `chime"`, ":ring(", ":chime(", "by_due", "by_time").Replace(renamed.Source)
		report := r.dryReport(renamed)
		r.expectPart("a later deploy", report, "overdue rows for bell:chime: 41")
		if strings.Contains(report, "overdue-rows") {
			t.Errorf("a later deploy has the risk: %s", report)
		}
	}
}
