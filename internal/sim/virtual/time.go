package virtual

import (
	"container/heap"
	"time"
)

// Time is a virtual clock with an event queue. It advances only in Step and StepBy.
type Time struct {
	Now    time.Duration // time since the start
	Count  int           // number of events run
	seq    uint64
	events queue
}

// An Event is a scheduled function call.
type Event struct {
	at  time.Duration
	seq uint64 // orders simultaneous events by creation
	run func() // nil after Stop
}

func (e *Event) Stop() { e.run = nil }

// After schedules a function to run after a delay.
func (t *Time) After(delay time.Duration, run func()) *Event {
	t.seq++
	e := &Event{t.Now + max(delay, 0), t.seq, run}
	heap.Push(&t.events, e)
	return e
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
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].seq < q[j].seq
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
