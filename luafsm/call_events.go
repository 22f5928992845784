package luafsm

import (
	"cmp"

	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	lua "github.com/yuin/gopher-lua"
)

// newEvents are events that have their sequence numbers, but are not in the ring yet. Those of consecutive calls in a
// log entry are written together. Scripts cannot see the ring and an entry is applied as a whole, so results and digests
// are the same as if the ring were written after each call.
type newEvents struct {
	encoded []string
	bytes   int       // their total length
	ring    eventRing // as stored; valid unless encoded is empty
	mayWait bool      // an entry is being applied, and nothing looks at the state between its commands
}

// waitingEventsBytes is the size from which new events are written at once.
const waitingEventsBytes = 32 << 10

// keepEvents adds the events of x to the ring, within the open transaction.
func (m *Machine) keepEvents(x *exec) {
	m.numberEvents(x)
	m.writeEvents()
}

// commitWithEvents commits a method's call. If that succeeds, the call's events are bound to reach the ring.
func (m *Machine) commitWithEvents(x *exec) error {
	if len(x.events) == 0 {
		return m.tryCommit()
	}
	if m.limits.Has(quirk.EventsInCall) {
		m.keepEvents(x)
		return m.tryCommit()
	}
	earlier, committed := m.events, false
	defer func() { // the commit's hooks may raise an error
		if !committed {
			clear(m.events.encoded[len(earlier.encoded):])
			m.events = earlier
		}
	}()
	m.numberEvents(x) // before the commit, so that a subscriber gets a call's events before its changes
	if err := m.tryCommit(); err != nil {
		return err
	}
	committed = true
	if !m.events.mayWait || m.events.bytes >= waitingEventsBytes {
		m.flushEvents()
	}
	return nil
}

// numberEvents adds the events of x to the new ones, and shows them to observers.
func (m *Machine) numberEvents(x *exec) {
	all := &m.events
	for _, e := range x.events {
		if len(all.encoded) == 0 {
			all.ring = readRing(m.store.Section(sectionMachine), x.View)
		}
		e.Seq = all.ring.last + uint64(len(all.encoded)) + 1
		e.Prototype = x.prog.prototypeOf(x.roots.named(e.Object), m.limits)
		x.scratch = appendEvent(x.scratch[:0], e)
		all.encoded = append(all.encoded, string(x.scratch))
		all.bytes += len(x.scratch)
		m.rehearsal.noteEvent(e.Seq, x.scratch)
		if m.watches != nil && !m.current.dry {
			m.watches.emitted(e)
		}
	}
}

// flushEvents writes any new events in a transaction of their own.
func (m *Machine) flushEvents() {
	if len(m.events.encoded) > 0 {
		m.begin()
		m.writeEvents()
		m.commit()
	}
}

// writeEvents moves the new events to the ring within the caller's transaction, and evicts old ones.
func (m *Machine) writeEvents() {
	added, r := m.events.encoded, m.events.ring
	if len(added) == 0 {
		return
	}
	m.events.encoded = added[:0]
	m.events.bytes = 0
	defer clear(added)

	events, scaled := m.store.Section(sectionEvents), !m.limits.Has(quirk.FixedBounds)
	sizeMax := m.limits.eventsBytes()
	var evicted lua.LString
	var err error
	for _, text := range added {
		before := r.size()
		r.last++
		r.bytes += len(text)
		err = cmp.Or(err, events.SetItem(float64(r.last), lua.LString(text)))
		// If the limit was lowered, evict only a few old events for each new event, but
		// always enough to keep the ring from growing.
		for dropped := 0; dropped < eventsDropMax || (scaled && r.size() > before); dropped++ {
			if int(r.last-r.first) < m.limits.events && r.bytes <= eventsBytesMax && (!scaled || r.size() <= sizeMax) {
				break
			}
			evicted, _ = events.Get(m.prog.x.View, lua.LNumber(r.first)).(lua.LString)
			err = cmp.Or(err, events.SetItem(float64(r.first), lua.LNil))
			r.bytes -= len(evicted)
			r.first++
		}
	}
	if r.first > m.events.ring.first {
		r.lost = eventIndex(string(evicted))
	}
	must(err, r.write(m.store.Section(sectionMachine)))
}
