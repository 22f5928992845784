package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

func newDeploy() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "deploy FILE...",
		Short: "Deploy scripts to the cluster",
		Long: `Checks the scripts, tries them against the current state on the leader, and then
deploys all of them in one log entry. A failed deploy changes nothing. A deploy
warns before it removes a method that pending timers call: see 'syncsh timers'.
Modules that a script requires are read from its directory and deployed with it.
Other scripts are affected only if they require the same modules.

A name such as queue refers to queue.lua in the built-in library, unless a file
of that name exists. 'syncsh scripts --library' lists the library.`,
		Example: `  syncsh deploy scripts/counter.lua
  syncsh deploy -c 127.0.0.1:7401 *.lua
  syncsh deploy queue lock`,
		Args: cobra.MinimumNArgs(1),
	}
	f := addClientFlags(cmd)
	var dryRun bool
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "report what the deploy would do, and exit with 1 if it has warnings")
	cmd.ValidArgsFunction = completeScripts
	cmd.RunE = func(cmd *cobra.Command, files []string) error {
		given, err := deploy.ReadScripts(files)
		if err != nil {
			return err
		}
		return f.with(cmd, func(ctx context.Context, c *client.Client) error {
			given, err := deploy.AsDeployed(ctx, c, files, given)
			if err != nil {
				return err
			}
			if dryRun {
				return printDryRun(ctx, c, given, f.json)
			}
			warnings := deploy.Warnings(ctx, c, given)
			for _, line := range warnings {
				fmt.Fprintln(tty.Stderr, line)
			}
			report, err := deploy.Run(ctx, c, given)
			if err != nil {
				return err
			}
			for _, line := range report {
				if !f.json && !slices.Contains(warnings, line) {
					fmt.Fprintln(tty.Stdout, line)
				}
			}
			if err := awaitMigrations(ctx, c, report); err != nil {
				return err
			}
			if f.json {
				return printJSON(map[string]any{"deployed": deploy.ScriptNames(given), "report": report})
			}
			fmt.Fprintln(tty.Stdout, "deployed "+strings.Join(deploy.ScriptNames(given), ", "))
			return nil
		})
	}
	return cmd
}

// printDryRun prints what a deploy would report. Warnings make it fail, so that a pipeline
// can stop before the deploy.
func printDryRun(ctx context.Context, c *client.Client, given []command.Script, asJSON bool) error {
	report, err := deploy.DryRun(ctx, c, given)
	if err != nil {
		return err
	}
	safe, names := !slices.ContainsFunc(report, deploy.IsWarning), deploy.ScriptNames(given)
	if asJSON {
		return failUnless(safe, printJSON(map[string]any{"deployed": []string{}, "report": report, "scripts": names}))
	}
	report = append(report, "would deploy "+strings.Join(names, ", "), "dry run: nothing was deployed")
	_, err = fmt.Fprintln(tty.Stdout, strings.Join(report, "\n"))
	return failUnless(safe, err)
}

// deployFirst deploys the files that a REPL with nodes of its own was started with. Without
// any, a cluster that has no scripts gets the default ones.
func deployFirst(ctx context.Context, c *client.Client, given []command.Script) (report []string, err error) {
	if len(given) == 0 {
		d, err := c.Describe(ctx)
		if err != nil || len(d.Scripts) > 0 {
			return nil, err
		}
		return deploy.Run(ctx, c, scripts.Default())
	}
	err = deploy.AtStart(ctx, c, "local", given, func(line string) {
		if deploy.IsWarning(line) {
			fmt.Fprintln(tty.Stderr, line)
		} else {
			report = append(report, line)
		}
	})
	return report, err
}
