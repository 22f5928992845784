package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
)

func newSnapshot() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "snapshot",
		Short:   "Take a snapshot on the connected node now",
		Example: "  syncsh snapshot -c 127.0.0.1:7401",
		Args:    cobra.NoArgs,
	}
	clientCommand(cmd, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		index, err := c.Snapshot(ctx)
		if err != nil {
			return err
		}
		var warnings []string
		// The snapshot exists, so a failure of this lookup must not fail the command.
		if status, err := c.NodeStatus(ctx); err == nil && status.Durability == "memory" {
			warnings = append(warnings, status.Name+" keeps its snapshots in memory; to save the state, use 'syncsh backup'")
		}
		return f.print(withWarnings(cmd, map[string]any{"index": index}, warnings), "snapshot at index %d", index)
	})
	return cmd
}
