package luafsm

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// keyOldCount is a key in the "machine" section. While it is set, small tables count as under quirkNoPacking.
//
// A quota above the derived one fits the voters' memory only because of the data's shape: records took far less
// than they counted. By the new count, the same quota would admit three times as many. So an upgrade sets this key
// for such a quota. It goes when state_bytes is changed or reset, or when the voters' memory covers the quota.
const keyOldCount = "old_count"

// countsSavings reports whether small tables count as packed.
func (l *limits) countsSavings() bool { return !l.has(quirkNoPacking) && !l.keepsOldCount }

// countIn makes a store count by the rules in effect.
func (l *limits) countIn(store *state.Store) {
	store.SetDiscount(!l.has(quirkNoRecordDiscount))
	store.CountSavings(l.countsSavings())
}

// keepOldCount sets keyOldCount if the quota needs it, within the transaction of the upgrade that ends quirkNoPacking.
func (m *Machine) keepOldCount() {
	if m.limits.quota() > m.limits.derivedQuota {
		must(m.store.Section(sectionMachine).SetString(keyOldCount, lua.LTrue))
	}
}

// endOldCount removes keyOldCount, in a transaction of its own.
func (m *Machine) endOldCount() {
	if !m.limits.keepsOldCount {
		return
	}
	m.begin()
	must(m.store.Section(sectionMachine).SetString(keyOldCount, lua.LNil))
	m.commit()
	*m.limits = readLimits(m.store)
	m.recount()
}

// recount counts the state by new rules. A hold, or a default quota that was
// raised to fit the data, falls along with the usage: the data takes as much memory as before.
func (m *Machine) recount() {
	if m.current.dry { // a recount can neither fail nor be rolled back
		return
	}
	l, before := m.limits, m.used()
	l.countIn(m.store)
	fall := before - m.used()
	if fall == 0 {
		return
	}
	settings := m.store.Section(sectionSettings)
	m.begin()
	if l.heldQuota > 0 {
		must(settings.SetString(command.HeldQuota, lua.LNumber(max(l.heldQuota-fall, 1))))
	}
	if l.defaultQuota > l.derivedQuota {
		must(settings.SetString(keyDefaultQuota, lua.LNumber(max(l.defaultQuota-fall, l.derivedQuota))))
	}
	m.commit()
	*m.limits = readLimits(m.store)
}
