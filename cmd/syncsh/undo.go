package main

import (
	"context"
	"errors"
	"io"
	"os"
	"strconv"

	"github.com/spf13/cobra"
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/cli/undo"
	"github.com/syncsh/syncsh/internal/server/memory"
	replay "github.com/syncsh/syncsh/internal/server/undo"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

func newUndo() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "undo INDEX...",
		Short: "Take back calls, an import or a deploy, and keep the later calls",
		Long: `Replays the history without a mistake, and makes the objects equal to the result
in one transaction, while the cluster keeps serving. Other calls wait briefly for
that transaction. INDEX is the log index of a call, a chunk or a deploy, as
'syncsh blame' and 'syncsh scripts --json' show it. For a deploy, first deploy the
correction or roll back, and pass that index as --fix: the later calls then run
with it. --fix replaces only the scripts that both deploys changed.

A replayed call has its real index, time, random numbers, caller and timer ids.
Timers fire when they really did, and those that the mistake set are cancelled. A
call that is identical to the mistake, came from the same user and changed nothing
is taken for a duplicate, and left out too, unless the mistake is an import. If
another undo has run since the mistake, add its arguments to this one.

If a later call would have failed, or depends on the mistake in another way, the
command names it, changes nothing and exits with 1. If later calls would only have
returned, emitted or stored something else, it lists them and asks; a script needs
--yes. A call that failed or changed nothing is not repeated. Built-in queues, locks,
leases and ledgers are never rewritten: --keep them, and use their methods.

Run it on the host of a node that keeps history. It requires the deploy permission,
and memory for two copies of the state. Repeating it is safe, also after an unknown
outcome. For a drop, a load or a stepwise migration, use 'syncsh load --at'.

The repair must fit the quota and the budget of one 'syncsh exec'; the error names
the setting to raise. The command refuses to run if its memory would endanger a
node on the same host. Until all members run release 0.9, it succeeds only while
nobody writes.`,
		Example: `  syncsh undo 1207 --data data/n1 --dry-run
  syncsh undo 1207 1215 --data data/n1 --yes
  syncsh undo 5120 --import --data data/n1
  syncsh undo 900 --fix 1350 --keep outbox --data data/n1`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	var o undo.Options
	var keep []string
	var yes bool
	f := addClientFlags(cmd, 0)
	cmd.Flags().StringVar(&o.Data, "data", "", "data directory of a running node")
	cmd.Flags().BoolVar(&o.Import, "import", false, "the index of an imported row stands for all rows of its import")
	cmd.Flags().Func("fix", "`INDEX` of the deploy that has corrected a bad one", func(text string) (err error) {
		o.Fix, err = parseIndex(text)
		return err
	})
	cmd.Flags().StringArrayVar(&keep, "keep", nil, "leave this object or `PATH` as it is, such as an outbox; may be repeated")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "print the changes, but change nothing")
	cmd.Flags().BoolVar(&yes, "yes", false, "accept that later calls would have had other results")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := fromEnv(cmd.Flags(), "data"); err != nil {
			return err
		}
		if err := checkDataDirectory(o.Data); err != nil {
			return err
		}
		if err := parseMistake(&o.Request, args, keep); err != nil {
			return err
		}
		spareMemory()
		o.FS, o.FreeMemory = persist.OSFS(), memory.Free
		o.Out, o.Bar = tty.Stdout, newBar(f.json)
		if f.json {
			o.Out, o.AllChanges = io.Discard, true
		}
		return f.with(cmd, func(ctx context.Context, c *client.Client) error {
			o.Confirm = func() error { return confirmDifferences(ctx, yes, !f.json && tty.Is(os.Stdin)) }
			report, err := undo.Run(ctx, c, o)
			if f.json && len(report.Mistakes) > 0 {
				return errors.Join(err, printJSON(report))
			}
			return err
		})
	}
	return cmd
}

func checkDataDirectory(data string) error {
	if data == "" {
		return usage("--data is required: specify a node's data directory")
	}
	if err := refuseURL(data); err != nil {
		return err
	}
	if !isFile(data + "/" + persist.IdentityFile) {
		return notDataDirectory(data)
	}
	return nil
}

func parseIndex(text string) (uint64, error) {
	index, err := strconv.ParseUint(text, 10, 64)
	if err != nil || index == 0 {
		return 0, usage("%q is not a log index; 'syncsh blame' and 'syncsh scripts' show them", text)
	}
	return index, nil
}

func parseMistake(r *replay.Request, indexes, keep []string) error {
	for _, text := range indexes {
		index, err := parseIndex(text)
		if err != nil {
			return err
		}
		r.Indexes = append(r.Indexes, index)
	}
	for _, text := range keep {
		place, err := shell.WatchPlace(text)
		if err != nil {
			return usage("--keep: %v", err)
		}
		encoded, err := client.EncodeArgs(place.Path...)
		if err != nil {
			return err
		}
		keys, err := luafsm.DecodePath(encoded)
		if err != nil {
			return usage("--keep: %v", err)
		}
		r.Keep = append(r.Keep, replay.Kept{Text: text, Path: append([]lua.LValue{lua.LString(place.Object)}, keys...)})
	}
	return nil
}

// confirmDifferences returns nil if the user accepts the differences that an undo has listed.
func confirmDifferences(ctx context.Context, yes, interactive bool) error {
	if yes {
		return nil
	}
	if !interactive {
		return errors.New("later calls would have gone differently; --yes accepts the differences")
	}
	answer := make(chan bool, 1)
	go func() { answer <- confirmed(tty.Stdin) }()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case accepted := <-answer:
		if !accepted {
			return errors.New("the differences were not accepted")
		}
		return nil
	}
}
