package main

import (
	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/inspect"
)

func newLog() *cobra.Command {
	var r inspect.Range
	var json bool
	cat := &cobra.Command{
		Use:   "cat PATH",
		Short: "Print log entries as calls",
		Long: `Prints the log entries after a data directory's newest snapshot: the index, the
term, the leader's timestamp, and the call with its arguments. --from and --to
also reach earlier entries, as far as the directory and its history have them.

` + besideNode,
		Example: `  syncsh log cat ./n1
  syncsh log cat ./n1 --from 1000 --to 1010 --json`,
		Args: onePath,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("from") { // 0 is the start of the log, not the default
				r.From = max(r.From, 1)
			}
			return exitStatus(inspect.Log(args[0], r, json))
		},
	}
	cat.Flags().Uint64Var(&r.From, "from", 0, "first index to show")
	cat.Flags().Uint64Var(&r.To, "to", 0, "last index to show (default: the end)")
	cat.Flags().BoolVar(&json, "json", false, "print JSON")
	cmd := &cobra.Command{
		Use:     "log",
		Short:   "Read the log of a data directory",
		Example: "  syncsh log cat ./n1",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return usage("usage: syncsh log cat PATH")
		},
	}
	cmd.AddCommand(cat)
	return cmd
}
