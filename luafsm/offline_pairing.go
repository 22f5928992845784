package luafsm

import "slices"

// A timerCall says which method of which object a timer calls.
type timerCall struct{ object, method string }

type pairedTimer struct {
	timerCall
	id int64
}

// A timerPairing records the timers that a Tracer's command sets. In a rerun it also chooses their ids: the nth timer
// for a method gets the id of the original's nth, whatever other timers either run sets before it. The state may store
// that id, so it can't be corrected afterwards. A timer without a partner gets an id that the original has not used.
//
// The machine's counter still counts each timer, so that a rollback to a savepoint shows how many remain.
type timerPairing struct {
	before int64 // the counter when the command began
	set    []pairedTimer

	// These are set in a rerun.
	originals     map[timerCall][]int64
	used          map[timerCall]int
	originalCount int64
}

// follow makes the command a rerun of another, unless that one's timers are unknown.
func (p *timerPairing) follow(original *Effect) {
	p.originalCount = original.TimerAfter - original.TimerBefore
	if original.paired == nil {
		return
	}
	p.originals, p.used = map[timerCall][]int64{}, map[timerCall]int{}
	for _, t := range original.paired {
		p.originals[t.timerCall] = append(p.originals[t.timerCall], t.id)
	}
}

// issue returns the id of a new timer, given the counter's next value. p may be nil.
func (p *timerPairing) issue(next int64, call timerCall) (id int64) {
	if p == nil || next <= p.before || next-p.before > int64(len(p.set))+1 {
		return next
	}
	kept := next - p.before - 1
	id = next
	if p.originals != nil {
		for _, rolledBack := range p.set[kept:] {
			p.used[rolledBack.timerCall]--
		}
		id = next + p.originalCount
		if nth := p.used[call]; nth < len(p.originals[call]) {
			id = p.originals[call][nth]
		}
		p.used[call]++
	}
	p.set = append(p.set[:kept], pairedTimer{call, id})
	return id
}

// first returns the first n timers, or nil if it has not seen that many. p may be nil.
func (p *timerPairing) first(n int64) []pairedTimer {
	if p == nil || n <= 0 || n > int64(len(p.set)) {
		return nil
	}
	return slices.Clone(p.set[:n])
}

// TimersSet returns the ids of the timers that the command has set.
func (e *Effect) TimersSet() (ids []int64) {
	for i := range max(e.TimerAfter-e.TimerBefore, 0) {
		if e.paired == nil {
			ids = append(ids, e.TimerBefore+1+i)
		} else {
			ids = append(ids, e.paired[i].id)
		}
	}
	return ids
}
