package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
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

// bellMigrating returns a version 2 of bell, whose migrate runs a statement for each row. A stepwise migration does so
// in its second step.
func bellMigrating(stepwise bool, statement string) command.Script {
	s := bell(fmt.Sprintf("version = 2, stepwise = %v, %s", stepwise, firesRing))
	s.Source = strings.Replace(s.Source, "function Bell:migrate(from, cursor) return (cursor or 0) < 3 and (cursor or 0) + 1 or nil end", fmt.Sprintf(`
function Bell:migrate(from, cursor)
  if %v and not cursor then return 1 end
  for _, row in pairs(self.rows) do %s end
end`, stepwise, statement), 1)
	return s
}

// reportOnCopy returns the report of a deploy whose steps are all tried.
func (r *rig) reportOnCopy(s command.Script) string {
	trial, err := restored(r.t, r.m).TrySteps(command.TriedDeploy{Scripts: []command.Script{s}, Clock: r.clock}, func() error { return nil })
	lines, refusal := reportOf(trial.Result)
	if err != nil || refusal != nil {
		r.t.Fatal(err, refusal)
	}
	return strings.Join(append(diag.Lines(trial.Risks), lines...), "\n")
}

func TestDeployCountsRowsAfterItsMigration(t *testing.T) {
	const (
		earlier = "row.due = row.due - 5000"
		later   = "row.due = row.due + 5000"
		passed  = "whose due has passed (3)"
		made    = "that its migration makes overdue (2)"
		text    = "is not a Unix time in seconds (3)"
	)
	for _, c := range []struct {
		before       string // the options of version 1
		stepwise     bool
		statement    string
		leader, copy string // parts of their risks, or "" for none
	}{
		{"", false, earlier, passed, passed},
		{"", true, earlier, command.UncountedRows, passed},
		{"", true, later, command.UncountedRows, ""},
		{"", true, `row.due = "soon"`, command.UncountedRows, text},
		{firesRing, false, earlier, made, made},
		{firesRing, false, "", "", ""},
		{firesRing, true, earlier, "", made},
		{firesRing, true, "", "", ""},
	} {
		r := newRig(t)
		r.mustApply(deployOfBell(c.before))
		r.mustExec(`bell.rows = {{due = 900, broken = true}, {due = 2000}, {due = 3000}}`)
		next := bellMigrating(c.stepwise, c.statement)
		for _, check := range [][2]string{{r.dryReport(next), c.leader}, {r.reportOnCopy(next), c.copy}} {
			report, want := check[0], check[1]
			if risks := strings.Count(report, "[overdue-rows]") + strings.Count(report, "[idle-rule]"); !strings.Contains(report, want) || risks != min(len(want), 1) {
				t.Errorf("%+v: got %q, want the risk %q", c, report, want)
			}
		}
	}
}

func TestDeployCountsRowsOfAResumedMigration(t *testing.T) {
	r := newBell(t)
	r.mustExec(`bell.rows = {{due = 2000}, {due = 3000}}`)
	r.deployScripts(bellMigrating(true, `error("not yet")`))
	r.applyTicks(2)
	r.expect("the halted migrations", fmt.Sprint(r.migrations().Failed), "1")
	harmful := bellMigrating(true, "row.due = 1")
	r.expectPart("on the leader", r.dryReport(harmful), "that its migration makes overdue (2)")
	r.expectPart("on a copy", r.reportOnCopy(harmful), "that its migration makes overdue (2)")

	harmful.Source = strings.Replace(harmful.Source, "not cursor then return 1", "(cursor or 0) < 5 then return (cursor or 0) + 1", 1)
	r.expectPart("with more steps, on the leader", r.dryReport(harmful), command.UncountedRows)
	r.expectPart("with more steps, on a copy", r.reportOnCopy(harmful), "that its migration makes overdue (2)")
}
