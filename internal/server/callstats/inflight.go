package callstats

import (
	"sync"
	"time"
)

// timedMax bounds the calls of one connection that are timed at once. Further calls are counted but
// not timed.
const timedMax = 1024

// A Call is a call that has no response yet.
type Call struct {
	id     uint64
	began  time.Duration
	count  *counter // nil if the method has no counter yet
	names  string   // the encoded names, if count is nil
	acting string
	// Replicated is set for a call, as opposed to a query.
	Replicated bool
}

// Target returns what is called, and the name that the client acts for.
func (c *Call) Target() (object, method, acting string) {
	if c.count != nil {
		return c.count.object, c.count.method, c.acting
	}
	object, method = SplitNames([]byte(c.names))
	return object, method, c.acting
}

// InFlight holds a connection's open calls, indexed by request id modulo timedMax. It has only
// the pages that are in use, so an idle connection keeps none.
type InFlight [timedMax / pageCalls]*page

const pageCalls = 32

type page struct {
	calls [pageCalls]Call
	used  int
}

var emptyPages = sync.Pool{New: func() any { return new(page) }}

// slotOf returns where a call is stored.
func slotOf(id uint64) (pageIndex, callIndex uint64) {
	return id % timedMax / pageCalls, id % pageCalls
}

// put adds a call if its slot is free, and reports whether it did.
func (o *InFlight) put(call Call) bool {
	at, i := slotOf(call.id)
	if o[at] == nil {
		o[at] = emptyPages.Get().(*page)
	}
	p := o[at]
	if p.calls[i].used() {
		return false
	}
	p.calls[i] = call
	p.used++
	return true
}

// Take removes and returns the call with the given id, if there is one.
func (o *InFlight) Take(id uint64) (call Call, ok bool) {
	at, i := slotOf(id)
	p := o[at]
	if p == nil || p.calls[i].id != id || !p.calls[i].used() {
		return Call{}, false
	}
	call = p.calls[i]
	p.calls[i] = Call{}
	p.used--
	if p.used == 0 {
		o[at] = nil
		emptyPages.Put(p)
	}
	return call, true
}

func (c *Call) used() bool { return c.count != nil || c.names != "" }
