package luafsm

import "github.com/syncsh/syncsh/internal/command"

// GainsSavepoints returns the source that a script had before the deploy, if the deploy makes its pcall a savepoint.
// Built-in objects are left out, since they are right either way.
func (t *Trial) GainsSavepoints(script string) (before command.Script, gains bool) {
	source, existed := t.Before.code.source(script)
	lacks := func(o Outline) bool { return o.code.rules(script).has(quirkNoSavepoints) }
	return command.Script{Name: script, Source: source}, existed && lacks(t.Before) && !lacks(t.After) && !t.After.prog.isBuiltIn(script)
}
