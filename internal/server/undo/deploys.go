package undo

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// A correction is a script that the ideal machine has in advance.
type correction struct {
	script command.Script
	fix    uint64 // the deploy that has really brought it
}

// followDeploy follows a deploy that has succeeded. From a bad deploy until its fix, the ideal machine
// has the fix's version of the scripts that both of them changed.
func (r *Replay) followDeploy(s *step) error {
	clear(r.builtIns)
	r.noteMethods()
	before := r.scripts
	r.scripts = r.real.Machine().Setup().Scripts()
	changed := slices.DeleteFunc(slices.Clone(r.scripts), func(script command.Script) bool { return slices.Contains(before, script) })
	if err := r.correct(s.real.Index, changed); err != nil {
		return err
	}
	scripts := slices.Clone(s.Scripts)
	if s.Kind == command.Startup { // it skips files by their history, which differs between the machines
		scripts = changed
	}
	if len(scripts) == 0 {
		return nil
	}
	for i, script := range scripts {
		if c, ok := r.corrected[script.Name]; ok {
			scripts[i] = c.script
		}
	}
	sender := command.Sender{Login: s.Login, As: s.As}
	return r.mustRun(s, sentBy(sender, command.AppendDeployLike(nil, s.Head, scripts)))
}

// correct updates r.corrected for a deploy that has changed the given scripts.
func (r *Replay) correct(index uint64, changed []command.Script) error {
	if err := r.endCorrections(index); err != nil {
		return err
	}
	if r.mistake.names(index) {
		return r.beginCorrections(index, changed)
	}
	for _, script := range changed {
		if _, ok := r.corrected[script.Name]; ok {
			return fmt.Errorf("%s was also changed at index %d, between the mistake and its fix; name that deploy too, if the fix can replace it", script.Name, index)
		}
	}
	return nil
}

// endCorrections forgets those that the deploy at an index has really brought.
func (r *Replay) endCorrections(index uint64) error {
	for name, c := range r.corrected {
		if c.fix != index {
			continue
		}
		if !slices.Contains(r.scripts, c.script) {
			return fmt.Errorf("--fix: the deploy at index %d has skipped %s", index, name)
		}
		delete(r.corrected, name)
	}
	return nil
}

// beginCorrections replaces the scripts of a bad deploy. If two fixes claim a script, it takes the later one. The
// earlier one is then a change between a mistake and its fix.
func (r *Replay) beginCorrections(index uint64, changed []command.Script) error {
	corrects := false
	for _, script := range changed {
		c := r.mistake.correctionOf(script, index)
		if c.fix == index {
			continue
		}
		corrects = true
		if c.fix >= r.corrected[script.Name].fix {
			r.corrected[script.Name] = c
		}
	}
	if !corrects {
		return fmt.Errorf("--fix: the deploy at index %d corrects no script that the one at %d has changed", r.mistake.name.FixOf(index), index)
	}
	return nil
}

// correctionOf returns what takes the place of a script that was deployed at an index, which may be that script
// itself. A fix that is undone too passes on to its own fix.
func (m *Mistake) correctionOf(script command.Script, index uint64) correction {
	fix := m.name.FixOf(index)
	for _, fixed := range m.fixed[fix] {
		if fixed.Name == script.Name && fixed != script {
			return m.correctionOf(fixed, fix)
		}
	}
	return correction{script, index}
}
