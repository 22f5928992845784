package luafsm

import "github.com/syncsh/syncsh/internal/command"

// GainsSavepoints returns the source with which a script ran without savepoints, if the deploy makes its pcall one.
// That is the source that the deploy returns to, or else the one that it replaces. Built-in objects are left out,
// since they are right either way.
func (t *Trial) GainsSavepoints(script string) (before command.Script, gains bool) {
	lacks := func(o Outline) bool { return o.code.rules(script).has(quirkNoSavepoints) }
	source, existed := t.Before.code.source(script)
	lacked := existed && lacks(t.Before)
	if t.revived[script] {
		source, _ = t.After.code.source(script)
		lacked = true
	}
	return command.Script{Name: script, Source: source}, lacked && !lacks(t.After) && !t.After.prog.isBuiltIn(script)
}

// revivedWithoutSavepoints returns the names of the scripts that return to a previous source which had no savepoints.
func (m *Machine) revivedWithoutSavepoints(scripts []command.Script) map[string]bool {
	revived := map[string]bool{}
	for _, s := range m.code.changed(scripts) {
		if record := m.lastDeployReplaced(s); record != nil {
			version, _ := m.restoredRules(s.Name, record)
			rules := limits{version: version}
			revived[s.Name] = rules.has(quirkNoSavepoints)
		}
	}
	return revived
}
