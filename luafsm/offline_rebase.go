package luafsm

import (
	"fmt"
	"math"

	"github.com/syncsh/syncsh/luafsm/state"
	"github.com/syncsh/syncsh/raft"
	lua "github.com/yuin/gopher-lua"
)

// sectionGaps records the log index ranges that restores have skipped. It maps the last
// index before each gap to the first index after it.
const sectionGaps = "gaps"

// Rebase prepares the state to bootstrap a new cluster, bypassing the log. It ends all
// sessions and an unfinished load, and adds skip to the log index and to the event and timer counters.
//
// The old cluster may have continued past this state, and clients may still hold numbers
// that it issued. skip must be large enough that those numbers are never issued again. If a
// built-in object's counter is ahead of the log, Rebase adds its lead to skip.
func (m *Machine) Rebase(skip uint64) error {
	skip += min(m.loads.counterLead(), math.MaxUint64-skip)
	machine := m.store.Section(sectionMachine)
	ring, timer := readRing(machine, nil), uint64(numberOf(machine, nil, "timer"))
	if last := max(uint64(m.index), ring.last, timer); skip > serialMax/2 || last > serialMax/2-skip {
		return fmt.Errorf("luafsm: cannot advance indexes and ids by %d from %d: they would come too close to 2^53, the limit of exact integers in Lua", skip, last)
	}
	m.begin()
	events := m.store.Section(sectionEvents)
	for seq := ring.last; seq >= ring.first; seq-- {
		event := events.Get(nil, lua.LNumber(seq))
		must(events.Set(lua.LNumber(seq), lua.LNil), events.Set(lua.LNumber(seq+skip), event))
	}
	ring.first, ring.last = ring.first+skip, ring.last+skip
	from := m.index
	m.index += raft.Index(skip)
	m.described = uint64(m.index)
	must(ring.write(machine), machine.SetString("timer", lua.LNumber(timer+skip)), machine.SetString("index", lua.LNumber(m.index)),
		machine.SetString("session_bytes", lua.LNil), m.store.Section(sectionGaps).Set(lua.LNumber(from), lua.LNumber(m.index)))
	empty(m.store.Section(sectionSessions))
	empty(m.store.Section(sectionOwned))
	empty(m.store.Section(sectionOwners))
	m.commit()
	m.capState(false) // the new cluster has other voters
	m.loads.discard()
	m.builds.unstageAll()
	return nil
}

func empty(section *state.Table) {
	for r := section.Range(nil, lua.LNil, true); ; {
		k, _, ok := r.Next()
		if !ok {
			return
		}
		must(section.Set(k, lua.LNil))
	}
}

// skippedByRestores returns the sum of the arguments of all earlier calls to Rebase.
func (m *Machine) skippedByRestores() (sum uint64) {
	for r := m.store.Section(sectionGaps).Range(nil, lua.LNil, false); ; {
		k, value, ok := r.Next()
		if !ok {
			return sum
		}
		from, _ := k.(lua.LNumber)
		to, _ := value.(lua.LNumber)
		sum += uint64(max(to-from, 0))
	}
}

// Skipped reports whether index lies in a range that a restore skipped. Such an index can
// only have come from the old cluster. before and after are the indexes on either side of
// the range.
func (v *Version) Skipped(index raft.Index) (before, after raft.Index, skipped bool) {
	gaps := v.state.Section(sectionGaps)
	if gaps == nil {
		return 0, 0, false
	}
	r := gaps.Range(v.state, lua.LNumber(index), true)
	k, value, _ := r.Next()
	from, _ := k.(lua.LNumber)
	to, _ := value.(lua.LNumber)
	return raft.Index(from), raft.Index(to), raft.Index(from) < index && index < raft.Index(to)
}
