package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/internal/server/past"
)

func newRehearse() *cobra.Command {
	var last, from, to string
	cmd := &cobra.Command{
		Use:   "rehearse FILE...",
		Short: "Test new scripts by replaying past calls",
		Long: `Replays past calls and also runs each one with the given scripts, on the state
that the call originally saw. That trial is rolled back before the original call
is replayed, so each difference comes from the scripts and never from an earlier
difference. Results, errors (ignoring line numbers) and the resulting state are
compared. For each method, the report shows how many calls differ and in what way,
the first such call as an example, and the number of steps that the calls take.

Scripts that create an object, or migrate one by increasing its version, can't
run on the original state. They run on a separate copy, which evolves from the
deploy onward, and only results and errors are compared.

Exits with 1 if a call that originally succeeded now fails, or if no call could
be compared.

` + aboutPast,
		Example: `  syncsh rehearse counter.lua --last 1h --data ./n1
  syncsh rehearse ledger.lua --from 12345 --to 20000 --data ./n1`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeScripts,
	}
	f := addPastFlags(cmd)
	cmd.Flags().StringVar(&last, "last", "", "replay this much recent history, such as 1h (default: all since the last gap)")
	cmd.Flags().StringVar(&from, "from", "", "replay calls after this point: a log index, a time, or an age such as 10m")
	cmd.Flags().StringVar(&to, "to", "now", "replay calls up to this point")
	cmd.RunE = func(cmd *cobra.Command, files []string) error {
		if last != "" && from != "" {
			return usage("--last and --from are mutually exclusive")
		}
		scripts, err := deploy.ReadScripts(files)
		if err != nil {
			return err
		}
		if findings := lint.Check(scripts, func(string) bool { return true }); len(findings) > 0 {
			return &shell.LuaError{Text: findingText(findings[0])}
		}
		return f.with(cmd.Context(), func(ctx context.Context, p *asked) error {
			var begin uint64
			if last+from != "" {
				begin, err = p.moment(last + from)
			} else {
				begin, err = p.First()
			}
			if err != nil {
				return err
			}
			end, err := p.moment(to)
			if err != nil {
				return err
			}
			if begin > end {
				return usage("the start index %d is greater than the end index %d", begin, end)
			}
			r, err := p.Rehearse(ctx, scripts, begin, end)
			if err != nil {
				return &deploy.Error{Err: err, Scripts: scripts}
			}
			p.bar.Clear()
			if f.json {
				err = printJSON(rehearsedOf(r))
			} else {
				err = buffered(func(w io.Writer) error { return writeRehearsal(w, r) })
			}
			if err == nil && r.Calls() == 0 {
				return errors.New("no call was compared, so the scripts are untested; choose a period that contains calls the scripts can run")
			}
			return failUnless(!failsNow(r), err)
		})
	}
	return cmd
}

func failsNow(r *past.Rehearsal) bool {
	return slices.ContainsFunc(r.Methods, func(m *past.Method) bool {
		return slices.ContainsFunc(m.Differences, func(d *past.Difference) bool { return d.Kind == past.FailsNow })
	})
}

func writeRehearsal(w io.Writer, r *past.Rehearsal) error {
	for _, line := range r.Report {
		fmt.Fprintln(w, line)
	}
	differ := false
	for _, m := range r.Methods {
		fmt.Fprintf(w, "%s  %s, %d -> %d steps each, at most %d\n", m.Name, tty.Count(int(m.Calls), "call"), m.Was/m.Calls, m.Now/m.Calls, m.Most)
		for _, d := range m.Differences {
			differ = true
			command, err := shell.DecodeLogCommand(d.Command)
			if err != nil {
				return err
			}
			text := string(d.Kind)
			if d.Error != "" {
				text += ": " + d.Error
			}
			fmt.Fprintf(w, "%7d x %s\n      %d  %s  %s  %s\n", d.Calls, text, d.Index, logTime(d.Clock), who(command), command.Text)
			if d.Kind != past.OtherState {
				fmt.Fprintf(w, "        was %s\n        is  %s\n", shell.ResultText(d.Was), shell.ResultText(d.Is))
			}
		}
	}
	fmt.Fprintf(w, "%s from index %d to %d", tty.Count(int(r.Calls()), "call"), r.From, r.To)
	if !differ && r.Calls() > 0 {
		fmt.Fprint(w, ": no differences")
	}
	if r.Untried > 0 {
		fmt.Fprintf(w, "; %d more were skipped because the scripts could not run on that state, or a migration was in progress", r.Untried)
	}
	if r.Migrates {
		fmt.Fprint(w, "; states are not compared because the scripts create or migrate an object")
	}
	_, err := fmt.Fprintln(w)
	return err
}

// These types are the output of `syncsh rehearse --json`.
type (
	rehearsedJSON struct {
		From     uint64       `json:"from"`
		To       uint64       `json:"to"`
		Migrates bool         `json:"migrates"`
		Untried  uint64       `json:"calls_untried"`
		Report   []string     `json:"report"`
		Methods  []methodJSON `json:"methods"`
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
			shell.LogCommand
			Was string `json:"was"`
			Is  string `json:"is"`
		} `json:"first"`
	}
)

func rehearsedOf(r *past.Rehearsal) any {
	out := rehearsedJSON{r.From, r.To, r.Migrates, r.Untried, append([]string{}, r.Report...), []methodJSON{}}
	for _, m := range r.Methods {
		j := methodJSON{m.Name, m.Calls, m.Was, m.Now, m.Most, []differenceJSON{}}
		for _, d := range m.Differences {
			dj := differenceJSON{Kind: string(d.Kind), Error: d.Error, Calls: d.Calls}
			dj.First.Index, dj.First.Clock = d.Index, d.Clock
			dj.First.LogCommand, _ = shell.DecodeLogCommand(d.Command)
			dj.First.Was, dj.First.Is = shell.ResultText(d.Was), shell.ResultText(d.Is)
			j.Differences = append(j.Differences, dj)
		}
		out.Methods = append(out.Methods, j)
	}
	return out
}
