package undo

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A deployed script has a source, and follows the rules of a machine version. A deploy may change either.
type deployed struct {
	command.Script
	rules int
}

func deployedIn(setup luafsm.Setup) (scripts []deployed) {
	rules := setup.Rules()
	for _, script := range setup.Scripts() {
		scripts = append(scripts, deployed{script, rules[script.Name]})
	}
	return scripts
}

// A correction is a script that the repaired machine has in advance.
type correction struct {
	script deployed
	fix    uint64 // the deploy that has really brought it
}

// followDeploy follows a deploy that has succeeded. From a bad deploy until its fix, the repaired machine
// has the fix's version of the scripts that both of them changed, under the fix's rules.
func (r *Replay) followDeploy(s *step) error {
	clear(r.builtIns)
	r.noteMethods()
	before, setup := r.scripts, r.actual.Machine().Setup()
	r.scripts = deployedIn(setup)
	var edited []command.Script
	for _, script := range setup.Scripts() {
		if !slices.ContainsFunc(before, func(d deployed) bool { return d.Script == script }) {
			edited = append(edited, script)
		}
	}
	if err := r.correct(s.actual.Index, minus(r.scripts, before), edited); err != nil {
		return err
	}
	scripts := slices.Clone(s.Scripts)
	if s.Kind == command.Startup { // it skips files by their history, which differs between the machines
		scripts = edited
	}
	if len(scripts) == 0 {
		return nil
	}
	rules := setup.Rules() // whether a deploy is a rollback depends on that history too
	for i, script := range scripts {
		if c, ok := r.corrected[script.Name]; ok {
			scripts[i] = c.script.Script
			rules[script.Name] = c.script.rules
		}
	}
	return r.deployRepaired(s, scripts, rules)
}

// deployRepaired deploys scripts on the repaired machine, in place of s.
func (r *Replay) deployRepaired(s *step, scripts []command.Script, rules luafsm.Rules) (err error) {
	cmd := sentBy(command.Sender{Login: s.Login, As: s.As}, command.AppendDeployLike(nil, s.Head, scripts))
	r.repaired.Machine().UnderRules(rules, func() { err = r.mustRun(s, cmd) })
	if err != nil || !command.Succeeded(s.repaired.Result) {
		return err
	}
	got := r.repaired.Machine().Setup().Rules()
	for _, script := range scripts {
		if _, ok := r.corrected[script.Name]; ok && got[script.Name] != rules[script.Name] {
			return fmt.Errorf("--fix: the machine version at index %d is too old for the rules of the corrected %s; %s", s.actual.Index, script.Name, UseLoad)
		}
	}
	return nil
}

// correct updates r.corrected for a deploy. changed has the scripts with another source or other rules, and edited
// only those with another source.
func (r *Replay) correct(index uint64, changed []deployed, edited []command.Script) error {
	if err := r.endCorrections(index); err != nil {
		return err
	}
	if r.mistake.names(index) {
		return r.beginCorrections(index, changed)
	}
	for _, script := range edited {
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
func (r *Replay) beginCorrections(index uint64, changed []deployed) error {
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
func (m *Mistake) correctionOf(script deployed, index uint64) correction {
	fix := m.name.FixOf(index)
	for _, fixed := range m.fixed[fix] {
		if fixed.Name == script.Name && fixed != script {
			return m.correctionOf(fixed, fix)
		}
	}
	return correction{script, index}
}
