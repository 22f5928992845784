package rehearse

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/history/rehearsal"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/luafsm"
)

// pathsShown limits the paths of one difference in the text report; JSON has more.
const pathsShown = 5

// WriteText writes the report, with the rehearsal's own diagnostics. The last line counts all
// of them, which include those of the deploy, and the doubts about the history on standard error.
func (v Verdict) WriteText(w io.Writer) error {
	r := v.rehearsal
	failing, others := byFirstFailure(r)
	if err := writeMethods(w, failing, r.Migrates); err != nil {
		return err
	}
	for _, line := range r.Report {
		fmt.Fprintln(w, line)
	}
	differ := slices.ContainsFunc(r.Methods, func(m *rehearsal.Method) bool { return len(m.Differences) > 0 })
	if g := r.Migration; g != nil {
		writeMigration(w, g, r.To)
		differ = differ || len(g.Differences)+len(g.Losses) > 0
	}
	if err := writeMethods(w, others, r.Migrates); err != nil {
		return err
	}
	writePending(w, r.Pending, r.Migrates)
	differ = differ || len(r.Pending.Failures)+len(r.Pending.Differences) > 0
	if failsNow(r) && r.Outdated.Calls > 0 {
		fmt.Fprintf(w, "failures up to index %d may be due to the scripts and settings of that time; --from %[1]d starts after them\n", r.Outdated.Until)
	}
	if r.Version < luafsm.MachineVersion {
		fmt.Fprintf(w, "the scripts ran under the rules of the cluster's machine version %d; for a deploy after the upgrade to %d, rehearse them then\n", r.Version, luafsm.MachineVersion)
	}
	if len(r.Uncalled) > 0 {
		fmt.Fprintf(w, "not called directly in this period: %s\n", strings.Join(r.Uncalled, ", "))
	}
	if len(r.Predating) > 0 {
		fmt.Fprintf(w, "called only on older state, which the scripts can't run on: %s\n", strings.Join(r.Predating, ", "))
	}
	if len(r.Failing) > 0 {
		fmt.Fprintf(w, "only calls that fail with both scripts in this period: %s\n", strings.Join(r.Failing, ", "))
	}
	for _, d := range v.own {
		fmt.Fprintf(w, "%s: %s\n", d.Level, d.Message())
	}
	if slices.ContainsFunc(v.own, isWitnessedLoss) {
		fmt.Fprintf(w, "if that data is redundant, or its loss is intended, pass --ignore %s\n", diag.DataRemoved)
	}
	return writeSummary(w, r, differ, v.all)
}

// byFirstFailure returns the methods that fail now, beginning with the earliest failure, which may be the cause of all
// other differences. The other methods follow by name, with the chunks last. A failed chunk has consequences only if the
// calls ran on a separate copy.
func byFirstFailure(r *rehearsal.Rehearsal) (failing, others []*rehearsal.Method) {
	var chunks []*rehearsal.Method
	for _, m := range r.Methods {
		switch {
		case m.Failures() > 0 && (r.Migrates || !m.OneOff()):
			failing = append(failing, m)
		case m.OneOff():
			chunks = append(chunks, m)
		default:
			others = append(others, m)
		}
	}
	// A method's differences begin with its earliest failure.
	slices.SortFunc(failing, func(a, b *rehearsal.Method) int { return cmp.Compare(a.Differences[0].Index, b.Differences[0].Index) })
	return failing, append(others, chunks...)
}

func isWitnessedLoss(d diag.Diagnostic) bool {
	return d.Code == diag.DataRemoved && d.Level == diag.Risk
}

// writeSummary writes the last line of the report, which must not claim more than was checked.
func writeSummary(w io.Writer, r *rehearsal.Rehearsal, differ bool, found []diag.Diagnostic) error {
	fmt.Fprintf(w, "%s from index %d to %d", tty.Count(int(r.Calls()), "call"), r.From, r.To)
	switch {
	case r.Calls() == 0:
	case !r.Reached:
		fmt.Fprint(w, ", but none directly to the given scripts")
	case differ:
	case r.Migration != nil && !r.Migration.Conclusive():
		fmt.Fprint(w, ": the same results, but the migration could not be compared in full")
	default:
		fmt.Fprint(w, ": no differences")
	}
	if r.Untried > 0 {
		fmt.Fprintf(w, "; %d more were skipped because the scripts could not run on that state, or a migration was in progress", r.Untried)
	}
	if r.Creates > 0 {
		fmt.Fprintf(w, "; the new init gives another state for %s, but later calls ran on the old one", tty.Count(int(r.Creates), "create"))
	}
	if o := r.Outdated; o.Calls > 0 {
		fmt.Fprintf(w, "; %s, up to index %d, ran before a change to %s", tty.Count(int(o.Calls), "call"), o.Until, strings.Join(o.Changes, ", "))
	}
	_, err := fmt.Fprintln(w, render.Counts(found))
	return err
}

func writePending(w io.Writer, p rehearsal.PendingTimers, migrates bool) {
	if p.Fired+p.Replayed == 0 {
		return
	}
	fmt.Fprintf(w, "%s fired with the new scripts", tty.Count(p.Fired, "pending timer"))
	if p.Failing > 0 {
		fmt.Fprintf(w, "; %d failed, but would with the deployed scripts too", p.Failing)
	}
	if migrates {
		fmt.Fprint(w, "; checked for failures only")
	}
	if p.Replayed > 0 {
		fmt.Fprintf(w, ", like the %d that the replay leaves pending", p.Replayed)
	}
	fmt.Fprintln(w)
	for _, f := range p.Failures {
		fmt.Fprintf(w, "%7d x %s: %s\n      %s\n        is  %s\n", f.Timers, rehearsal.FailsNow, f.Error, f.Method, luatext.ResultText(f.Result))
	}
	if len(p.Differences) > 0 {
		fmt.Fprintf(w, "other state after the pending timers (deployed -> new scripts):\n%s\n", strings.Join(p.Differences, "\n"))
	}
}

// writeMethods writes those of the methods that have differences, or another cost.
func writeMethods(w io.Writer, methods []*rehearsal.Method, migrates bool) error {
	for _, m := range methods {
		if len(m.Differences) == 0 && !costChanges(m) {
			continue
		}
		if err := writeMethod(w, m); err != nil {
			return err
		}
		if migrates && m.OneOff() && m.Failures() > 0 {
			fmt.Fprintln(w, "the replay lacks the changes of the failed chunks, which may explain other differences; --from can start after them")
		}
	}
	return nil
}

func writeMethod(w io.Writer, m *rehearsal.Method) error {
	if m.OneOff() {
		fmt.Fprintln(w, "one-off chunks, which never run again and so don't fail the rehearsal:")
	}
	fmt.Fprintf(w, "%s  %s, %d -> %d instructions each, at most %d\n", m.Name, tty.Count(int(m.Calls), "call"), m.Was/m.Calls, m.Now/m.Calls, m.Most)
	for _, d := range m.Differences {
		if err := writeDifference(w, d); err != nil {
			return err
		}
	}
	return nil
}

// costChanges reports whether a method's calls take notably more or fewer instructions: at least
// twice or at most half as many, or a quarter more or fewer if that is 1,000 per call.
func costChanges(m *rehearsal.Method) bool {
	low, high := min(m.Was, m.Now)/m.Calls, max(m.Was, m.Now)/m.Calls
	return high > low && (high >= 2*low || high-low >= max(low/4, 1000))
}

func writeMigration(w io.Writer, g *rehearsal.Migration, index uint64) {
	switch changes := strings.Join(g.Changes, "\n"); {
	case g.CreatesOnly && changes == "":
	case g.CreatesOnly:
		fmt.Fprintf(w, "creating the new objects at index %d changes existing ones:\n%s\n", index, changes)
	case changes == "":
		fmt.Fprintf(w, "migrating the state at index %d changes nothing\n", index)
	default:
		fmt.Fprintf(w, "migrating the state at index %d changes:\n%s\n", index, changes)
	}
	switch {
	case len(g.Differences) > 0:
		fmt.Fprintf(w, "other state than the replay with the new scripts arrives at (replayed -> migrated):\n%s\n", strings.Join(g.Differences, "\n"))
	case len(g.Renumbered) > 0:
		fmt.Fprintf(w, "the replay with the new scripts arrives at the same state, except for numbers taken for the ids of pending timers (replayed -> migrated):\n%s\n",
			strings.Join(g.Renumbered, "\n"))
	case g.Compared && !g.CreatesOnly && len(g.Shared) == 0:
		fmt.Fprintln(w, "the replay with the new scripts arrives at the same state")
	}
	if len(g.Shared) > 0 {
		fmt.Fprintf(w, "not compared: the data that %s had when the replay began, because it ran the same migration\n", someObjects(g.Shared))
	}
	if len(g.Disappears) > 0 {
		fmt.Fprintln(w, "dropped or converted, which the replay can't check:")
	}
	for _, r := range g.Disappears {
		fmt.Fprintf(w, "  %s: %s\n", r.Path, tty.Count(r.Count, r.Unit))
	}
}

// someObjects joins the first few of a list of objects, which may be thousands of instances.
func someObjects(names []string) string {
	const shown = 3
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// firstCall returns the example of a difference. A tick is shown as the call of its timer.
func firstCall(d *rehearsal.Difference) (luatext.LogCommand, error) {
	logged, err := luatext.DecodeLogCommand(d.Command)
	if err != nil || d.Timer == nil {
		return logged, err
	}
	call, err := luatext.DecodeLogCommand(d.Timer)
	call.Kind = logged.Kind
	return call, err
}

func writeDifference(w io.Writer, d *rehearsal.Difference) error {
	call, err := firstCall(d)
	if err != nil {
		return err
	}
	text := string(d.Kind)
	if d.Error != "" {
		text += ": " + d.Error
	}
	fmt.Fprintf(w, "%7d x %s\n      %d  %s  %s  %s\n", d.Calls, text, d.Index, render.LogTime(d.Clock), call.Who(), call.Text)
	const indent = "        "
	switch {
	case d.Kind == rehearsal.OtherEvents:
	case d.Kind != rehearsal.OtherState:
		was, is := luatext.ResultTexts(d.Was, d.Is)
		fmt.Fprintf(w, "%swas %s\n%sis  %s\n", indent, was, indent, is)
		if was == is {
			fmt.Fprintf(w, "%sthey differ in a part that is not shown, or one has a list where the other has a map\n", indent)
		}
	case d.PathsErr != nil:
		fmt.Fprintf(w, "%sthe paths are unknown: %v\n", indent, d.PathsErr)
	case len(d.Paths) == 0:
		fmt.Fprintf(w, "%sonly events or timers differ, or whether a table counts as a list\n", indent)
	}
	places, err := luatext.ChangedPlaces(d.Paths[:min(len(d.Paths), pathsShown)])
	for _, c := range places {
		fmt.Fprintf(w, "%s%s  %s\n", indent, c.Path, c.Values())
	}
	if more := len(d.Paths) - len(places) + int(d.PathsLeftOut); more > 0 {
		fmt.Fprintf(w, "%sand %d more\n", indent, more)
	}
	return err
}
