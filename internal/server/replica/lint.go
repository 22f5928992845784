package replica

import (
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
)

// dryRun runs a command and rolls it back. A deploy is then handed to the linter, so that calls wait
// only for the run itself.
//
// The linter is skipped if the scripts exceeded the budget, because such scripts are too large to
// lint. It is also skipped when a client retries a deploy that was already applied, because
// the retry must return the earlier result.
func (a *Applier) dryRun(d DryRun, clock int64, done *Done) {
	if c, err := command.Decode(d.Payload); err != nil || !c.Kind.Deploys() || a.SkipLint {
		d.Result = a.machine.DryRun(d.Payload, clock, nil)
	} else {
		trial := a.machine.Try(d.Payload, clock, !d.Propose)
		d.Result = trial.Result
		if r, err := d.decodeResult(); err == nil && r.Code != command.CodeBudget && r.Index > uint64(a.machine.Index()) {
			d.trial, d.scripts = &trial, c.Scripts
			a.effects.Lint(d)
			return
		}
	}
	done.DryRuns = append(done.DryRuns, d)
}

// Tried reports the outcome of a dry run.
func (r *Replica) Tried(d DryRun) {
	r.dryRuns.remove(len(d.Payload))
	r.dryRunDone(d)
}

func (d *DryRun) decodeResult() (command.Result, error) {
	dec := codec.NewDecoder(d.Result)
	return command.DecodeResult(&dec)
}

// Lint completes the result of a dry run that was passed to Effects.Lint. It may run on any
// goroutine. The linter's errors replace the result, since they are more informative than the first
// runtime error. Otherwise a report gains the diagnostics, and the preview if there is one.
func (d *DryRun) Lint() {
	r, _ := d.decodeResult() // dryRun has decoded it before
	report, failed := command.ReadReport(r)
	report, findings := lint.Deploy(d.trial, d.scripts, report)
	d.trial, d.scripts = nil, nil
	switch {
	case len(findings) > 0:
		lines := make([]string, len(findings))
		for i, f := range findings {
			lines[i] = f.String()
		}
		d.Result = command.AppendError(nil, 0, command.CodeBadArgument, strings.Join(lines, "\n"), "", nil)
	case failed == nil:
		d.Result = command.AppendReport(nil, r.Index, report)
	}
}
