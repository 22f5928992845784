package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
)

// errTimersNotKept is returned at machine version 1, which does not record failed timers.
// Reporting "0 failed" would be misleading.
var errTimersNotKept = &client.Error{Code: client.CodeBadArgument, Message: "this cluster does not keep failed timers; that " + deploy.NeedsUpgrade}

func newTimers() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "timers",
		Short: "List, retry or discard failed timers",
		Long: `Shows the number of pending timers and lists up to 1,000 timers whose call failed.

A timer is retried automatically once a deploy restores its missing method, or
the migration that blocked it has finished. Other failed timers wait until you
retry or discard them.`,
		Example: "  syncsh timers\n  syncsh timers retry 17\n  syncsh timers discard all",
		Args:    cobra.NoArgs,
	}
	clientCommand(cmd, func(ctx context.Context, c *client.Client, f *clientFlags, _ []string) error {
		if beforeUpgrade(ctx, c) {
			return errTimersNotKept
		}
		list, err := c.Timers(ctx)
		if err != nil {
			return err
		}
		return printTimers(list, f.json)
	})
	cmd.AddCommand(
		newTimersAction("retry", "retried", "Fire a failed timer again", (*client.Client).RetryTimers),
		newTimersAction("discard", "discarded", "Delete a failed timer", (*client.Client).DiscardTimers))
	return cmd
}

func newTimersAction(verb, done, short string, act func(*client.Client, context.Context, uint64) (uint64, error)) *cobra.Command {
	cmd := &cobra.Command{
		Use:               verb + " ID|all",
		Short:             short,
		Example:           fmt.Sprintf("  syncsh timers %[1]s 17\n  syncsh timers %[1]s all", verb),
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.FixedCompletions([]cobra.Completion{"all"}, cobra.ShellCompDirectiveNoFileComp),
	}
	f := addClientFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := strconv.ParseUint(args[0], 10, 53)
		if args[0] == "all" {
			id = client.AllTimers
		} else if err != nil || id == 0 {
			return usage("timers %s: invalid argument %q: expected a timer id or all", verb, args[0])
		}
		return f.with(cmd, func(ctx context.Context, c *client.Client) error {
			if beforeUpgrade(ctx, c) {
				return errTimersNotKept
			}
			n, err := act(c, ctx, id)
			if err != nil {
				return err
			}
			return f.print(map[string]any{done: n}, "%s %s", done, tty.Count(int(n), "timer"))
		})
	}
	return cmd
}

// timerView is a failed timer with its call in Lua notation.
type timerView struct {
	client.FailedTimer
	Call string `json:"call"`
}

func printTimers(list client.TimerList, asJSON bool) error {
	views := make([]timerView, len(list.Timers))
	for i, t := range list.Timers {
		views[i] = timerView{t, t.Object + ":" + t.Method + "(...)"}
		if call, err := shell.DecodeLogCommand(command.AppendCall(nil, 0, 0, t.Object, t.Method, t.Args)); err == nil && t.Args != nil {
			views[i].Call = call.Text
		}
	}
	if asJSON {
		return printJSON(map[string]any{"pending": list.Pending, "failed": list.Failed, "evicted": list.Evicted, "timers": views})
	}
	fmt.Fprintf(tty.Stdout, "%d pending, %d failed, %d evicted\n", list.Pending, list.Failed, list.Evicted)
	if len(views) == 0 {
		return nil
	}
	w := newTable(tty.Stdout)
	fmt.Fprintln(w, "ID\tFAILED\tCALL\tERROR")
	for _, t := range views {
		if t.Missing {
			t.Error += "; will be retried automatically"
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\n", t.ID, time.UnixMilli(t.FailedAt).UTC().Format(time.RFC3339), t.Call, oneCell(t.Error))
	}
	return w.Flush()
}

// oneCell collapses whitespace, so that text from a script stays within one table cell.
func oneCell(text string) string { return strings.Join(strings.Fields(text), " ") }
