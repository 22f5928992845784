package rehearsal

import (
	"fmt"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// effects summarises timers and events, which a comparison of objects leaves out. Its keys
// describe a group, such as the timers of one method.
type effects map[string]effect

type effect struct {
	count int
	hash  uint64 // of the details, in any order
}

var effectSeed = maphash.MakeSeed()

func (e effects) add(group, details string) {
	e[group] = effect{e[group].count + 1, e[group].hash + maphash.String(effectSeed, details)}
}

func timerGroup(t command.TimerSet) string { return "timers of " + t.Object + ":" + t.Method }

func pendingTimers(m *luafsm.Machine) (timers []command.TimerSet) {
	for _, id := range m.TimerIDs() {
		t, _ := m.Timer(id)
		timers = append(timers, t)
	}
	return timers
}

// timersOf summarises the timers of the objects that are keys of timed. Their due times count only
// if the key's value is true.
func timersOf(timers []command.TimerSet, timed map[string]bool) effects {
	e := effects{}
	for _, t := range timers {
		withTime, wanted := timed[t.Object]
		if !withTime {
			t.Due = 0
		}
		if wanted {
			e.add(timerGroup(t), fmt.Sprint(t.Due, t.Args))
		}
	}
	return e
}

// timersSet counts, by object, the pending timers of m that are newer than the one with the id last.
func timersSet(m *luafsm.Machine, last int64) map[string]int {
	set := map[string]int{}
	for _, id := range m.TimerIDs() {
		t, _ := m.Timer(id)
		if id > last {
			set[t.Object]++
		}
	}
	return set
}

// A firing collects the effects of the timers that fire on a machine.
type firing struct {
	machine *luafsm.Machine
	effects effects
	events  int
}

func newFiring(m *luafsm.Machine) *firing { return &firing{machine: m, effects: effects{}} }

// run is Machine.FireTimers. It adds the events, and the timers that are pending afterwards, both
// with their order.
func (f *firing) run(each func(t command.TimerSet, failure []byte) error) (blocked int, err error) {
	blocked, err = f.machine.FireTimers(func(t command.TimerSet, failure []byte) error {
		if failure == nil {
			for _, event := range f.machine.Emitted() {
				f.events++
				f.effects.add(fmt.Sprintf("events %q from %s", event.Topic, event.Object), fmt.Sprintf("%d %s", f.events, event.Values))
			}
		}
		return each(t, failure)
	})
	due, position := int64(0), 0 // among the timers with that due time
	for _, t := range pendingTimers(f.machine) {
		position++
		if t.Due != due {
			due, position = t.Due, 0
		}
		f.effects.add(timerGroup(t), fmt.Sprint(t.Due, position, t.Args))
	}
	return blocked, err
}

// effectsShown limits the groups that differences describes.
const effectsShown = 10

// differences describes how other differs from e, as lines like those of luafsm.Summarize.
func (e effects) differences(other effects) (lines []string) {
	groups := maps.Clone(e)
	maps.Copy(groups, other)
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		switch was, is := e[group], other[group]; {
		case was.count != is.count:
			lines = append(lines, fmt.Sprintf("  %s: %d -> %d", group, was.count, is.count))
		case was.hash != is.hash:
			lines = append(lines, fmt.Sprintf("  %s: other times or values", group))
		}
	}
	if more := len(lines) - effectsShown; more > 0 {
		lines = append(lines[:effectsShown], fmt.Sprintf("  and %d more kinds of timers and events", more))
	}
	return lines
}
