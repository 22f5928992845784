package rehearsal

import (
	lua "github.com/yuin/gopher-lua"
)

// Most migrations add fields or rename them. Their differences alone show that no value disappears, which saves
// arranging two whole states in a sheet.

// moves follows the differences between the states before and after a migration.
type moves struct {
	words     map[lua.LValue]bool // see sheet
	valuesMax int                 // limits removed and written together

	removed []uint64            // the hashes of the values that are removed or overwritten
	written map[uint64]struct{} // the hashes of the new values, as far as they fit
	unclear bool                // a table or a row is gone, or too many values are
}

func newMoves(words map[lua.LValue]bool, valuesMax int) *moves {
	return &moves{words: words, valuesMax: valuesMax, written: map[uint64]struct{}{}}
}

// add records that the value at a path differs.
func (m *moves) add(path []lua.LValue, old, now lua.LValue) {
	if m.unclear {
		return
	}
	hasRoom := len(m.removed)+len(m.written) < m.valuesMax
	if hasRoom && isScalar(now) && !sameValue(now, old) {
		m.written[chain(0, now)] = struct{}{}
	}
	if old == lua.LNil {
		return
	}
	removesRow := now == lua.LNil && !m.words[path[len(path)-1]]
	if removesRow || !isScalar(old) || !hasRoom {
		m.unclear = true
		return
	}
	m.removed = append(m.removed, chain(0, old))
}

// onlyAdds reports whether all old values certainly stay where they were.
func (m *moves) onlyAdds() bool { return !m.unclear && len(m.removed) == 0 }

// keepsAll reports whether sheet.disappeared would certainly find nothing.
func (m *moves) keepsAll() bool {
	for _, hash := range m.removed {
		if _, found := m.written[hash]; !found {
			return false
		}
	}
	return !m.unclear
}

func isScalar(v lua.LValue) bool {
	switch v.(type) {
	case lua.LString, lua.LNumber, lua.LBool:
		return true
	}
	return false
}
