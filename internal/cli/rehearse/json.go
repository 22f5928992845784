package rehearse

import (
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/history/rehearsal"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// These types are the output of `syncsh rehearse --json`.
type (
	rehearsedJSON struct {
		From        uint64            `json:"from"`
		To          uint64            `json:"to"`
		Migrates    bool              `json:"migrates"`
		Untried     uint64            `json:"calls_untried"`
		Creates     uint64            `json:"creates_changed,omitempty"`
		Sampled     uint64            `json:"calls_sampled"`
		Unsampled   uint64            `json:"calls_unsampled"`
		Pending     pendingJSON       `json:"pending_timers"`
		Outdated    outdatedJSON      `json:"outdated"`
		Warnings    []string          `json:"warnings"`
		Diagnostics []diag.Diagnostic `json:"diagnostics"`
		Report      []string          `json:"report"`
		Methods     []methodJSON      `json:"methods"`
		Uncalled    []string          `json:"methods_uncalled"`
		Skipped     []string          `json:"methods_skipped"`
		Failing     []string          `json:"methods_failing"`
		Unlogged    []string          `json:"methods_unlogged"`
		Unreached   []string          `json:"scripts_uncalled"`
		Migration   *migrationJSON    `json:"migration,omitempty"`
	}
	migrationJSON struct {
		Changes     []string      `json:"changes"`
		Compared    bool          `json:"compared"`
		Differences []string      `json:"differences"` // from the replayed to the migrated state
		Losses      []lossJSON    `json:"losses"`
		Disappears  []removalJSON `json:"disappears,omitempty"`     // where the replay is no witness
		Forgotten   []string      `json:"fields_missing"`           // set by init, but nil after the migration
		Untimed     []string      `json:"timers_untimed,omitempty"` // objects whose timers' due times are not compared
		Renumbered  []string      `json:"taken_for_timer_ids,omitempty"`
		Shared      []string      `json:"migrated_in_replay_too,omitempty"` // objects whose earlier data the comparison can't check
		Converted   []string      `json:"converted_unchecked,omitempty"`    // objects in which old values are replaced or dropped
		Emitted     uint64        `json:"events_unchecked,omitempty"`       // by init and migrate
	}
	pendingJSON struct {
		Fired       int                `json:"fired"`
		Replayed    int                `json:"fired_in_replay,omitempty"`
		Blocked     int                `json:"blocked"`
		Failing     int                `json:"failing_already"`
		Failures    []timerFailureJSON `json:"failures"`
		Differences []string           `json:"differences"` // from the deployed to the new scripts
	}
	outdatedJSON struct {
		Calls   uint64   `json:"calls"`
		Until   uint64   `json:"until"` // the index of the last one
		Changes []string `json:"changes"`
	}
	timerFailureJSON struct {
		Method string `json:"method"`
		Error  string `json:"error"`
		Timers int    `json:"timers"`
		Is     string `json:"is"`
	}
	lossJSON struct {
		Object    string `json:"object"`
		Before    int    `json:"values_before"`
		After     int    `json:"values_after"`
		Replayed  int    `json:"values_replayed"`
		Dropped   int    `json:"values_dropped,omitempty"` // set only if Before and After don't show the loss
		Path      string `json:"path"`
		Witnessed bool   `json:"witnessed"`
	}
	removalJSON struct {
		Path  string `json:"path"`
		Count int    `json:"count"`
		Unit  string `json:"unit"`
	}
	methodJSON struct {
		Method      string           `json:"method"`
		Calls       uint64           `json:"calls"`
		StepsWas    uint64           `json:"steps_was"` // total over all calls
		StepsIs     uint64           `json:"steps_is"`
		StepsMost   uint64           `json:"steps_most"` // maximum per call with the new scripts
		Differences []differenceJSON `json:"differences"`
	}
	differenceJSON struct {
		Kind  string `json:"kind"`
		Error string `json:"error,omitempty"`
		Calls uint64 `json:"calls"`
		First struct {
			Index uint64 `json:"index"`
			Clock int64  `json:"clock_ms"`
			luatext.LogCommand
			Was string `json:"was"`
			Is  string `json:"is"`

			Paths        []luatext.ChangedPlace `json:"paths,omitempty"`
			PathsLeftOut uint64                 `json:"paths_left_out,omitempty"`
			PathsError   string                 `json:"paths_error,omitempty"`
		} `json:"first"`
	}
)

// JSON returns the report as a value for encoding/json.
func (v Verdict) JSON() any {
	r := v.rehearsal
	out := rehearsedJSON{
		From: r.From, To: r.To, Migrates: r.Migrates, Untried: r.Untried, Creates: r.Creates, Sampled: r.Sampled, Unsampled: r.Unsampled,
		Pending:     pendingJSON{r.Pending.Fired, r.Pending.Replayed, r.Pending.Blocked, r.Pending.Failing, []timerFailureJSON{}, append([]string{}, r.Pending.Differences...)},
		Outdated:    outdatedJSON{r.Outdated.Calls, r.Outdated.Until, append([]string{}, r.Outdated.Changes...)},
		Warnings:    []string{},
		Diagnostics: append([]diag.Diagnostic{}, v.all...),
		Report:      append([]string{}, r.Report...),
		Methods:     []methodJSON{},
		Uncalled:    append([]string{}, r.Uncalled...),
		Skipped:     append(append([]string{}, r.Predating...), r.Skipped...),
		Failing:     append([]string{}, r.Failing...),
		Unlogged:    append([]string{}, r.Unlogged...),
		Unreached:   append([]string{}, r.Unreached...),
	}
	for _, d := range v.all {
		if d.Level != diag.Risk { // migration.losses has those
			out.Warnings = append(out.Warnings, d.Message())
		}
	}
	for _, f := range r.Pending.Failures {
		out.Pending.Failures = append(out.Pending.Failures, timerFailureJSON{f.Method, f.Error, f.Timers, luatext.ResultText(f.Result)})
	}
	if g := r.Migration; g != nil {
		out.Migration = migrationOf(g)
	}
	for _, m := range r.Methods {
		j := methodJSON{m.Name, m.Calls, m.Was, m.Now, m.Most, []differenceJSON{}}
		for _, d := range m.Differences {
			dj := differenceJSON{Kind: string(d.Kind), Error: d.Error, Calls: d.Calls}
			dj.First.Index, dj.First.Clock = d.Index, d.Clock
			dj.First.LogCommand, _ = firstCall(d)
			dj.First.Was, dj.First.Is = luatext.ResultTexts(d.Was, d.Is)
			dj.First.Paths, _ = luatext.ChangedPlaces(d.Paths) // the state machine encoded them
			dj.First.PathsLeftOut = d.PathsLeftOut
			if d.PathsErr != nil {
				dj.First.PathsError = d.PathsErr.Error()
			}
			j.Differences = append(j.Differences, dj)
		}
		out.Methods = append(out.Methods, j)
	}
	return out
}

func migrationOf(g *rehearsal.Migration) *migrationJSON {
	out := &migrationJSON{
		Changes:     append([]string{}, g.Changes...),
		Compared:    g.Compared,
		Differences: append([]string{}, g.Differences...),
		Losses:      []lossJSON{},
		Forgotten:   append([]string{}, g.Forgotten...),
		Untimed:     g.Untimed,
		Renumbered:  g.Renumbered,
		Shared:      g.Shared,
		Converted:   g.Converted,
		Emitted:     g.Emitted,
	}
	for _, l := range g.Losses {
		loss := lossJSON{Object: l.Object, Before: l.Before, After: l.After, Replayed: l.Replayed, Path: l.Path, Witnessed: l.Witnessed}
		if l.After >= l.Before {
			loss.Dropped = l.Count
		}
		out.Losses = append(out.Losses, loss)
	}
	for _, r := range g.Disappears {
		out.Disappears = append(out.Disappears, removalJSON(r))
	}
	return out
}
