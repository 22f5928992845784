package undo

import (
	"fmt"
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A replay crosses a stepwise migration or a load of objects that the mistake has not affected. The ideal machine
// runs the same steps, with their timers and their writes to other objects.

// ranStep reports whether a command is a tick that has run a step of a migration.
func (r *Replay) ranStep(s *step) bool {
	return s.Kind == command.Tick && uint64(r.real.Machine().LastStep()) == s.real.Index
}

// isMigration reports whether a step can have run only migrate or init, and no method or chunk that has a caller.
func (s *step) isMigration() bool { return s.Method == "" && s.Kind != command.Exec }

// followStep follows such a tick.
func (r *Replay) followStep(s *step) error {
	s.ideal = r.ideal.WithoutQuota(func() *luafsm.Effect { return r.ideal.Restep(s.real) })
	return r.settle(s)
}

// checkMigrations refuses a stepwise migration of an object that differs between two steps, or that takes
// another course. Its steps would process other rows on each machine, and the log has only the real ones.
func (r *Replay) checkMigrations(s *step) error {
	real, ideal := r.real.Machine(), r.ideal.Machine()
	for _, name := range r.mayBeMigrating(s) {
		if (real.Migrating(name) || ideal.Migrating(name)) && r.differs(path{lua.LString(name)}) {
			return fmt.Errorf("the mistake has affected %s, whose stepwise migration at index %d can't be replayed without it; %s", name, s.real.Index, UseLoad)
		}
	}
	if name := r.real.DifferingMigration(r.ideal); name != "" {
		return fmt.Errorf("the stepwise migration of %s would have gone differently at index %d without the mistake; %s", name, s.real.Index, UseLoad)
	}
	return nil
}

// mayBeMigrating returns the objects whose migration a step may have begun while they differed, or made to differ.
func (r *Replay) mayBeMigrating(s *step) (objects []string) {
	switch {
	case s.Kind.Deploys(), s.CommitsLoad():
		return slices.Sorted(maps.Keys(r.diverged))
	case r.ranStep(s) && s.ideal != nil:
		for _, p := range slices.Concat(s.real.Writes, s.ideal.Writes) {
			objects = append(objects, p[0].String())
		}
	}
	return slices.Compact(objects)
}

// followLoad follows a step of a load that has succeeded.
func (r *Replay) followLoad(s *step) error {
	rerun := r.rerunning(s, outsideSession(s.encoded))
	if !s.CommitsLoad() {
		r.ideal.WithoutQuota(rerun) // if it fails, so does the commit
		return nil
	}
	for _, name := range s.Objects {
		if r.hasAffected(name) && !r.keepsObject(name) {
			return fmt.Errorf("index %d is a load of %s, which the mistake has affected; %s", s.real.Index, name, UseLoad)
		}
	}
	s.ideal = r.ideal.WithoutQuota(rerun)
	for isBuilding(s.ideal.Result) { // the real machine has built the indexes in commits that failed like this
		s.ideal = r.ideal.WithoutQuota(rerun)
	}
	if _, err := command.ParseResult(s.ideal.Result); err != nil {
		return fmt.Errorf("index %d is a load that would have failed without the mistake: %v; %s", s.real.Index, err, UseLoad)
	}
	if err := r.settle(s); err != nil {
		return err
	}
	for _, name := range s.Objects {
		if r.differs(path{lua.LString(name)}) {
			return fmt.Errorf("index %d is a load of %s, whose migration would have gone differently without the mistake; %s", s.real.Index, name, UseLoad)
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
