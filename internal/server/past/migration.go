package past

import (
	"context"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A Migration reports what the rehearsed scripts' migrate methods do to the state at the end
// of a rehearsal.
//
// The replay alone can't show this: it migrates the state at its start, which is often empty.
// But it provides a reference. Migrating after the calls should give the same state as
// migrating first and then running the calls with the new scripts.
type Migration struct {
	Changes []string // summary of what the migration changes
	// Compared is set if the replay could run the scripts. Differences then summarises how the
	// migrated state differs from the one that the replay arrived at.
	Compared    bool
	Differences []string
	Losses      []Loss
	// Forgotten lists the paths that the new init sets, but that are nil after the migration.
	// InitFails lists the objects for which this is unknown, because init fails on an instance.
	Forgotten, InitFails []string
}

// A Loss describes an object whose migration appears to lose data. It has fewer values
// afterwards than before, and either none at all or fewer than in the replay. A field that the new scripts no
// longer use is missing from the replay too, so removing it is no loss.
type Loss struct {
	Object                  string
	Before, After, Replayed int // numbers of strings, numbers and booleans
}

// A migrated holds the final state of a rehearsal before and after its migration.
type migrated struct {
	before, after    *luafsm.Version
	objects          []string // those whose version rose
	oldInit, newInit luafsm.InitFields
}

// migrate deploys the scripts on m. It returns nil if that migrates no object.
func migrate(ctx context.Context, m *luafsm.Machine, scripts []command.Script) (*migrated, error) {
	before, oldInit := m.Publish(), m.InitFields()
	if err := deployWhole(ctx, m, scripts); err != nil {
		return nil, err
	}
	after := m.Publish()
	if objects := luafsm.Migrated(before, after); len(objects) > 0 {
		return &migrated{before, after, objects, oldInit, m.InitFields()}, nil
	}
	return nil, nil
}

// compare compares the two states with each other and with the replayed machine, which may be
// nil.
func (s *migrated) compare(replayed *luafsm.Machine) *Migration {
	before, after, objects := s.before, s.after, s.objects
	g := &Migration{Changes: luafsm.Summarize(before, after, objects), Compared: replayed != nil}
	g.Forgotten, g.InitFails = luafsm.Forgotten(before, after, s.oldInit, s.newInit, objects)
	reference := after
	if g.Compared {
		reference = replayed.Publish()
		defer reference.Release()
		g.Differences = luafsm.Summarize(reference, after, objects)
	}
	for _, name := range objects {
		l := Loss{name, before.CountValues(name), after.CountValues(name), reference.CountValues(name)}
		if l.After < l.Before && (l.After == 0 || l.After < l.Replayed) {
			g.Losses = append(g.Losses, l)
		}
	}
	return g
}
