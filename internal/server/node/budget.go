package node

import (
	"sync/atomic"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

// A Holder counts the bytes of one part of the node's memory budget. Add and Load change and
// read the count regardless of the limit. Any goroutine may use it.
type Holder struct {
	atomic.Int64
	limit atomic.Int64
	shed  atomic.Uint64
}

// NewHolder returns a holder that belongs to no node.
func NewHolder(limit int64) *Holder {
	h := new(Holder)
	h.limit.Store(limit)
	return h
}

// Limit is the holder's share of the memory, in bytes.
func (h *Holder) Limit() int64 { return h.limit.Load() }

// Shed records that something was refused or evicted because of the limit.
func (h *Holder) Shed() { h.shed.Add(1) }

// Take adds n bytes if they fit, and reports whether they do. Add(-n) returns them.
func (h *Holder) Take(n int64) bool {
	if h.Add(n) <= h.Limit() || n <= 0 {
		return true
	}
	h.Add(-n)
	h.Shed()
	return false
}

// Admits reports whether n bytes that exist already may be added. A holder that is mostly
// empty admits any size, so that nothing is too large for ever.
func (h *Holder) Admits(n int) bool {
	if used := h.Load(); used+int64(n) <= h.Limit() || used < h.Limit()/4 {
		return true
	}
	h.Shed()
	return false
}

// holders are the parts of replica.Budget that the node counts itself.
type holders struct {
	budget    replica.Budget
	arriving  Holder                        // Requests
	unfetched Holder                        // Responses
	watching  Holder                        // Watches
	querying  Holder                        // Queries
	retained  Holder                        // Versions
	peering   Holder                        // Peers
	machine   atomic.Pointer[luafsm.Memory] // as the applier reported it last
	entering  Holder                        // messages of peers that are arriving
}

// Requests counts the requests that are arriving, and the bodies of HTTP requests in progress.
func (h *holders) Requests() *Holder { return &h.arriving }

// Responses counts the responses that clients have not read.
func (h *holders) Responses() *Holder { return &h.unfetched }

// WatchBuffers counts what is on its way to watchers.
func (h *holders) WatchBuffers() *Holder { return &h.watching }

const (
	// connectionBytes is what an idle client connection takes in buffers and stacks.
	connectionBytes = 32 << 10
	// requestsBytesMin lets the largest deploy arrive on the smallest node.
	requestsBytesMin = 8 << 20
	// enteringBytesMax only guards against faulty members. It does not follow the memory,
	// because a follower has to accept every entry that its leader has.
	enteringBytesMax = 256 << 20
)

// connectionsMax is how many client connections the budget has room for.
func (h *holders) connectionsMax() int { return int(max(h.budget.Connections/connectionBytes, 64)) }

func (h *holders) setBudget(b replica.Budget) {
	h.budget = b
	h.arriving.limit.Store(max(b.Requests, requestsBytesMin))
	h.unfetched.limit.Store(b.Responses)
	h.watching.limit.Store(b.Watches)
	h.querying.limit.Store(b.Queries)
	h.retained.limit.Store(b.Versions)
	h.peering.limit.Store(b.Peers)
	h.entering.limit.Store(enteringBytesMax)
}

// account runs on the applier's goroutine. It publishes what the machine holds, and adapts the
// limits that depend on it.
func (h *holders) account(a *replica.Applier) {
	m, b := a.Memory(), &h.budget
	h.machine.Store(&m)
	// Whatever the settings allow one request must fit.
	message := m.MessageBytes + m.MessageBytes/4
	h.arriving.limit.Store(max(b.Requests, message, requestsBytesMin))
	h.unfetched.limit.Store(max(b.Responses, message))
	h.querying.limit.Store(max(b.Queries, m.CallBytes))
	// Old versions may use what the state has left of its quota.
	state := m.Holders[0]
	h.retained.limit.Store(b.Versions + max(min(state.Limit, b.State)-state.Bytes, 0))
}

// memory lists the holders for the status.
func (l *loop) memory(logBytes uint64) (list []wire.HolderUsage) {
	if m := l.machine.Load(); m != nil {
		for _, h := range m.Holders {
			list = append(list, wire.HolderUsage(h))
		}
	}
	add := func(name string, h *Holder) {
		list = append(list, wire.HolderUsage{Name: name, Bytes: h.Load(), Limit: h.Limit(), Shed: h.shed.Load()})
	}
	add("versions", &l.retained)
	add("queries", &l.querying)
	add("requests", &l.arriving)
	add("responses", &l.unfetched)
	add("watches", &l.watching)
	add("peers", &l.peering)
	b := &l.budget
	list = append(list,
		wire.HolderUsage{Name: "queues", Bytes: int64(l.replica.QueuedBytes()) + l.readers.bytes.Load(), Limit: b.Queues},
		wire.HolderUsage{Name: "log", Bytes: int64(logBytes), Limit: b.Log},
		wire.HolderUsage{Name: "connections", Bytes: l.clients.Load() * connectionBytes, Limit: b.Connections})
	if b.Snapshots > 0 {
		list = append(list, wire.HolderUsage{Name: "snapshots", Bytes: int64(l.dir.SnapshotBytes()), Limit: b.Snapshots})
	}
	return list
}
