package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
)

func newCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "create NAME PROTOTYPE",
		Short:   "Create an object with the methods of a deployed one",
		Example: "  syncsh create hits counter",
		Args:    cobra.ExactArgs(2),
	}
	clientCommand(cmd, actingFlag, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		if err := c.Create(ctx, args[0], args[1]); err != nil {
			return err
		}
		return f.print(map[string]any{"created": args[0], "prototype": args[1]}, "created %s", args[0])
	})
	return cmd
}
