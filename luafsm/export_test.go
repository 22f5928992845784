package luafsm

// This file serves the tests in package luafsm_test, whose helpers import luafsm.

var UpdateGolden = update

func (m *Machine) CountersOf(object string) []string {
	return m.loads.countersOf(m.roots.named(object))
}
