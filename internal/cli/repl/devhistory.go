package repl

import (
	"cmp"

	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// devHistory is what each development node retains. Without it, .blame might reach back only ten minutes.
var devHistory = persist.History{Bytes: 200 << 20}

// Data returns the data directory whose log would win an election, and so has every acknowledged call, whichever
// nodes are killed or partitioned. Among equals it avoids a node that has been away, since that may have caught up
// with a snapshot, which leaves a gap in its history.
func (d *Dev) Data() string {
	best := d.nodes[0]
	newest := lastEntry(best.conf.Data)
	for _, n := range d.nodes[1:] {
		last := lastEntry(n.conf.Data)
		order := cmp.Or(cmp.Compare(last.Term, newest.Term), cmp.Compare(last.Index, newest.Index))
		if order > 0 || (order == 0 && best.wasAway) {
			best = n
			newest = last
		}
	}
	return best.conf.Data
}

// lastEntry returns the term and index at which the readable log of a directory ends. It ignores errors, which
// the command that reads the log reports.
func lastEntry(data string) (last raft.Entry) {
	p, err := persist.OpenPast(data, nil)
	if err != nil {
		return last
	}
	if n := len(p.Snapshots); n > 0 {
		last = raft.Entry{Term: p.Snapshots[n-1].Term, Index: p.Snapshots[n-1].Index}
	}
	_ = p.Entries(last.Index, func(e raft.Entry, _ bool) error {
		last = raft.Entry{Term: e.Term, Index: e.Index}
		return nil
	})
	return last
}
