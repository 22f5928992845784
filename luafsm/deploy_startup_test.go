package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// The scripts that a node deploys at startup must never replace scripts that were deployed more
// recently.
//
// Each case is a list of steps, in which capital letters stand for variants of one script. The step
// "n1 A B" means that node n1 starts with variant A, after which the cluster must be running
// variant B. In the step "deploy A B", an operator deploys variant A instead. The step "upgrade"
// raises the version of the state machine to 2, and "current" raises it to the latest.
func TestStartupNeverUndoesADeploy(t *testing.T) {
	for name, steps := range map[string]string{
		"restart with the old file":  "upgrade; n1 A A; n2 A A; deploy B B; n1 A B; n1 A B; n3 A B",
		"edit and restart":           "upgrade; n1 A A; n2 A A; n1 B B; n2 A B; n2 B B",
		"edit after a deploy":        "upgrade; n1 A A; deploy B B; n1 C C; new D D",
		"revert the file":            "upgrade; n1 A A; n2 A A; n1 B B; n2 B B; n1 A A; n2 B A",
		"the file lags behind":       "upgrade; n1 A A; deploy B B; deploy C C; n1 B C",
		"operator rolls back":        "upgrade; n1 A A; n1 B B; deploy A A; n1 B A",
		"late start after rollback":  "current; n1 A A; n2 A A; n1 B B; deploy A A; n2 B A; n2 B A; n2 C C",
		"late start after revert":    "current; n1 A A; n2 A A; n1 B B; n1 A A; n2 B A",
		"edit again after rollback":  "current; n1 A A; n1 B B; deploy A A; n1 A A; n1 B B",
		"same source deployed again": "current; n1 A A; n1 B B; deploy B B; n1 A A",
		"rollback under version 2":   "upgrade; n1 A A; n2 A A; n1 B B; deploy A A; n2 B B",
		"deployed by version 1":      "deploy A A; deploy B B; upgrade; n1 A B; n1 A B; n2 A B; n1 C C; n3 A C; n3 B C",
		"in step with version 1":     "deploy A A; upgrade; n1 A A; n1 B B; n2 A B",
		"deploy soon after upgrades": "deploy A A; upgrade; deploy B B; n1 A B",
	} {
		r := newRigV1(t)
		for step := range strings.SplitSeq(steps, "; ") {
			words := strings.Fields(step)
			if words[0] == "upgrade" {
				r.cmd(command.AppendUpgrade(nil, 2))
				continue
			}
			if words[0] == "current" {
				r.cmd(command.AppendUpgrade(nil, MachineVersion))
				continue
			}
			scripts := []command.Script{{Name: "p.lua", Source: `local P = object "p" function P.query:get() return "` + words[1] + `" end`}}
			cmd := command.AppendStartup(nil, words[0], scripts)
			if words[0] == "deploy" {
				cmd = command.AppendDeploy(nil, 0, 0, scripts)
			}
			before, deployed := r.m.code.source("p.lua")
			report := r.cmd(cmd)
			if now, _ := r.m.code.source("p.lua"); words[0] != "deploy" && strings.Contains(report, "updated p.lua") != (deployed && now != before) {
				t.Errorf("%s, at %q: report %q", name, step, report)
			}
			r.m = restored(t, r.m)
			runs := show(r.query(command.AppendQuery(nil, "p", "get", nil)))
			if runs != words[2] || strings.HasPrefix(report, "warning: skipped p.lua") != (runs != words[1]) {
				t.Errorf("%s, at %q: runs %s, report %q", name, step, runs, report)
			}
		}
	}
}
