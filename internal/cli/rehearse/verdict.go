// Package rehearse decides whether a rehearsal passes, and writes the report of `syncsh rehearse`.
// internal/history/rehearsal runs the rehearsal.
package rehearse

import (
	"cmp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/history/rehearsal"
	"github.com/syncsh/syncsh/luafsm"
)

// A Verdict is a rehearsal with its diagnostics.
type Verdict struct {
	rehearsal *rehearsal.Rehearsal
	own       []diag.Diagnostic // those of the rehearsal itself
	all       []diag.Diagnostic // also those of the deploy, and the doubts about the history
	fails     bool
}

// Judge applies a policy to a rehearsal, and removes the silenced diagnostics from r.Report. The doubts
// about the history count, but the text report leaves it to the caller to print them.
func Judge(r *rehearsal.Rehearsal, policy diag.Policy, doubts []diag.Diagnostic) Verdict {
	found := diag.Collector{Policy: policy}
	for _, s := range r.Deployed.Scripts {
		found.Honour(s.Name, s.Source)
	}
	r.Report = slices.DeleteFunc(r.Report, func(line string) bool {
		d, ok := diag.Parse(line)
		return ok && found.Silences(d)
	})
	for _, d := range diag.InReport(r.Report) {
		d.Level = diag.Warning // a risk of the deploy is for its dry run to fail
		found.Add(d)
	}
	inReport := len(found.List())
	found.Add(rehearsalDiagnostics(r)...)
	own := found.List()[inReport:]
	found.Add(slices.Concat(policy.Unknown(), doubts)...)
	fails := failsNow(r) || found.Fails() || (policy.Strict && differs(r))
	return Verdict{rehearsal: r, own: own, all: found.List(), fails: fails}
}

// Passes reports whether calls were compared, and the policy accepts all that was found.
func (v Verdict) Passes() bool { return !v.fails && !v.Untested() }

// Untested reports whether no call could be compared.
func (v Verdict) Untested() bool { return v.rehearsal.Calls() == failedChunks(v.rehearsal) }

func failsNow(r *rehearsal.Rehearsal) bool {
	return len(r.Pending.Failures) > 0 || slices.ContainsFunc(r.Methods, func(m *rehearsal.Method) bool { return !m.OneOff() && m.Failures() > 0 })
}

// differs reports whether a call, a pending timer or the migration has other effects than expected.
// Chunks of exec don't count, because they never run again.
func differs(r *rehearsal.Rehearsal) bool {
	if g := r.Migration; g != nil && len(g.Differences) > 0 {
		return true
	}
	return len(r.Pending.Differences) > 0 || slices.ContainsFunc(r.Methods, func(m *rehearsal.Method) bool { return !m.OneOff() && len(m.Differences) > 0 })
}

// rehearsalDiagnostics returns what a rehearsal has found, beyond the report of its deploy.
func rehearsalDiagnostics(r *rehearsal.Rehearsal) (list []diag.Diagnostic) {
	if r.Migration != nil {
		list = migrationDiagnostics(r)
	}
	if len(r.Skipped) > 0 {
		list = append(list, diag.New(diag.UntestedMethod, "untested, because all their calls were skipped: %s", strings.Join(r.Skipped, ", ")))
	}
	if r.Pending.Blocked > 0 {
		list = append(list, diag.New(diag.UntestedMethod, "a halted migration kept %s from being tried", tty.Count(r.Pending.Blocked, "pending timer")))
	}
	return list
}

func migrationDiagnostics(r *rehearsal.Rehearsal) (list []diag.Diagnostic) {
	add := func(object string, d diag.Diagnostic) {
		o, _ := r.Deployed.Object(object)
		definition, _ := r.Deployed.Object(cmp.Or(o.Prototype, object))
		list = append(list, d.At(definition.Script, 0, 0))
	}
	g, culprit := r.Migration, "migrate"
	if g.CreatesOnly {
		culprit = "init"
	}
	for _, l := range g.Losses {
		add(l.Object, lossDiagnostic(l, culprit))
	}
	if !g.Stepwise { // the deploy's report has the rest
		return list
	}
	for _, path := range g.Forgotten {
		d := diag.New(diag.UnmigratedField, "%s", luafsm.ForgottenText(path, g.AlsoForgotten[path]))
		if g.Resumed {
			d = d.AsWarning()
			d.Text += ", unless a method removed it before the migration began"
		}
		add(path[:strings.IndexAny(path+".", ".[")], d)
	}
	return list
}

// lossDiagnostic describes a loss. Without the replay as a witness it is only a warning, because the rows
// may be meant to go.
func lossDiagnostic(l rehearsal.Loss, culprit string) diag.Diagnostic {
	extent := tty.Count(l.Count, l.Unit)
	if l.Witnessed {
		return diag.New(diag.DataRemoved, "%s loses data: %s lacks %s that the replay has in %s", culprit, l.Object, extent, l.Path)
	}
	d := diag.New(diag.DataRemoved, "%s removes %s from %s", culprit, extent, l.Object+l.Path[strings.IndexAny(l.Path+".", ".["):])
	d.Level = diag.Warning
	return d
}

// failedChunks returns the number of exec chunks that fail with the new scripts.
func failedChunks(r *rehearsal.Rehearsal) uint64 {
	if i := slices.IndexFunc(r.Methods, (*rehearsal.Method).OneOff); i >= 0 {
		return r.Methods[i].Failures()
	}
	return 0
}
