package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/doctor"
	"github.com/syncsh/syncsh/internal/cli/tty"
)

func newSettings() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "settings [NAME [VALUE]]",
		Short: "Show or change cluster-wide settings",
		Long: `Shows the replicated settings, such as the limits on calls and scripts, or changes
one. A change goes through the log, so it takes effect at the same call on every
node.`,
		Example: "  syncsh settings\n  syncsh settings instructions 2000000",
		Args:    cobra.MaximumNArgs(2),
	}
	f := addClientFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		value := 0.0
		if len(args) == 2 {
			var err error
			if value, err = strconv.ParseFloat(args[1], 64); err != nil {
				return usage("settings: %q is not a number", args[1])
			}
		}
		return f.with(cmd, func(ctx context.Context, c *client.Client) error {
			var err error
			if len(args) == 2 {
				err = c.SetSetting(ctx, args[0], value)
			}
			if len(args) == 2 && err == nil && args[0] == "events" && value == 0 {
				warn(cmd, "any events that are already retained are dropped only as new ones are emitted")
			}
			if len(args) == 2 && err == nil {
				warnOfOvercommit(ctx, cmd, c, args[0])
				warnOfIdleSetting(ctx, cmd, c, args[0], value)
				warnOfQueryBudget(ctx, cmd, c, args[0], value)
				warnOfExceededQuota(ctx, cmd, c, args[0], value)
			}
			if err == nil {
				err = printSettings(ctx, c, f.json, args)
			}
			if err != nil && strings.Contains(err.Error(), "no setting") && beforeUpgrade(ctx, c) {
				return fmt.Errorf("%w; a new setting %s", err, deploy.NeedsUpgrade)
			}
			return err
		})
	}
	return cmd
}

// warnOfIdleSetting warns if a setting of the autopilot was changed, but won't be acted on. The
// change has been made, so a failed lookup is only a warning too.
func warnOfIdleSetting(ctx context.Context, cmd *cobra.Command, c *client.Client, name string, value float64) {
	if name != "voters" && name != "dead_after" {
		return
	}
	settings, err := c.Settings(ctx)
	var members []client.Member
	if err == nil {
		members, err = c.Members(ctx)
	}
	if err != nil {
		warn(cmd, "could not check whether the autopilot will act on "+name+": "+err.Error())
		return
	}
	voters := len(slices.DeleteFunc(members, func(m client.Member) bool { return m.Role != "voter" }))
	switch {
	case slices.ContainsFunc(settings, func(s client.SettingInfo) bool { return s.Name == "autopilot" && s.Value == 0 }):
		warn(cmd, name+" has no effect while the setting autopilot is 0")
	case name == "voters" && value > 0 && value < float64(voters):
		warn(cmd, fmt.Sprintf("the cluster keeps its %d voters, because the autopilot demotes no healthy node; use 'syncsh member remove'", voters))
	}
}

// warnOfQueryBudget warns if a new budget for queries is below that of calls, which then applies instead.
func warnOfQueryBudget(ctx context.Context, cmd *cobra.Command, c *client.Client, name string, value float64) {
	if name != "query_instructions" {
		return
	}
	switch settings, err := c.Settings(ctx); {
	case err != nil:
		warn(cmd, "could not compare "+name+" with the setting instructions: "+err.Error())
	case slices.ContainsFunc(settings, func(s client.SettingInfo) bool { return s.Name == "instructions" && s.Value > value }):
		warn(cmd, name+" has no effect while the setting instructions is higher")
	}
}

// warnOfExceededQuota warns if a new quota leaves no room, as one that was meant in MB or GB does.
func warnOfExceededQuota(ctx context.Context, cmd *cobra.Command, c *client.Client, name string, value float64) {
	if name != "state_bytes" || value == 0 {
		return
	}
	if s, err := c.NodeStatus(ctx); err == nil && s.State != nil && float64(s.State.Bytes) > value { // otherwise the alarm reports it
		warn(cmd, fmt.Sprintf("the state already takes %s, more than the quota of %s, so calls that grow it now fail",
			tty.Size(uint64(s.State.Bytes)), tty.Size(uint64(value))))
	}
}

// After a change, warnOfOvercommit polls the nodes up to settingPolls times until they have applied it.
const (
	settingPolls     = 10
	settingPollPause = 50 * time.Millisecond
)

// warnOfOvercommit warns if a setting that was just changed leaves a node with too little memory.
// It also names the nodes that it can't check, because they are down or have not applied the change.
func warnOfOvercommit(ctx context.Context, cmd *cobra.Command, c *client.Client, name string) {
	if !slices.Contains([]string{"state_bytes", "call_bytes", "message_bytes"}, name) {
		return
	}
	var commit uint64
	var nodes []client.StatusNode
	for range settingPolls {
		s, err := c.Status(ctx)
		if err != nil {
			warn(cmd, "could not check whether the nodes have enough memory for "+name+": "+err.Error())
			return
		}
		if nodes = s.Nodes; commit == 0 {
			for _, n := range nodes {
				commit = max(commit, n.Commit)
			}
		}
		if !slices.ContainsFunc(nodes, func(n client.StatusNode) bool { return n.Alive && n.Applied < commit }) {
			break
		}
		time.Sleep(settingPollPause)
	}
	var current []client.StatusNode
	var unchecked []string
	for _, n := range nodes {
		switch {
		case !n.Alive:
			unchecked = append(unchecked, n.Name+" (no response)")
		case n.Applied < commit:
			unchecked = append(unchecked, n.Name+" (lagging)")
		default:
			current = append(current, n)
		}
	}
	for _, check := range doctor.Overcommitted(current) {
		warn(cmd, check.Text())
	}
	if len(unchecked) > 0 {
		warn(cmd, fmt.Sprintf("could not check the memory of %s against the new %s; run 'syncsh doctor' later", strings.Join(unchecked, ", "), name))
	}
}

// printSettings prints the setting named by args[0], or all settings if args is empty.
func printSettings(ctx context.Context, c *client.Client, asJSON bool, args []string) error {
	infos, err := c.Settings(ctx)
	if err != nil {
		return err
	}
	if len(args) > 0 {
		infos = slices.DeleteFunc(infos, func(s client.SettingInfo) bool { return s.Name != args[0] })
		if len(infos) == 0 {
			return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("no setting %q; see 'syncsh settings'", args[0])}
		}
	}
	if asJSON {
		return printJSON(infos)
	}
	w := newTable(tty.Stdout)
	fmt.Fprintln(w, "SETTING\tVALUE\tDEFAULT\tMIN\tMAX")
	for _, s := range infos {
		fmt.Fprintf(w, "%s\t%.0f\t%.0f\t%.0f\t%.0f\n", s.Name, s.Value, s.Default, s.Least, s.Most)
	}
	return w.Flush()
}
