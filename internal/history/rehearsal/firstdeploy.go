package rehearsal

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/raft"
)

// A firstDeploy is the earliest deploy of any of the rehearsed scripts. A replay that ran their init earlier
// would record other times, and run a periodic job more often than the cluster did.
type firstDeploy struct {
	after raft.Index // the index before the deploy's entry
	clock int64      // of that entry; 0 if the rehearsed period has no such deploy
}

// findFirstDeploy searches the period of a rehearsal that has not begun to replay it.
func (p *Past) findFirstDeploy(t *tally, scripts []command.Script) (d firstDeploy) {
	m := t.machine
	if len(replacedBy(m.Setup().Scripts(), scripts)) > 0 {
		return firstDeploy{}
	}
	deploysOne := func(c *command.Command) bool { return c.Kind.Deploys() && len(replacedBy(c.Scripts, scripts)) > 0 }
	p.Entries(m.Index(), func(e raft.Entry) error { // the replay reports any error
		switch {
		case e.Index > raft.Index(t.To):
			return history.ErrEnough
		case e.Index > m.Index() && hasCommand(e, deploysOne):
			d = firstDeploy{after: e.First() - 1, clock: history.ClockOf(e)}
			return history.ErrEnough
		}
		return nil
	})
	return d
}

// atFirstDeploy reports whether the next entry is the first deploy. It doesn't count if an object that migrates
// exists already, as when its script was renamed.
func (t *tally) atFirstDeploy(final *migrated) bool {
	m := t.machine
	return t.firstDeploy.clock != 0 && m.Index() == t.firstDeploy.after && final != nil && !slices.ContainsFunc(final.objects, m.Has)
}
