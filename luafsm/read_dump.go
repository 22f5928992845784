package luafsm

import "github.com/syncsh/syncsh/luafsm/state"

// PublishForDump is like Publish, for a version whose only use is one call of Dump. Such a version of a spilled state
// retains far less memory.
func (m *Machine) PublishForDump() *Version { return m.publish((*state.Store).PublishForDump) }
