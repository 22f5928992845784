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
	m.clock = toMs
	machine := m.store.Section(sectionMachine)
	sure(machine.SetString("clock", lua.LNumber(toMs)), machine.SetString(keySteppedTimer, lua.LNil))
	moveClock(machine, keyRoomSince, byMs)
	m.commit()
	m.moveTimers(byMs, moved)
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
	inBatches(m, m.timerIDs(sectionTimers, sectionParked, sectionFailed), func(id int64) {
		t := m.takeTimer(id)
		if t.record == nil { // in a malformed dump
			return
		}
		t.due = max(t.due+byMs, 0)
		moveClock(t.record, "due", byMs)
		moveClock(t.record, "failed", byMs)
		if set := timerSet(t.record); len(moved[set.Object]) > 0 {
			sure(t.record.SetString("args", lua.LString(replaceNumbers(set.Args, moved[set.Object]))))
		}
		m.placeTimer(t)
	})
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
