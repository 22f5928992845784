package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

func newMembers() *cobra.Command {
	var watch bool
	cmd := &cobra.Command{
		Use:   "members",
		Short: "List the cluster's members",
		Long: `Lists the members known to the connected node. No leader is required: without
one, the command shows that node's last known membership and exits with 0.
ALIVE comes from gossip, which takes a few seconds to notice a failure.`,
		Example: "  syncsh members",
		Args:    cobra.NoArgs,
	}
	clientCommand(cmd, connectionOnly, func(ctx context.Context, c *client.Client, f *clientFlags, _ []string) error {
		return repl.Repeat(ctx, watch, !f.json, func(w io.Writer) error {
			node, err := c.NodeStatus(ctx)
			if err != nil {
				return err
			}
			m := node.Members
			warnings := cmd.ErrOrStderr()
			if watch && !f.json {
				warnings = w // redrawn with the list
			}
			if text := catalog.MembersWarning(node); text != "" {
				fmt.Fprintln(warnings, command.Warning+text)
			}
			if f.json {
				return jsonvalue.WriteLine(w, m)
			}
			render.WriteMembers(w, m)
			return nil
		})
	})
	cmd.Flags().BoolVar(&watch, "watch", false, "refresh every second until Ctrl-C")
	return cmd
}
