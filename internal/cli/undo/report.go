package undo

import (
	"fmt"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/history"
	"github.com/syncsh/syncsh/internal/server/undo"
)

// A Report describes an undo, as far as it got. It is the command's JSON output.
type Report struct {
	Mistakes     []Mistake `json:"mistakes"`
	OtherImports []Range   `json:"other_imports,omitempty"` // into the same method; they stay
	Duplicates   int       `json:"duplicates"`              // later calls that are left out with the mistake

	Blocks      []Finding `json:"blocks"`
	Differences []Finding `json:"differences"`

	Changes []shell.ChangedPlace `json:"changes,omitzero"` // nil after an error
	Timers  []int64              `json:"cancelled_timers,omitzero"`

	DryRun bool   `json:"dry_run"`
	Index  uint64 `json:"index,omitempty"` // of the repair; 0 if nothing was changed
}

// A Call is a command in the log.
type Call struct {
	Index uint64 `json:"index"`
	Clock int64  `json:"clock_ms"`
	shell.LogCommand
}

// A Mistake is a command that is undone. An import is represented by its first row.
type Mistake struct {
	Call
	Import *Range `json:"import,omitempty"`
}

// A Range has the indexes of an import's first and last row.
type Range struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// A Finding groups the later calls of a method that would have gone differently in the same way.
type Finding struct {
	Kind    undo.Kind `json:"kind"`
	Method  string    `json:"method"`
	Count   int       `json:"count"`
	Indexes []uint64  `json:"indexes"` // of the first few
	Example Call      `json:"example"`
	Path    string    `json:"path,omitempty"`
	Was     string    `json:"was,omitempty"` // the example's result
	Is      string    `json:"is,omitempty"`  // the same without the mistake
	Advice  string    `json:"advice"`
}

// wordings has, for each kind, what the calls did or would have done, and what the operator can do.
var wordings = map[undo.Kind]struct{ what, advice string }{
	undo.Fails:         {"would have failed", "undo those too, or --keep the values that they used"},
	undo.ActsOtherwise: {"would have changed other paths, and returned something else", "undo those too, or --keep the values that they used"},
	undo.NeedsTimer:    {"would have set a timer that does not exist", "only a method can set a timer: undo those too, or --keep the timer's object"},
	undo.MissingTimer:  {"cancelled this timer, or set it with other arguments", "only a method can set a timer: --keep OBJECT, and repair it with its methods"},
	undo.ChunkOnDamage: {"changed a damaged value", "if that was a repair by hand, undo it too; otherwise --keep the value"},
	undo.BuiltIn:       {"left this built-in object different", "clients hold its jobs, tokens or keys: --keep OBJECT, and repair it with its methods"},

	undo.OtherPaths:  {"would have changed other paths", "the replay's changes replace theirs; --keep a counter of ids, or a list that only grows"},
	undo.OtherValue:  {"would have stored something else", "the value is rewritten; --keep it if clients rely on it, as on an invoice"},
	undo.OtherResult: {"would have returned something else", "their callers are not told; if the results are ids, --keep their counter"},
	undo.OtherEvents: {"would have emitted other events", "no event is sent again, so subscribers must reload"},
	undo.NoTimer:     {"would not have set a timer", "it is cancelled, or its changes are undone; --keep its object to let it stand"},
	undo.Repeats:     {"would repeat the mistake", "if those were duplicates of it, undo them too"},
	undo.Declined:    {"changed nothing, but would have returned something else", "they stay without effect"},
	undo.Failed:      {"failed because of the mistake", "they are not repeated"},
}

func newCall(logged history.Logged) Call {
	decoded, err := shell.DecodeLogCommand(logged.Command)
	if err != nil {
		decoded.Text = fmt.Sprintf("%s (%v)", decoded.Kind, err)
	}
	return Call{logged.Index, logged.Clock, decoded}
}

// String returns a line as "syncsh blame" prints it.
func (c Call) String() string {
	return fmt.Sprintf("%d  %s  %s  %s", c.Index, time.UnixMilli(c.Clock).UTC().Format("2006-01-02T15:04:05.000Z"), c.Who(), c.Text)
}

func newFinding(f *undo.Finding) Finding {
	out := Finding{Kind: f.Kind, Method: f.Method, Count: f.Count, Indexes: f.Indexes, Example: newCall(f.Example)}
	out.Advice = strings.Replace(wordings[f.Kind].advice, "OBJECT", f.Object, 1)
	if places, err := shell.ChangedPlaces([]command.Changed{{Path: f.Path}}); err == nil {
		out.Path = places[0].Path
	}
	if f.Is != nil {
		out.Was, out.Is = shell.ResultTexts(f.Was, f.Is)
	}
	return out
}

func (u *run) printf(format string, args ...any) {
	u.Bar.Clear()
	fmt.Fprintf(u.Out, format+"\n", args...)
}

func (u *run) showMistake() {
	for _, logged := range u.mistake.Commands {
		m := Mistake{Call: newCall(logged)}
		u.printf("undoing %s", m.Call)
		for _, rows := range u.mistake.Imports {
			if rows.First == logged.Index {
				m.Import = &Range{rows.First, rows.Last}
				u.printf("  and the other rows of its import, from index %d to %d", rows.First, rows.Last)
			}
		}
		u.report.Mistakes = append(u.report.Mistakes, m)
	}
	const othersMax = 10 // the latest ones are shown
	others := u.mistake.OtherImports
	for i, rows := range others {
		u.report.OtherImports = append(u.report.OtherImports, Range{rows.First, rows.Last})
		if i >= len(others)-othersMax {
			u.printf("another import into %s:%s, from index %d to %d, stays; name it too if --resume has split one import", rows.Object, rows.Method, rows.First, rows.Last)
		}
	}
	if len(others) > othersMax {
		u.printf("so do %d earlier ones, which --json lists", len(others)-othersMax)
	}
}

func (u *run) showChanges(plan *undo.Plan) {
	if n := u.replay.Duplicates; n > 0 {
		u.printf("also left out: %s that had no effect", tty.Count(n, "identical call"))
	}
	if plan.Empty() {
		return
	}
	u.printf("changes, as of index %d:", plan.Index)
	for _, line := range plan.Summary() {
		u.printf("%s", line)
	}
	if n := len(plan.Timers); n > 0 {
		u.printf("  %s cancelled", tty.Count(n, "timer"))
	}
}

// showDifferences shows those that it has not shown yet.
func (u *run) showDifferences() {
	for _, f := range u.replay.Findings[u.shown:] {
		if !f.Kind.Blocks() {
			u.showFinding("difference", newFinding(f))
		}
	}
	u.shown = len(u.replay.Findings)
}

func (u *run) showBlocks(blocks []*undo.Finding) {
	for _, block := range blocks {
		f := newFinding(block)
		u.showFinding("blocked", f)
		u.report.Blocks = append(u.report.Blocks, f)
	}
}

func (u *run) showFinding(verdict string, f Finding) {
	u.printf("%s: %s: %s %s", verdict, f.Method, tty.Count(f.Count, "call"), wordings[f.Kind].what)
	u.printf("  %s", f.Example)
	if f.Path != "" {
		u.printf("    at  %s", f.Path)
	}
	if f.Was != f.Is {
		u.printf("    was %s\n    is  %s", f.Was, f.Is)
	}
	if f.Count > 1 && (f.Kind.Blocks() || f.Kind == undo.Repeats) { // the advice is to name them
		more := ""
		if f.Count > len(f.Indexes) {
			more = " ..."
		}
		u.printf("  indexes: %s%s", strings.Trim(fmt.Sprint(f.Indexes), "[]"), more)
	}
	u.printf("  %s", f.Advice)
}

// completeReport adds the replay's findings.
func (u *run) completeReport() {
	if u.replay == nil {
		return
	}
	u.report.Duplicates = u.replay.Duplicates
	for _, f := range u.replay.Findings {
		if !f.Kind.Blocks() {
			u.report.Differences = append(u.report.Differences, newFinding(f))
		}
	}
}

// showOutcome ends the report of an undo that has succeeded.
func (u *run) showOutcome(plan *undo.Plan) error {
	u.showDifferences()
	what := tty.Count(plan.Values, "value")
	if n := len(plan.Timers); n > 0 {
		what += " and " + tty.Count(n, "timer")
	}
	switch {
	case plan.Empty():
		u.printf("nothing to undo: at index %d, the objects are as they would be without it", plan.Index)
	case u.DryRun:
		u.printf("would repair %s\ndry run: nothing was changed", what)
	default:
		u.printf("repaired %s at index %d", what, u.report.Index)
	}
	if !u.AllChanges {
		return nil
	}
	changes, err := shell.ChangedPlaces(plan.Changes())
	u.report.Changes = append([]shell.ChangedPlace{}, changes...)
	u.report.Timers = append([]int64{}, plan.Timers...)
	return err
}
