package main

import (
	"context"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/textfile"
)

// chunkBytesMax is the highest value of the setting script_bytes, which limits a chunk.
const chunkBytesMax = 1 << 20

func newExec() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "exec LUA [ARG...]",
		Short: "Run Lua in the cluster as one atomic call; - reads standard input",
		Long: `Runs a chunk of Lua as one replicated call: atomically, exactly once, and under
the rules of a method. It can read and write any object, call any method, and
return values.

The chunk receives further arguments as ..., parsed as by 'syncsh call'. Its
budget is the setting deploy_instructions. It requires the deploy permission.

A chunk has no self, and can't use the REPL's variables or require a deployed
module. It can set timers and emit events only through methods. Its print writes
to the node's log.

'syncsh eval' is different: it runs Lua in the client, one request per call.`,
		Example: `  syncsh exec --dry-run 'bank.cents.ann = bank.cents.ann - 500'
  syncsh exec 'local who, n = ... bank.cents[who] = bank.cents[who] - n' ann 500
  syncsh exec --read-only 'return table.size(bank.cents)'
  syncsh exec - <repair.lua`,
		Args: cobra.MinimumNArgs(1),
	}
	var dryRun, readOnly, text, asJSON bool
	f := addClientFlags(cmd, readFlags|actingFlag)
	f.policy = addIgnoreFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if dryRun && readOnly {
			return usage("--dry-run and --read-only are mutually exclusive")
		}
		for _, arg := range args[1:] {
			// Word processors and chat programs turn -- into a long dash.
			if name := strings.TrimLeft(arg, "-–—"); name != arg && (name == "dry-run" || name == "read-only") {
				return usage("%q would be passed to the code as an argument; put --%s before the code", arg, name)
			}
		}
		var chunk shell.Chunk
		if chunk.Source, err = chunkSource(args[0]); err != nil {
			return err
		}
		if chunk.Args, err = f.callArgs(args[1:], text, asJSON); err != nil {
			return err
		}
		return f.with(cmd, func(ctx context.Context, c *client.Client) error {
			s := f.session(c)
			defer s.Close()
			switch {
			case dryRun:
				_, err := s.ExecDryRun(ctx, chunk)
				return err
			case readOnly:
				return s.ExecReadOnly(ctx, chunk)
			}
			return s.Exec(ctx, chunk)
		})
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print the result and the changes, but change nothing")
	cmd.Flags().BoolVar(&readOnly, "read-only", false, "run the chunk as a query on the node")
	cmd.Flags().BoolVar(&text, "text", false, "pass all arguments as literal strings")
	cmd.Flags().BoolVar(&asJSON, "json-args", false, "parse each argument as JSON")
	return cmd
}

// chunkSource returns the Lua code that the first argument of exec stands for.
func chunkSource(arg string) (string, error) {
	source := arg
	if arg == "-" {
		input, err := io.ReadAll(io.LimitReader(os.Stdin, chunkBytesMax+1))
		if err == nil {
			input, err = textfile.Clean(input)
		}
		if err != nil {
			return "", usage("standard input: %v", err)
		}
		source = string(input)
	} else if info, err := os.Stat(arg); err == nil && info.Mode().IsRegular() {
		return "", usage("exec takes Lua code, not a file name; use: syncsh exec - <%s", arg)
	}
	switch {
	case len(source) > chunkBytesMax:
		return "", usage("the chunk is longer than %d bytes", chunkBytesMax)
	case strings.TrimSpace(source) == "":
		return "", usage("the chunk is empty")
	}
	return source, nil
}
