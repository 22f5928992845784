package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/interrupt"
	"github.com/syncsh/syncsh/internal/cli/repl"
)

func newREPL() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "repl",
		Short: "Open a REPL on a running cluster",
		Long: `Opens a REPL on a running cluster. Piped input runs as a script: there is no
prompt, each value is printed on its own line, and the first error ends the run. With
--json, each result is one line of JSON.`,
		Example: `  syncsh repl -c 127.0.0.1:7400,127.0.0.1:7401
  echo 'counter:inc()' | syncsh repl`,
		Args: cobra.NoArgs,
	}
	f := addClientFlags(cmd, readFlags|actingFlag)
	var data string
	cmd.Flags().StringVar(&data, "data", "", "data directory of a node on this host, for .at and .blame")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var c *client.Client
		err := interrupt.Run(cmd.Context(), func(ctx context.Context) (err error) {
			c, err = f.dial(ctx)
			return asInterrupted(ctx, err)
		})
		if err != nil {
			return err
		}
		defer c.Close()
		return repl.Run(cmd.Context(), repl.Config{
			Node: c, User: f.conf.User, As: f.acting, Timeout: f.timeout, Mode: f.mode(), JSON: f.json, SQL: promptSQL, Extra: pastCommands(data, 0),
		})
	}
	return cmd
}
