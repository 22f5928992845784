package undo

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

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
		if fixed, ok := r.corrected[script.Name]; ok {
			scripts[i] = fixed
		}
	}
	sender := command.Sender{Login: s.Login, As: s.As}
	return r.mustRun(s, sentBy(sender, command.AppendDeployLike(nil, s.Head, scripts)))
}

// correct updates r.corrected for a deploy that has changed the given scripts.
func (r *Replay) correct(index uint64, changed []command.Script) error {
	fix := r.mistake.name.Fix
	switch {
	case r.mistake.names(index):
		corrects := false
		for _, fixed := range r.mistake.fixed {
			if slices.ContainsFunc(changed, func(bad command.Script) bool { return bad.Name == fixed.Name && bad != fixed }) {
				r.corrected[fixed.Name] = fixed
				corrects = true
			}
		}
		if !corrects {
			return fmt.Errorf("--fix: the deploy at index %d corrects no script that the one at %d has changed", fix, index)
		}
	case index == fix:
		for name, fixed := range r.corrected {
			if !slices.Contains(r.scripts, fixed) {
				return fmt.Errorf("--fix: the deploy at index %d has skipped %s", fix, name)
			}
		}
		clear(r.corrected)
	default:
		for _, script := range changed {
			if _, ok := r.corrected[script.Name]; ok {
				return fmt.Errorf("%s was also changed at index %d, between the mistake and its fix; name that deploy too, if the fix can replace it", script.Name, index)
			}
		}
	}
	return nil
}
