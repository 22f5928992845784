package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/zones"
)

func newZones() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "zones",
		Short: "Show the release of the cluster's time zone rules",
		Long: `Lists the deployed scripts that contain time zone rules, such as the module
syncsh.cron and the built-in scheduler, with the release of the IANA database that
the rules are from.`,
		Example: "  syncsh zones\n  syncsh zones update",
		Args:    cobra.NoArgs,
	}
	clientCommand(cmd, readFlags, func(ctx context.Context, c *client.Client, f *clientFlags, _ []string) error {
		d, err := c.Describe(ctx)
		if err != nil {
			return err
		}
		releases := map[string]string{}
		w := tty.NewTable(tty.Stdout)
		fmt.Fprintln(w, "SCRIPT\tRELEASE")
		for _, s := range d.Scripts {
			if rules, ok := zones.Find(s.Source); ok {
				releases[s.Name] = rules.Release
				fmt.Fprintf(w, "%s\t%s\n", s.Name, rules.Release)
			}
		}
		if f.json {
			return render.PrintJSON(map[string]any{"scripts": releases, "built_in": zones.BuiltIn().Release})
		}
		fmt.Fprintf(w, "(built in)\t%s\n", zones.BuiltIn().Release)
		return w.Flush()
	})
	cmd.AddCommand(newZonesUpdate())
	return cmd
}

func newZonesUpdate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update [DIR]",
		Short: "Update the cluster's time zone rules from this host's tzdata",
		Long: `Deploys the scripts that contain time zone rules again, with the rules of the
tzdata in DIR (default ` + zones.HostDir + `). Their code stays as it is. If the
cluster or this build has newer rules, all scripts get those instead, so the
command never goes back to an earlier release.

Timers that are already set keep their time. 'syncsh deploy --previous' undoes
an update.`,
		Example: "  syncsh zones update",
		Args:    cobra.MaximumNArgs(1),
	}
	clientCommand(cmd, actingFlag, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		d, err := c.Describe(ctx)
		if err != nil {
			return err
		}
		rules, err := newerOnHost(zones.Newest(d.Scripts), zones.HostDir, args)
		if err != nil {
			return err
		}
		changed := zones.Update(d.Scripts, rules)
		result := map[string]any{"release": rules.Release, "deployed": deploy.ScriptNames(changed)}
		if len(changed) == 0 {
			return f.print(result, "no deployed script has rules that differ from %s", rules.Release)
		}
		if _, err := deploy.Run(ctx, deploy.Over{Client: c, Read: &d}, changed); err != nil {
			return err
		}
		return f.print(result, "updated %s to %s", strings.Join(deploy.ScriptNames(changed), ", "), rules.Release)
	})
	return cmd
}

// newerOnHost returns the rules in the directory that args name, or else in defaultDir, unless the
// known ones are newer. Of two equal releases the host's wins, because distributions patch their copies.
func newerOnHost(known zones.Rules, defaultDir string, args []string) (zones.Rules, error) {
	dir := defaultDir
	if len(args) > 0 {
		dir = args[0]
	}
	host, err := zones.Read(os.DirFS(dir))
	if errors.Is(err, zones.ErrNoRelease) && len(args) == 0 { // as on Alpine, on Windows, and in the container image
		fmt.Fprintf(tty.Stderr, "syncsh: %s: %v; using %s\n", dir, err, known.Release)
		return known, nil
	}
	if err != nil {
		return known, usage("%s: %v", dir, err)
	}
	if host.Before(known) {
		fmt.Fprintf(tty.Stderr, "syncsh: %s has %s; using %s, which is newer\n", dir, host.Release, known.Release)
		return known, nil
	}
	return host, nil
}
