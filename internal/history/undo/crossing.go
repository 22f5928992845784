package undo

import (
	"fmt"
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A replay crosses a stepwise migration or a load of objects that the mistake has not affected. The repaired machine
// runs the same steps, with their timers and their writes to other objects.

// ranStep reports whether a command is a tick that has run a step of a migration.
func (r *Replay) ranStep(s *step) bool {
	return s.Kind == command.Tick && uint64(r.actual.Machine().LastStep()) == s.actual.Index
}

// isMigration reports whether a step can have run only migrate or init, and no method or chunk that has a caller.
func (s *step) isMigration() bool { return s.Method == "" && s.Kind != command.Exec }

// followStep follows such a tick.
func (r *Replay) followStep(s *step) error {
	s.repaired = r.repaired.WithoutQuota(func() *luafsm.Effect { return r.repaired.Restep(s.actual) })
	return r.settle(s)
}

// checkMigrations refuses a stepwise migration of an object that differs between two steps, or that takes
// another course. Its steps would process other rows on each machine, and the log has only the actual ones.
func (r *Replay) checkMigrations(s *step) error {
	actual, repaired := r.actual.Machine(), r.repaired.Machine()
	for _, name := range r.mayBeMigrating(s) {
		if (actual.Migrating(name) || repaired.Migrating(name)) && r.differs(path{lua.LString(name)}) {
			return fmt.Errorf("the mistake has affected %s, whose stepwise migration at index %d can't be replayed without it; %s", name, s.actual.Index, UseLoad)
		}
	}
	if name := r.actual.DifferingMigration(r.repaired); name != "" {
		return fmt.Errorf("the stepwise migration of %s would have gone differently at index %d without the mistake; %s", name, s.actual.Index, UseLoad)
	}
	return nil
}

// mayBeMigrating returns the objects whose migration a step may have begun while they differed, or made to differ.
func (r *Replay) mayBeMigrating(s *step) (objects []string) {
	switch {
	case s.Kind.Deploys(), s.CommitsLoad():
		return slices.Sorted(maps.Keys(r.diverged))
	case r.ranStep(s) && s.repaired != nil:
		for _, p := range slices.Concat(s.actual.Writes, s.repaired.Writes) {
			objects = append(objects, p[0].String())
		}
	}
	return slices.Compact(objects)
}

// followLoad follows a step of a load that has succeeded.
func (r *Replay) followLoad(s *step) error {
	rerun := r.rerunning(s, outsideSession(s.encoded))
	if !s.CommitsLoad() {
		r.repaired.WithoutQuota(rerun) // if it fails, so does the commit
		return nil
	}
	for _, name := range s.Objects {
		if r.hasAffected(name) && !r.keepsObject(name) {
			return fmt.Errorf("index %d is a load of %s, which the mistake has affected; %s", s.actual.Index, name, UseLoad)
		}
	}
	s.repaired = r.repaired.WithoutQuota(rerun)
	for isBuilding(s.repaired.Result) { // the actual machine has built the indexes in commits that failed like this
		s.repaired = r.repaired.WithoutQuota(rerun)
	}
	if _, err := command.ParseResult(s.repaired.Result); err != nil {
		return fmt.Errorf("index %d is a load that would have failed without the mistake: %v; %s", s.actual.Index, err, UseLoad)
	}
	if err := r.settle(s); err != nil {
		return err
	}
	for _, name := range s.Objects {
		if r.differs(path{lua.LString(name)}) {
			return fmt.Errorf("index %d is a load of %s, whose migration would have gone differently without the mistake; %s", s.actual.Index, name, UseLoad)
		}
	}
	return nil
}

// hasAffected reports whether the mistake has changed an object's values or timers at any time. A load may bring
// back any of those times, so it is not enough that the object is undamaged now.
func (r *Replay) hasAffected(object string) bool {
	_, diverged := r.diverged[object]
	return diverged || r.footprints[object] != nil || r.timersDiverged[object]
}

func isBuilding(result []byte) bool {
	_, err := command.ParseResult(result)
	return command.IsBuilding(err)
}
