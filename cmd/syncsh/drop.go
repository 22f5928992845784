package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/lua/lint"
)

func newDrop() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drop NAME",
		Short: "Delete an object and its state",
		Long: `Deletes an object with its state and timers, and the script that defines it.
This can't be undone. Prints a warning for each remaining script that uses the
object, since that code fails until the object exists again.`,
		Example: "  syncsh drop hits",
		Args:    cobra.ExactArgs(1),
	}
	f := clientCommand(cmd, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		if err := c.Drop(ctx, args[0]); err != nil {
			return err
		}
		// The object is gone, so a failure to find its users must not fail the command.
		d, err := c.Describe(ctx)
		if err != nil {
			warn(cmd, fmt.Sprintf("could not check whether other scripts use %s: %v", args[0], err))
		}
		for _, use := range lint.Users(d.Scripts, args[0]) {
			warn(cmd, "this drop leaves a broken call: "+findingText(use))
		}
		return f.print(map[string]string{"dropped": args[0]}, "dropped %s", args[0])
	})
	cmd.ValidArgsFunction = f.completeCall(false)
	return cmd
}
