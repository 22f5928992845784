package persist

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// configOf returns a configuration with the given voters, which must be sorted.
func configOf(voters ...raft.ID) (c raft.Configuration) {
	for _, id := range voters {
		c.Members = append(c.Members, raft.Member{ID: id, Role: raft.Voter, Name: id.String(), Addr: "127.0.0.1:1"})
	}
	return c
}

// Only a snapshot that was copied from another cluster is foreign. A node must start from every
// snapshot that its own cluster can have given it, even one that doesn't list the node.
func TestForeignSnapshots(t *testing.T) {
	after := func(c raft.Configuration, removed ...raft.ID) raft.Configuration {
		c.Removed = removed
		return c
	}
	observing := configOf(1, testNode)
	observing.Members[1].Role = raft.Observer
	termAt := func(i raft.Index) raft.Term { return raft.Term(min(1+i/7, 2)) }
	type configs map[raft.Index]raft.Configuration
	for _, c := range []struct {
		name           string
		log, snapshots configs // the log has entries 1 to 9, and term 2 begins at 7
		foreign        int
		unknown        bool
		refused        bool
	}{
		{name: "restored", snapshots: configs{2: configOf(testNode)}},
		{name: "killed while joining by snapshot", snapshots: configs{5: configOf(1, 2)}, unknown: true},
		{name: "joined by an older snapshot", snapshots: configs{5: configOf(1, 2)}, log: configs{7: configOf(1, 2, testNode)}},
		{name: "killed while catching up, after all members were replaced",
			log: configs{1: configOf(1, 2, 3)}, snapshots: configs{20: after(configOf(4, 5, 6), 1, 2, 3)}},
		{name: "outlived all members of its first snapshot",
			snapshots: configs{2: configOf(1, 2), 8: after(configOf(4, testNode), 1, 2)}},
		{name: "removed", snapshots: configs{2: configOf(1, testNode), 8: after(configOf(4), 1, testNode)}},
		{name: "an expired observer", snapshots: configs{2: observing, 8: after(configOf(2), 1)}},
		// Without Options.Rewrite, as in release 0.1, Recover keeps the old cluster's entries, so a
		// snapshot taken during their replay lists only the old members.
		{name: "recovered, and killed during the replay", snapshots: configs{5: configOf(1, 2, 3)}, log: configs{7: configOf(testNode)}},
		{name: "recovered", snapshots: configs{5: configOf(1, 2, 3), 8: configOf(testNode)}, log: configs{7: configOf(testNode)}},
		{name: "joined a recovered node", snapshots: configs{5: configOf(1, 2, 3)}, log: configs{7: configOf(4), 8: configOf(4, testNode)}},

		{name: "copied beside the log", snapshots: configs{5: configOf(1)}, log: configs{1: configOf(testNode)}, foreign: 1, refused: true},
		{name: "copied after a recovery", snapshots: configs{8: configOf(1)}, log: configs{7: configOf(testNode)}, foreign: 1, refused: true},
		{name: "copied before a removal", snapshots: configs{5: configOf(1)}, log: configs{7: after(configOf(testNode), 2)}, foreign: 1, refused: true},
		{name: "copied before an observer expired", snapshots: configs{5: configOf(1)}, log: configs{8: configOf(testNode)}, foreign: 1, refused: true},
		{name: "copied, but not the newest", snapshots: configs{5: configOf(1), 8: configOf(testNode)}, foreign: 1},
	} {
		m := NewMemFS()
		d, _ := mustOpen(t, testOptions(m))
		for i := raft.Index(1); i <= 9; i++ {
			e := entry(i, termAt(i), 10)
			if config, ok := c.log[i]; ok {
				e.Kind, e.Data = raft.EntryConfig, raft.AppendConfiguration(nil, config)
			}
			must(t, d.Append(save(e)))
		}
		must(t, d.Sync())
		for i := range raft.Index(21) {
			if config, ok := c.snapshots[i]; ok {
				w, err := d.CreateSnapshot(i, termAt(i), config)
				must(t, err)
				_, err = w.Finish()
				must(t, err)
			}
		}
		p, err := OpenPast(testPath, m)
		must(t, err)
		if foreign, known := p.Foreign(); len(foreign) != c.foreign || known == c.unknown {
			t.Errorf("%s: foreign %v, known %v", c.name, foreign, known)
		}
		if err := d.CheckSnapshotOrigin(); errors.Is(err, ErrIdentity) != c.refused || (err != nil && !c.refused) {
			t.Errorf("%s: at the start: %v", c.name, err)
		}
		must(t, d.Close())
	}
}
