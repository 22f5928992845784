package luafsm

import (
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// Rows that have failed at a full quota are retried early once there is more room, along with the timers that wait for
// room (timer_waits.go). The room may be too little, and millions of rows must not fail again whenever a few bytes are
// freed. So an early round is given up after a few failures. The index then continues where it was, and its regular
// retry keeps its time.
const (
	earlyFailuresMax = 10

	// keyRoomIndexes is the key, in the "machine" section, of the number of failures that have gained fieldNeedsRoom
	// since the last early retry.
	keyRoomIndexes = "room_indexes"

	// These are fields of a failure.
	fieldNeedsRoom = "room"   // true if a row has failed at the quota since the last early round began
	fieldResume    = "resume" // in an early round, the value of "tried" that it has replaced
	fieldSpare     = "spare"  // in an early round, the failures that are left
)

// rowNeedsRoom reports whether the call of a row, which has just failed, should be retried when there is more room.
func (m *Machine) rowNeedsRoom() bool {
	return m.blocker() == waitRoom && !m.limits.Has(quirk.RowsIgnoreRoom)
}

// noteNeedsRoom marks a failure for the next early retry, within a transaction.
func (m *Machine) noteNeedsRoom(failure *state.Table) {
	if failure.GetString(nil, fieldNeedsRoom) == lua.LNil {
		must(failure.SetString(fieldNeedsRoom, lua.LTrue))
		m.increment(keyRoomIndexes)
	}
}

// beginEarlyRounds retries the rows of each failure that is marked, in transactions of its own.
func (m *Machine) beginEarlyRounds() {
	m.timers.finish(m.obstacleIDs(fieldFailure), func(id int64) {
		failure := m.deadlines().obstacle(id)
		if failure == nil || failure.GetString(nil, fieldNeedsRoom) == lua.LNil {
			return
		}
		must(failure.SetString(fieldNeedsRoom, lua.LNil))
		if tried := textOf(failure, nil, "tried"); tried != "" { // otherwise a round is about to begin anyway
			must(failure.SetString(fieldResume, lua.LString(max(tried, textOf(failure, nil, fieldResume)))),
				failure.SetString(fieldSpare, lua.LNumber(earlyFailuresMax)),
				failure.SetString("tried", lua.LNil))
			m.armIndex(textOf(failure, nil, "index"))
		}
	})
}

// failsEarly reports whether an entry that has failed belongs to an early round.
func failsEarly(failure *state.Table, entry string) bool {
	return entry <= textOf(failure, nil, fieldResume)
}

// noteEarlyFailure counts such an entry, and returns the new value of "tried".
func noteEarlyFailure(failure *state.Table, entry string) (tried string) {
	if spare := numberOf(failure, nil, fieldSpare) - 1; spare > 0 {
		must(failure.SetString(fieldSpare, lua.LNumber(spare)))
		return entry
	}
	tried = textOf(failure, nil, fieldResume)
	endEarlyRound(failure)
	return tried
}

func endEarlyRound(failure *state.Table) {
	must(failure.SetString(fieldResume, lua.LNil), failure.SetString(fieldSpare, lua.LNil))
}
