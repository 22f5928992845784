package luafsm

import (
	"math"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// ResetClock sets the log clock to toMs, bypassing the log, in a state that will bootstrap
// a new cluster. Call Rebase first, to end the sessions. Timers keep their remaining time.
//
// The machine cannot know which numbers in an object's state are timestamps. The times map
// lists them by script name, as paths such as "held.*.expires", where * matches any key.
// These numbers are shifted with the clock. So is any timer argument that equals one of its
// object's timestamps.
func (m *Machine) ResetClock(toMs int64, times map[string][]string) {
	byMs := toMs - m.clock
	moved := map[string]map[float64]float64{} // by object: old time -> new time
	m.begin()
	for _, name := range m.roots.names() {
		o := m.roots.named(name)
		d := m.prog.class(o)
		if d == nil || times[d.script] == nil {
			continue
		}
		moved[name] = map[float64]float64{}
		for _, path := range times[d.script] {
			moveTimes(o.table, strings.Split(path, "."), byMs, moved[name])
		}
	}
	m.moveTimers(byMs, moved)
	m.clock = toMs
	machine := m.store.Section(sectionMachine)
	sure(machine.SetString("clock", lua.LNumber(toMs)), machine.SetString(keySteppedTimer, lua.LNil))
	moveClock(machine, keyRoomSince, byMs)
	m.commit()
}

// moveTimes shifts the times at a path below t. It records their old and new values in the
// moved map.
func moveTimes(t *state.Table, path []string, byMs int64, moved map[float64]float64) {
	if len(path) == 1 {
		if at, ok := t.GetString(nil, path[0]).(lua.LNumber); ok {
			to := shiftedTime(float64(at), byMs)
			moved[float64(at)] = to
			sure(t.SetString(path[0], lua.LNumber(to)))
		}
		return
	}
	t.Each(nil, func(k, v lua.LValue) bool {
		if inner, ok := state.TableOf(v); ok && (path[0] == "*" || k == lua.LString(path[0])) {
			moveTimes(inner, path[1:], byMs, moved)
		}
		return true
	})
}

// shiftedTime shifts a time in seconds. The result is the value of now() in the millisecond in
// which the shifted clock reaches that time. Adding seconds in floating point could round
// up instead, and a timer would then find that its deadline has not come yet.
func shiftedTime(seconds float64, byMs int64) float64 {
	ms := math.Round(seconds * 1000)
	if ms/1000 < seconds {
		ms++
	}
	return (ms + float64(byMs)) / 1000
}

// moveClock shifts a log clock field of an internal table, if the field is present.
func moveClock(t *state.Table, field string, byMs int64) {
	if t.GetString(nil, field) != lua.LNil {
		sure(t.SetString(field, lua.LNumber(max(numberOf(t, nil, field)+byMs, 0))))
	}
}

// moveTimers shifts the due time of every timer, including failed and parked ones.
func (m *Machine) moveTimers(byMs int64, moved map[string]map[float64]float64) {
	type timer struct {
		due, id int64
		value   lua.LValue
	}
	var all []timer
	timers := m.store.Section(sectionTimers)
	timers.Each(nil, func(k, v lua.LValue) bool {
		key, _ := k.(lua.LString)
		if due, id, ok := readTimeKey(string(key)); ok {
			all = append(all, timer{due, id, v})
		}
		return true
	})
	for _, t := range all {
		key := timeKey(max(t.due+byMs, 0), t.id)
		sure(timers.SetString(timeKey(t.due, t.id), lua.LNil), timers.SetString(key, t.value), timers.Set(lua.LNumber(t.id), lua.LString(key)))
	}
	for _, section := range []string{sectionTimers, sectionParked, sectionFailed} {
		eachTimer(m.store.Section(section), nil, func(id int64, t *state.Table) bool {
			moveClock(t, "due", byMs)
			moveClock(t, "failed", byMs)
			if set := timerSet(t); len(moved[set.Object]) > 0 {
				m.replaceArgs(id, t, section, replaceNumbers(set.Args, moved[set.Object]))
			}
			return true
		})
	}
}

// replaceArgs sets a timer's arguments. A failed timer's weight depends on their length.
func (m *Machine) replaceArgs(id int64, t *state.Table, section string, args []byte) {
	if section != sectionFailed {
		sure(t.SetString("args", lua.LString(args)))
		return
	}
	noteFailed(m.store, m.limits, id, t, false)
	sure(t.SetString("args", lua.LString(args)))
	noteFailed(m.store, m.limits, id, t, true)
	m.noExcess = false
}

// replaceNumbers replaces each number in an encoded array that is a key of the given map
// with the corresponding value.
func replaceNumbers(array []byte, with map[float64]float64) []byte {
	r := codec.NewReader(array)
	n := r.Len()
	out := codec.AppendArrayLen(nil, n)
	for i := 0; i < n && r.Err() == nil; i++ {
		raw := r.Raw()
		d := codec.NewDecoder(raw)
		number, err := d.Number()
		if to, ok := with[number]; ok && err == nil {
			raw = codec.AppendNumber(nil, to)
		}
		out = append(out, raw...)
	}
	if r.End() != nil {
		return array
	}
	return out
}
