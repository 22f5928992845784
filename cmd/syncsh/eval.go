package main

import (
	"context"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/internal/shell"
)

func newEval() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "eval LUA",
		Short: "Evaluate Lua as the REPL does; - reads standard input",
		Example: `  syncsh eval 'counter:inc(5)'
  syncsh eval 'for k, v in pairs(kv.data) do print(k, v) end'
  cat report.lua | syncsh eval -`,
		Args: cobra.ExactArgs(1),
	}
	f := clientCommand(cmd, readFlags|actingFlag, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		if err := shell.RejectDryRun(args[0]); err != nil { // before any of its lines runs
			return err
		}
		var in io.Reader = strings.NewReader(args[0])
		name := "eval"
		if args[0] == "-" {
			in, name = os.Stdin, "stdin"
		}
		s := f.session(c)
		defer s.Close()
		console := repl.NewConsole(s, c, name, nil)
		console.SQL = promptSQL
		return repl.RunInput(ctx, console, in)
	})
	f.policy = addIgnoreFlag(cmd)
	return cmd
}
