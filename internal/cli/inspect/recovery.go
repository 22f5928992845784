package inspect

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// RecoveryNotes returns the reasons to doubt that c is the directory to recover.
func RecoveryNotes(c *persist.Contents, foreign []*persist.ForeignError) []string {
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

// WriteRecoveryPlan describes what a recovery from c would do.
func WriteRecoveryPlan(w io.Writer, c *persist.Contents, notes []string) {
	var voters []string
	for _, m := range c.Configuration().Members {
		if m.Role == raft.Voter {
			voters = append(voters, fmt.Sprintf("%s (%s)", m.Name, m.ID))
		}
	}
	id := c.Identity
	last := c.LastIndex()
	commit := c.HardState.Commit
	fmt.Fprintf(w, "%s is the directory of node %s (%s), cluster %s\n", c.Path, id.Name, id.NodeID, id.Cluster)
	fmt.Fprintf(w, "voters: %s\n", strings.Join(voters, ", "))
	fmt.Fprintf(w, "the log ends at %d and is known to be committed up to %d\n", last, commit)
	for _, d := range c.Damage {
		fmt.Fprintf(w, "skipping a corrupt snapshot: %s\n", tty.OneLine(d))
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
