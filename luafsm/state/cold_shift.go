package state

import lua "github.com/yuin/gopher-lua"

// An Insert or Remove reads and rewrites every page behind its position. While Store.Copied is set, it is charged as if
// all those values were cold. These numbers are part of the machine version.
const (
	// coldShiftFactor is the cost of shifting a cold byte, in bytes hashed.
	coldShiftFactor = 4
	// Each entry of a table counts coldEntryBytes besides its strings.
	coldEntryBytes = 16
)

// coldShiftCost is Rehash for a list that may be cold. It reads no more than most pays for.
func (t *Table) coldShiftCost(pos int, most uint64) (cost uint64) {
	s := t.Store()
	c, view := t.at(nil), s.currentView()
	var paced uint64 // the cost at the last call of Pace
	for i := max(pos, 1); i <= c.len() && cost <= most; i++ {
		cost += coldShiftFactor * uint64(rehashBytes+coldBytes(c.index(i), view, coldEntryMax))
		if cost-paced >= coldShiftFactor*pacedCopyBytes && s.Pace != nil { // each read leaves a copy as garbage
			paced = cost
			s.Pace()
		}
	}
	return cost
}

// CopyBytes returns about the memory that the writer's handle for t holds if t is cold. It depends on t's content alone.
func (t *Table) CopyBytes() int { return coldBytes(t, nil, coldEntryMax) }

// coldBytes returns the length of a string, or about that of a table. It counts a table only up to most, since a
// larger one lies in no page, and a call may have made a cycle.
func coldBytes(v lua.LValue, view *Version, most int) (bytes int) {
	t, isTable := readableTable(view, v)
	if !isTable {
		text, _ := v.(lua.LString)
		return len(text)
	}
	t.Peek(view, func(k, v lua.LValue) bool {
		name, _ := k.(lua.LString)
		bytes += coldEntryBytes + len(name)
		if bytes < most {
			bytes += coldBytes(v, view, most-bytes)
		}
		return bytes < most
	})
	return min(bytes, most)
}
