package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/server/restore"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

type recoverFlags struct {
	data    string
	force   bool
	yes     bool
	json    bool
	options restore.Options
}

func newRecover() *cobra.Command {
	var f recoverFlags
	cmd := &cobra.Command{
		Use:   "recover --data DIR --force-new-cluster",
		Short: "Force a new cluster after permanent loss of quorum",
		Long: `A last resort, for when a majority of the voters can never return. Makes the node
that owns the data directory the only voter in a new cluster, with a new cluster
id and a new node id.

Every log entry in the directory is kept, committed or not, so calls that timed
out or were never acknowledged may take effect. Calls stored only on the lost
members are gone, even if they were acknowledged. Compare the candidates with
'syncsh inspect', and use the one whose last entry has the highest term, and then
the highest index. The command contacts no other member, so make sure that those
that still run are stopped.

The command shows its plan and asks for confirmation, unless --yes is given. The
old files are kept in a subdirectory of DIR. If the command is interrupted, run it
again to resume.

A corrupt directory is refused, with one exception: if only a snapshot is corrupt
and the log continues from an older one, the older snapshot is used, as it would
be at node startup. The plan names the snapshot that is skipped.

Afterwards, start every other node with an empty directory. The new cluster
rejects members of the old one.`,
		Example: `  syncsh inspect ./n1
  syncsh recover --data ./n1 --force-new-cluster
  syncsh node --name n1 --data ./n1`,
		Args:    cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return fromEnv(cmd.Flags(), "data") },
		RunE:    func(*cobra.Command, []string) error { return f.run() },
	}
	cmd.Flags().StringVar(&f.data, "data", "", "data directory")
	cmd.Flags().BoolVar(&f.force, "force-new-cluster", false, "confirm that you want a new cluster (required)")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&f.json, "json", false, "print JSON; requires --yes")
	addAfterIndexFlag(cmd, &f.options)
	return cmd
}

func (f *recoverFlags) run() error {
	switch {
	case f.data == "":
		return usage("--data is required: specify the directory to recover")
	case !f.force:
		return usage("recover may lose acknowledged calls and apply calls that failed; pass --force-new-cluster if the quorum is permanently lost")
	case f.json && !f.yes:
		return usage("--json requires --yes, because it can't prompt for confirmation")
	}
	bar := newBar(f.json)
	defer bar.Clear()
	begun, err := persist.RecoveryBegun(f.data, nil)
	if err != nil {
		return startError(err)
	}
	var old *persist.Contents
	unused := []restore.Damage{} // corrupt snapshots that are skipped
	notes := []string{}
	if !begun {
		// Check the snapshots' contents too, so that the plan never relies on a corrupt
		// one.
		c, err := lookInto(f.data, persist.InspectOptions{FS: barFS(bar, "check", f.data, 1, 2), Deep: true})
		bar.Clear()
		if err != nil {
			return err
		}
		if stops := c.Stops(); len(stops) > 0 {
			return fmt.Errorf("damaged: %w; recover from an intact directory, or restore a backup", errors.Join(stops...))
		}
		foreign, _ := c.Foreign()
		for _, snapshot := range foreign {
			if c.Snapshot != nil && snapshot.Meta.Index == c.Snapshot.Index && snapshot.Meta.Term == c.Snapshot.Term {
				return snapshot
			}
		}
		for _, d := range c.Damage {
			unused = append(unused, restore.DamageOf(d))
		}
		if old = c; c.LastIndex() == 0 {
			return usage("%s: %v", f.data, persist.ErrNothing)
		}
		if notes = recoveryNotes(c, foreign); !f.json {
			writePlan(tty.Stdout, c, notes)
		}
	} else if !f.json {
		fmt.Fprintf(tty.Stdout, "%s: resuming an interrupted recovery\n", f.data)
	}
	if !f.yes && !confirmed(os.Stdin) {
		return usage("not confirmed; nothing was changed")
	}
	f.options.FS = barFS(bar, "recover", f.data, 1, 3)
	replaced, err := restore.Recover(f.data, old, f.options)
	bar.Clear()
	if err != nil {
		return startError(err)
	}
	c, err := lookInto(f.data, persist.InspectOptions{})
	if err != nil {
		return err
	}
	if after := f.options.AfterIndex; uint64(c.LastIndex()) < after {
		text := fmt.Sprintf("--after-index %d had no effect, because the interrupted recovery had chosen its indexes; recover again to apply it", after)
		notes = append(notes, text)
		fmt.Fprintln(tty.Stderr, "warning:", text)
	}
	id := c.Identity
	if f.json {
		return printJSON(map[string]any{"data": f.data, "cluster": id.Cluster, "node": id.NodeID.String(), "name": id.Name,
			"index": c.LastIndex(), "replaced": replaced, "unused": unused, "notes": notes})
	}
	fmt.Fprintf(tty.Stdout, "new cluster %s, new node %s named %s, its only voter; the log ends at %d\n", id.Cluster, id.NodeID, id.Name, c.LastIndex())
	fmt.Fprintln(tty.Stdout, addVotersAdvice)
	fmt.Fprintf(tty.Stdout, "the old files are in %s\n", replaced)
	return nil
}

// recoveryNotes returns the reasons to doubt that c is the directory to recover.
func recoveryNotes(c *persist.Contents, foreign []*persist.ForeignError) []string {
	notes := append([]string{}, c.Notes...)
	if c.Torn != nil {
		notes = append(notes, fmt.Sprintf("an unfinished write at %s@%d will be truncated", c.Torn.File, c.Torn.Offset))
	}
	for _, f := range foreign {
		notes = append(notes, f.Error())
	}
	if files := operatorFiles(c); len(files) > 0 {
		notes = append(notes, "these are not the node's files, but move with its old ones, so move them back if you need them: "+strings.Join(files, ", "))
	}
	members := c.Configuration()
	switch self, _ := members.Member(c.Identity.NodeID); {
	case members.OnlyVoter(self.ID):
		notes = append(notes, "this node is already the only voter of its cluster, so it can start without a recovery, unless it has lost calls")
	case self.Role != raft.Voter:
		notes = append(notes, "this node is not a voter, so no call waited for it, and its log may be far behind")
	}
	return notes
}

// operatorFiles returns what else a recovery would move out of the directory, such as a key or backups.
func operatorFiles(c *persist.Contents) []string {
	names, _ := c.OtherFiles() // the directory has just been listed, and the recovery lists it again
	return slices.DeleteFunc(names, func(name string) bool {
		isOwn := node.NoteChecks[name] != nil || slices.Contains([]string{"async", "building", "built"}, name) || strings.HasSuffix(name, ".tmp")
		stays := name == "lost+found" || strings.HasPrefix(name, "replaced-by-")
		return isOwn || stays
	})
}

func writePlan(w io.Writer, c *persist.Contents, notes []string) {
	var voters []string
	for _, m := range c.Configuration().Members {
		if m.Role == raft.Voter {
			voters = append(voters, fmt.Sprintf("%s (%s)", m.Name, m.ID))
		}
	}
	id, last, commit := c.Identity, c.LastIndex(), c.HardState.Commit
	fmt.Fprintf(w, "%s is the directory of node %s (%s), cluster %s\n", c.Path, id.Name, id.NodeID, id.Cluster)
	fmt.Fprintf(w, "voters: %s\n", strings.Join(voters, ", "))
	fmt.Fprintf(w, "the log ends at %d and is known to be committed up to %d\n", last, commit)
	for _, d := range c.Damage {
		fmt.Fprintf(w, "skipping a corrupt snapshot: %s\n", oneLine(d))
	}
	if len(c.Damage) > 0 {
		from := "the complete log"
		if c.Snapshot != nil {
			from = fmt.Sprintf("the snapshot at %d and the log after it", c.Snapshot.Index)
		}
		fmt.Fprintf(w, "the state is rebuilt from %s, as it would be at startup\n", from)
	}
	for _, text := range notes {
		fmt.Fprintf(w, "note: %s\n", text)
	}
	fmt.Fprintf(w, "recover will make this node the only voter of a new cluster, with a new cluster id and a new node id:\n")
	fmt.Fprintf(w, "  - all entries up to %d are kept and treated as committed, even those that never were\n", last)
	fmt.Fprintf(w, "  - entries stored only on other members are lost, even if they were acknowledged\n")
	fmt.Fprintf(w, "  - sessions end, and the log index jumps past all indexes that the old cluster used\n")
	fmt.Fprintf(w, "  - the other members can rejoin only with empty directories\n")
	fmt.Fprintf(w, "  - they have not been contacted: if a majority of them still runs, there will be two clusters\n")
	fmt.Fprintf(w, "  - the history starts anew, so 'syncsh at' and 'blame' find earlier calls only in the old files\n")
}

func confirmed(in io.Reader) bool {
	fmt.Fprint(tty.Stderr, "Type yes to continue: ")
	line, err := bufio.NewReader(in).ReadString('\n')
	if err != nil {
		fmt.Fprintln(tty.Stderr)
	}
	return strings.TrimSpace(line) == "yes"
}
