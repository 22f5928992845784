package main

import (
	"context"
	"errors"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/cli/undo"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/memory"
	replay "github.com/syncsh/syncsh/internal/server/undo"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

func newUndo() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "undo {INDEX | FROM..TO}...",
		Short: "Take back calls, an import or a deploy, and keep the later calls",
		Long: `Replays the history without a mistake, and makes the objects equal to the result
in one transaction, while the cluster keeps serving. Other calls wait briefly for
that transaction. INDEX is the log index of a call, a chunk or a deploy, as
'syncsh blame' and 'syncsh scripts --json' show it. For a deploy, first deploy the
correction or roll back, and pass that index as --fix: the later calls then run
with it. --fix replaces only the scripts that both deploys changed.

FROM..TO selects the calls and chunks in that range, both ends included, that pass
the filters after it: --by, --method or both. Names match exactly. Among several
calls, those that failed are passed over. If other undos have run since the
mistake, the command prints the arguments to add. An undo can itself be undone.

A replayed call has its real index, time, random numbers, caller and timer ids.
Timers fire when they really did. Those that the mistake set are cancelled, and
those that it cancelled come back, unless they are overdue, waiting or failed.

If a later call would have failed, or depends on the mistake in another way, the
command names it, changes nothing and exits with 1. If later calls would only have
returned, emitted or stored something else, it lists them and asks; a script needs
--yes. A call that failed, or reported that it changed nothing, stays without effect,
but the setters of kv, dict and leaderboard always run again.

If such a call repeats its sender's undone call, or is a built-in pop, you decide:
--rerun lets it take effect, and --skip leaves it without. An undo of a single call
always leaves out its duplicates. Rows that repeat those of an undone import run
again if their results stay the same. --rerun also accepts calls that would write
elsewhere and return something else, so ids and positions may change. If --skip
names the same method, that is all that --rerun does. For chunks, METHOD is 'exec'.

Built-in queues, locks, leases and ledgers are never rewritten. Reverse what the
mistake did to one with its methods, and then undo the rest with --keep. If --keep
covers all of the damage, the command exits with 1.

Run it on the host of a node that keeps history. It requires the deploy permission,
and memory for two copies of the state. Repeating it is safe, also after an unknown
outcome. After a drop, a load or a stepwise migration, only 'syncsh load --at' can
put objects back, and it discards all later calls to them.

The repair must fit the quota and the budget of one 'syncsh exec'; the error names
the setting to raise. The command refuses to run if its memory would endanger a
node on the same host. Until all members run release 0.9, it succeeds only while
nobody writes.`,
		Example: `  syncsh undo 1207 --data data/n1 --dry-run
  syncsh undo 1207 1215 --data data/n1 --yes
  syncsh undo 3000..4800 --by billing --method bank:charge --data data/n1
  syncsh undo 1207 --rerun wallet:book --data data/n1
  syncsh undo 5120 --import --data data/n1
  syncsh undo 900 --fix 1350 --keep outbox --data data/n1`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	var o undo.Options
	var keep []string
	var yes bool
	var filters []rangeFilter
	f := addClientFlags(cmd, 0)
	cmd.Flags().StringVar(&o.Data, "data", "", "data directory of a running node")
	cmd.Flags().BoolVar(&o.Import, "import", false, "the index of an imported row stands for all rows of its import")
	cmd.Flags().Func("fix", "`INDEX` of the deploy that has corrected a bad one", func(text string) (err error) {
		o.Fix, err = parseIndex(text)
		return err
	})
	cmd.Flags().StringArrayVar(&keep, "keep", nil, "leave this object or `PATH` as it is, such as issued invoices; may be repeated")
	addRangeFilter(cmd.Flags(), &filters, "by", "select the calls of this `USER` in the preceding range: a login, or the user that it acts as")
	addRangeFilter(cmd.Flags(), &filters, "method", "select the calls of this `OBJECT:METHOD` in the preceding range; OBJECT is an instance's own name")
	cmd.Flags().StringArrayVar(&o.Rerun, "rerun", nil, "let the blocking calls of this `METHOD`, as prototype:method, take effect; may be repeated")
	cmd.Flags().StringArrayVar(&o.Skip, "skip", nil, "leave the duplicates or empty pops of this `METHOD` without effect; may be repeated")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "print the changes, but change nothing")
	cmd.Flags().BoolVar(&yes, "yes", false, "accept that later calls would have had other results")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := fromEnv(cmd.Flags(), "data"); err != nil {
			return err
		}
		if err := checkDataDirectory(o.Data); err != nil {
			return err
		}
		if err := parseMistake(&o.Request, args, filters, keep); err != nil {
			return err
		}
		o.OtherFlags = otherUndoFlags(cmd.Flags(), f.connect)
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

func parseMistake(r *replay.Request, args []string, filters []rangeFilter, keep []string) (err error) {
	if r.Selections, err = parseSelections(args, filters); err != nil {
		return err
	}
	for _, text := range args {
		if isIndexRange(text) {
			continue
		}
		index, err := parseIndex(text)
		if err != nil {
			return err
		}
		r.Indexes = append(r.Indexes, index)
	}
	if r.Import && len(r.Indexes) == 0 {
		return usage("--import requires the index of an imported row, not a range")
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

// otherUndoFlags returns the flags that a command which the report advises must repeat. A connection
// string with a user may contain a secret, so it gets a placeholder.
func otherUndoFlags(fs *pflag.FlagSet, connect []string) (words []string) {
	fs.Visit(func(f *pflag.Flag) {
		switch f.Name {
		case "connect":
			target := strings.Join(connect, ",")
			if strings.Contains(target, "@") {
				target = "URL"
			}
			words = append(words, "--connect", command.ShellWord(target))
		case "data", "key-file", "timeout":
			words = append(words, "--"+f.Name, command.ShellWord(f.Value.String()))
		case "dry-run", "json", "yes":
			if f.Value.String() == "true" {
				words = append(words, "--"+f.Name)
			}
		}
	})
	return words
}

// confirmDifferences returns nil if the user accepts the differences that an undo has listed.
func confirmDifferences(ctx context.Context, yes, interactive bool) error {
	if yes {
		return nil
	}
	if !interactive {
		return errors.New("the undo needs consent; --yes accepts the differences")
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
