package state

import (
	lua "github.com/yuin/gopher-lua"
	"github.com/zeebo/xxh3"
)

// recentStrings interns the short strings of decoded tables. Field names and many values repeat in
// every record, and need only one copy.
type recentStrings [512]struct {
	hash  uint64 // compared first, because the string is seldom in the CPU's cache
	value lua.LValue
}

// intern returns b as a Lua string, which may share its memory with an earlier result.
func (r *recentStrings) intern(b []byte) lua.LValue {
	if len(b) > shapeKeyBytes {
		return lua.LString(b)
	}
	hash := xxh3.Hash(b)
	slot := &r[hash%uint64(len(r))]
	if slot.hash == hash {
		if s, ok := slot.value.(lua.LString); ok && string(s) == string(b) {
			return slot.value
		}
	}
	slot.hash = hash
	slot.value = lua.LString(b)
	return slot.value
}
