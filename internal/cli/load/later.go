package load

import "github.com/syncsh/syncsh/internal/cli/tty"

// LaterCalls counts the calls that a load of a past state discards.
type LaterCalls struct {
	Count   int
	Partial bool // the directory's log ends before the cluster's
}

// Describe advises an undo only in a dry run, because a load makes it impossible.
func (l LaterCalls) Describe(dryRun bool) string {
	calls := tty.Count(l.Count, "later call")
	if l.Partial {
		calls += ", and of any that the source lacks"
	}
	text := "this discards the changes of " + calls
	if dryRun {
		text += "; 'syncsh undo' takes back a wrong call and keeps them, but not after a load"
	}
	return text
}
