package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/lua/lint"
)

func newCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "create NAME PROTOTYPE",
		Short:   "Create an object with the methods of a deployed one",
		Example: "  syncsh create hits counter",
		Args:    cobra.ExactArgs(2),
	}
	clientCommand(cmd, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		if err := c.Create(ctx, args[0], args[1]); err != nil {
			return err
		}
		var warnings []string
		if text := lint.HiddenName(args[0]); text != "" {
			warnings = append(warnings, text)
		}
		return f.print(withWarnings(cmd, map[string]any{"created": args[0], "prototype": args[1]}, warnings), "created %s", args[0])
	})
	return cmd
}
