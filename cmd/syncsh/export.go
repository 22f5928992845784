package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/importexport"
	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

func newExport() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export PATH",
		Short: "Export a state table as JSON Lines or CSV",
		Long: `Writes the entries of the table at PATH to standard output, all from one version
of the state, while the cluster keeps serving. It then prints that version's log
index to standard error. To stream the events that follow the export, run
'syncsh watch --topic T --from INDEX'.

If its node fails, the command resumes on another, provided that the entries already
written are unchanged; otherwise it exits with 1.

JSON Lines has one line {"$key":...,"$value":...} per entry, from which 'syncsh
import' reproduces the data exactly. CSV is for spreadsheets: it loses types, and
puts an apostrophe before text that would run as a formula.`,
		Example: `  syncsh export kv.data >data.jsonl
  syncsh export 'shop.orders["2026"]' --format csv >orders.csv`,
		Args: cobra.ExactArgs(1),
	}
	var format string
	f := addClientFlags(cmd, readFlags)
	policy := addIgnoreFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		var x importexport.Export
		write := x.JSONLines
		if format == importexport.CSV && !f.json {
			write = x.CSV
		} else if format != importexport.JSONLines {
			return usage("--format %s: expected jsonl or csv (csv can't be combined with --json)", format)
		}
		if x.Object, x.Path, err = luatext.StatePath(args[0]); err != nil {
			return err
		}
		clearBar := func() {}
		if bar := newBar(f.json); bar != nil && !tty.Is(os.Stdout) {
			clearBar = bar.Clear
			x.Progress = func(done, total int) {
				if done%1000 == 0 {
					bar.Show("export", float64(done)/float64(total), fmt.Sprintf("%d of %d entries", done, total))
				}
			}
		}
		return f.with(cmd, func(ctx context.Context, c *client.Client) error {
			x.Source = pageSource(ctx, c, f.mode())
			err := write(&tty.WholeCharacters{To: tty.Stdout})
			clearBar()
			if err == nil {
				for _, d := range append(policy.Unknown(), exportWarnings(ctx, c, &x)...) {
					if !policy.Ignores(d) {
						warn(cmd, d.Message())
					}
				}
			}
			switch {
			case errors.Is(err, importexport.ErrNoTable):
				return fmt.Errorf("%s %w; use 'syncsh eval' to print other values", args[0], err)
			case err == nil && f.json:
				fmt.Fprintf(tty.Stderr, "{\"index\":%d}\n", x.Index)
			case err == nil:
				fmt.Fprintf(tty.Stderr, "exported at index %d\n", x.Index)
			}
			return err
		})
	}
	cmd.Flags().StringVar(&format, "format", importexport.JSONLines, "output format: jsonl or csv")
	completeFlag(cmd, "format", importexport.CSV, importexport.JSONLines)
	return cmd
}

// exportWarnings returns the ways in which a finished export differs from the cluster's state.
func exportWarnings(ctx context.Context, c *client.Client, x *importexport.Export) (list []diag.Diagnostic) {
	if x.Apostrophes > 0 {
		list = append(list, diag.New(diag.RowAltered, "added a leading apostrophe to %s that a spreadsheet would run as a formula; 'syncsh import --apostrophes strip' removes it",
			tty.Count(x.Apostrophes, "cell")))
	}
	if status, err := c.NodeStatus(ctx); err == nil {
		for _, text := range doubtsAboutCopy(status, "export") {
			list = append(list, diag.New(diag.UnreliableNode, "%s", text))
		}
	}
	return list
}

func pageSource(ctx context.Context, c *client.Client, mode client.Mode) scan.Source {
	return scan.Source{
		Query: func(query []byte, continues bool) (command.Result, error) {
			if continues {
				return c.Exec(ctx, client.OpQuery, client.Stale, query)
			}
			return c.Exec(ctx, client.OpQuery, mode, query)
		},
		Post: func(query []byte) { c.Do(client.OpQuery, client.Stale, 0, query, func(command.Result, error) {}) },
	}
}
