package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/repl"
)

// devNodesMax bounds the nodes of one process.
const devNodesMax = 9

func newDev() *cobra.Command {
	var nodes int
	var json bool
	cmd := &cobra.Command{
		Use:   "dev [FILE...]",
		Short: "Run a local development cluster with a REPL",
		Long: `Runs a cluster of real nodes in this process, on free loopback ports, and opens
a REPL with commands to control them: .kill n2, .restart n2, .partition n1,
.heal, .status. Their data is deleted on exit.`,
		Example: `  syncsh dev
  syncsh dev --nodes 5 counter.lua`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: completeScripts,
		RunE: func(cmd *cobra.Command, files []string) error {
			if nodes < 1 || nodes > devNodesMax {
				return usage("--nodes %d: 1 to %d are possible", nodes, devNodesMax)
			}
			given, err := deploy.ReadScripts(files)
			if err != nil {
				return err
			}
			var d *repl.Dev
			var report []string
			err = repl.Interruptible(cmd.Context(), func(ctx context.Context) (err error) {
				if d, err = repl.StartDev(ctx, nodes, version); err != nil {
					return startError(err)
				}
				report, err = deployFirst(ctx, d.Client, given)
				return err
			})
			if d != nil {
				defer d.Close()
			}
			if err != nil {
				return err
			}
			return repl.Run(cmd.Context(), repl.Config{
				Node: d.Client, Prints: &d.Prints, Extra: d.Commands(), JSON: json, Files: files,
				Banner: banner(fmt.Sprintf("%d nodes in this process", nodes), given, report),
			})
		},
	}
	cmd.Flags().IntVar(&nodes, "nodes", 3, "number of nodes")
	cmd.Flags().BoolVar(&json, "json", false, "print results as JSON")
	return cmd
}
