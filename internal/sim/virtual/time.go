package virtual

import (
	"container/heap"
	"math"
	"slices"
	"time"
)

// Time is a virtual clock with an event queue. It advances only in Step, StepBy and Skip.
type Time struct {
	Now    time.Duration // time since the start
	Count  int           // number of events run
	seq    uint64
	events queue
}

// An Event is a scheduled function call.
type Event struct {
	at    time.Duration
	seq   uint64 // orders simultaneous events by creation
	run   func() // nil after Stop
	alarm bool   // Skip does not postpone the event
}

func (e *Event) Stop() { e.run = nil }

// After schedules a function to run after a delay.
func (t *Time) After(delay time.Duration, run func()) *Event {
	t.seq++
	e := &Event{at: t.Now + max(delay, 0), seq: t.seq, run: run}
	heap.Push(&t.events, e)
	return e
}

// Alarm is like After, for an event that keeps its time when the clock skips.
func (t *Time) Alarm(delay time.Duration, run func()) *Event {
	e := t.After(delay, run)
	e.alarm = true
	return e
}

// NextAlarm returns the time of the next alarm, or the greatest time if there is none.
func (t *Time) NextAlarm() time.Duration {
	next := time.Duration(math.MaxInt64)
	for _, e := range t.events {
		if e.alarm && e.run != nil {
			next = min(next, e.at)
		}
	}
	return next
}

// Skip advances the clock by d, which must not pass NextAlarm, and postpones all events other than
// alarms by d.
func (t *Time) Skip(d time.Duration) {
	t.Now += d
	t.events = slices.DeleteFunc(t.events, func(e *Event) bool { return e.run == nil })
	for _, e := range t.events {
		if !e.alarm {
			e.at += d
		}
	}
	heap.Init(&t.events)
}

// Step advances the clock to the next event and runs it. It returns false if there is none.
func (t *Time) Step() bool {
	for len(t.events) > 0 {
		e := heap.Pop(&t.events).(*Event)
		if e.run != nil {
			t.Now = e.at
			t.Count++
			e.run()
			return true
		}
	}
	return false
}

// StepBy is like Step, but has a deadline. If no event is due by then, StepBy advances the
// clock to the deadline and returns false.
func (t *Time) StepBy(end time.Duration) bool {
	for len(t.events) > 0 && t.events[0].run == nil {
		heap.Pop(&t.events)
	}
	if len(t.events) > 0 && t.events[0].at <= end {
		return t.Step()
	}
	t.Now = max(t.Now, end)
	return false
}

type queue []*Event

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	return q[i].at < q[j].at || (q[i].at == q[j].at && q[i].seq < q[j].seq)
}
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)   { *q = append(*q, x.(*Event)) }
func (q *queue) Pop() any {
	old := *q
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	return e
}
