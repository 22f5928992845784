package luafsm

// HasExpiredSessions reports whether the state still holds sessions that have expired. Each batch
// removes only a few of them.
func (m *Machine) HasExpiredSessions() bool {
	oldest := m.sessions.leastRecent("", 0)
	return oldest.key != "" && m.sessions.expired(uint64(oldest.used))
}
