package luafsm

import (
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A timerStore is the part of the timerTable that scripts reach too. Its methods insert and remove are
// the only ways into and out of the sections of timers, so the indexes always agree with those.
//
// Scripts are charged for these writes. Changing them needs a new machine version.
type timerStore struct {
	store  *state.Store
	limits *limits
}

func (tt *timerTable) storage() timerStore { return timerStore{tt.store, tt.limits} }

func (x *exec) timerStorage() timerStore { return timerStore{x.store, x.limits} }

// A placedTimer is a timer's record, and its place in the state.
type placedTimer struct {
	id      int64
	due     int64 // needed only in sectionTimers
	section string
	record  *state.Table
	isNew   bool // inserting it advances the cluster's counter to id
}

// insert adds a timer to its section and to the indexes.
func (s timerStore) insert(t placedTimer) {
	section := s.store.Section(t.section)
	if t.section == sectionTimers {
		key := timeKey(t.due, t.id)
		must(section.SetString(key, t.record))
		must(section.SetItem(float64(t.id), lua.LString(key)))
	} else {
		must(section.Set(lua.LNumber(t.id), t.record))
	}
	if t.isNew {
		must(s.store.Section(sectionMachine).SetString("timer", lua.LNumber(t.id)))
	}
	s.index(t, true)
}

// remove deletes a timer from a section and from the indexes, and returns its record, which only a malformed
// dump lacks. entry is what the section has under the id: a pending timer's timeKey, or any other's record.
func (s timerStore) remove(name string, id int64, entry lua.LValue) *state.Table {
	section := s.store.Section(name)
	must(section.Set(lua.LNumber(id), lua.LNil))
	if key, pending := entry.(lua.LString); pending {
		entry = section.Get(nil, key)
		must(section.SetString(string(key), lua.LNil))
	}
	record, ok := state.TableOf(entry)
	if ok {
		s.index(placedTimer{id: id, section: name, record: record}, false)
	}
	return record
}

// record returns a timer's record and the section that has it, or nil and "".
func (s timerStore) record(id int64) (record *state.Table, section string) {
	for _, section := range []string{sectionTimers, sectionParked, sectionFailed} {
		timers := s.store.Section(section)
		value := timers.Get(nil, lua.LNumber(id))
		if key, pending := value.(lua.LString); pending {
			value = timers.Get(nil, key)
		}
		if record, ok := state.TableOf(value); ok {
			return record, section
		}
	}
	return nil, ""
}

// take removes the timer with the given id from any section, and returns it. The record is nil if there is none.
func (s timerStore) take(id int64) placedTimer {
	for _, section := range []string{sectionTimers, sectionParked, sectionFailed} {
		entry := s.store.Section(section).Get(nil, lua.LNumber(id))
		if entry == lua.LNil {
			continue
		}
		if record := s.remove(section, id, entry); record != nil {
			key, _ := entry.(lua.LString)
			due, _, _ := readTimeKey(string(key))
			return placedTimer{id: id, due: due, section: section, record: record}
		}
	}
	return placedTimer{id: id}
}

// index adds a timer to each index that must list it or, if exists is false, removes it from them.
func (s timerStore) index(t placedTimer, exists bool) {
	listed := lua.LValue(lua.LNil)
	if exists {
		listed = lua.LTrue
	}
	object := textOf(t.record, nil, "object")
	s.noteOwner(object, t.id, listed)
	if alias := numberOf(t.record, nil, "alias"); alias != 0 {
		id := lua.LValue(lua.LNil)
		if exists {
			id = lua.LNumber(t.id)
		}
		must(s.store.Section(sectionAliases).SetString(ownerKey(object, alias), id))
	}
	switch t.section {
	case sectionFailed:
		s.noteFailed(t.id, t.record, exists)
	case sectionParked:
		if waits := textOf(t.record, nil, "waits"); waits != "" {
			must(s.store.Section(sectionTimerWaits).SetString(ownerKey(waits, t.id), listed))
		}
	}
}

// noteOwner adds a timer to its object's timer list, or removes it if the last argument is
// LNil. The script is not charged, so that timers cost the same as in machine versions that
// lack these lists.
func (s timerStore) noteOwner(object string, id int64, listed lua.LValue) {
	if s.limits.has(quirkTimersLost) {
		return
	}
	uncharged(s.store, func() { must(s.store.Section(sectionTimerOwners).SetString(ownerKey(object, id), listed)) })
}
