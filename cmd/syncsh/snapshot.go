package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
)

func newSnapshot() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Take a snapshot on the connected node now",
		Long: `Takes a snapshot on the connected node. The node first catches up with the leader,
so that the snapshot includes every call acknowledged before. It stops waiting after
half of --timeout, or at once with --stale, and then saves what it has applied.
Without --timeout or SYNCSH_TIMEOUT, the writing may take up to ten minutes.`,
		Example: "  syncsh snapshot -c 127.0.0.1:7401",
		Args:    cobra.NoArgs,
	}
	clientCommand(cmd, readFlags|actingFlag, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		index, err := c.Snapshot(ctx)
		if err != nil {
			return err
		}
		var warnings []string
		// The snapshot exists, so a failure of this lookup must not fail the command.
		status, err := c.NodeStatus(ctx)
		if err == nil && status.Durability == "memory" {
			warnings = append(warnings, status.Name+" keeps its snapshots in memory; to save the state, use 'syncsh backup'")
		}
		if err == nil && f.conf.Mode != client.Stale && (status.Leader == "" || status.CatchingUp) {
			warnings = append(warnings, status.Name+" has no leader or is catching up, so the snapshot may lack acknowledged calls")
		}
		out := map[string]any{"index": index}
		if err == nil {
			out["node"] = status.Name
			warnings = append(warnings, doubtsAboutCopy(status, "snapshot")...)
		}
		return f.print(withWarnings(cmd, out, warnings), "snapshot at index %d", index)
	})
	return cmd
}

// doubtsAboutCopy returns the reasons why a snapshot, backup or export from a node may not
// hold the cluster's state.
func doubtsAboutCopy(node *client.NodeStatus, what string) (warnings []string) {
	if node.Undecided {
		warnings = append(warnings, "the voters' states differ and none has a majority, so this "+what+" from "+node.Name+
			" may hold a wrong state; see 'syncsh status'")
	}
	if node.Role == "removed" {
		warnings = append(warnings, node.Name+" was removed from the cluster, so this "+what+" lacks all calls since then")
	}
	return warnings
}
