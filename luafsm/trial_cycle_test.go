package luafsm

import (
	"errors"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func migrationOf(name, body string) command.Script {
	return command.Script{Name: name + ".lua", Source: `local uuid = require "syncsh.uuid"
local T = object("` + name + `", {version = 2, stepwise = true})
function T.replicated:ring() end
function T:migrate(_, cursor) ` + body + ` end`}
}

var errEnoughSteps = errors.New("enough steps")

// trySomeSteps returns the error with which a deploy would fail, or why its first 100 steps give no verdict.
func (r *rig) trySomeSteps(script command.Script) (refusal, untried error) {
	steps := 0
	trial, untried := r.m.TrySteps(command.TriedDeploy{Scripts: []command.Script{script}, Clock: r.clock}, func() error {
		if steps++; steps > 100 {
			return errEnoughSteps
		}
		return nil
	})
	_, refusal = reportOf(trial.Result)
	return refusal, untried
}

func newCycleRig(t *testing.T) *rig {
	r := newRig(t)
	r.deployScripts(stepwiseScript("t", 1, ""), stepwiseScript("other", 1, ""))
	return r
}

func TestEndlessMigrationsAreRefused(t *testing.T) {
	for _, body := range []string{
		`return 1`,
		`return {math.floor(t.n)}`,
		`return ((cursor or 0) + 1) % 70`,
		`self.n = -self.n return true`,
		`self.new = {{}} emit("again") print(cursor) return true`,
		`if self.n < 50 and now() > 0 then self.n = self.n + 1 end return 1`,
	} {
		refusal, untried := newCycleRig(t).trySomeSteps(migrationOf("t", body))
		if untried != nil || refusal == nil || !strings.Contains(refusal.Error(), "of t would never end") {
			t.Errorf("%s: got %v and %v, want a refusal", body, refusal, untried)
		}
	}
}

// Each of these repeats its cursor, but may end.
func TestWaitingMigrationsAreNotRefused(t *testing.T) {
	for _, body := range []string{
		`self.a = self.a or {{0}} self.a[1][1] = self.a[1][1] + 1 return self.a[1][1] < 1e4`,
		`cursor = cursor or now() + 3600 return now() < cursor and cursor`,
		`return index() < 1e4`,
		`return math.random(1e6) > 1`,
		`return uuid.v4() > "0001"`,
		`local id = after(60, "ring") cancel(id) return id < 1e4`,
		`return not other.open`,
		`return created_later == nil`,
		`if cursor == 1 and other.open then return end return (cursor or 0) % 3 + 1`,
	} {
		if refusal, untried := newCycleRig(t).trySomeSteps(migrationOf("t", body)); refusal != nil || untried != errEnoughSteps {
			t.Errorf("%s: got %v and %v, want no verdict", body, refusal, untried)
		}
	}
}

// An endless migration that is already running fails neither another script's deploy nor its own correction.
func TestRunningEndlessMigration(t *testing.T) {
	for name, wantVerdict := range map[string]bool{"t": false, "other": true} {
		r := newCycleRig(t)
		r.deployScripts(migrationOf("other", `return 1`))
		refusal, untried := r.trySomeSteps(migrationOf(name, `return not cursor`))
		if refusal != nil || (untried == nil) != wantVerdict {
			t.Errorf("a deploy of %s: got %v and %v, want no refusal, and a verdict: %v", name, refusal, untried, wantVerdict)
		}
	}
}
