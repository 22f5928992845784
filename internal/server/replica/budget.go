package replica

import "cmp"

// Budget divides a node's memory among what it holds besides the replicated state. The state's
// own bounds follow its quota (luafsm/quota.go), so that all replicas agree on them.
// docs/OPERATIONS.md lists both, and a test of package node keeps their sum below the memory.
type Budget struct {
	Connections int64 // buffers and goroutines of client connections
	Requests    int64 // requests that are arriving, and HTTP bodies
	Queues      int64 // requests that wait for the loop, the log or a reader
	Log         int64 // log entries
	Peers       int64 // messages from and to other members
	Queries     int64 // what running queries have allocated
	Responses   int64 // responses that clients have not read
	Versions    int64 // overwritten data that cursors, queries and snapshots still read
	Watches     int64 // changes and events on their way to watchers
	Snapshots   int64 // snapshot files, on a node without a data directory
}

// assumedMemory stands in for the memory of a node that does not know it.
const assumedMemory = 12800 << 20

// NewBudget returns the budget of a node with so many bytes of memory, 0 if that is unknown.
func NewBudget(memory int64, d Durability) Budget {
	percent := cmp.Or(memory, assumedMemory) / 100
	b, flexible := Budget{}, percent
	if d == Memory { // the holders that only buy throughput make room for a snapshot
		b.Snapshots, flexible = 28*percent, percent/2
	}
	b.Requests, b.Responses, b.Watches, b.Queries = 4*percent, 4*percent, 3*percent, 6*percent
	b.Connections, b.Log, b.Versions, b.Queues, b.Peers = 10*flexible, 10*flexible, 5*flexible, 4*flexible, 3*flexible
	return b
}

// Queue is the bound of each of the queues that a request passes, in bytes.
func (b *Budget) Queue() int { return int(min(max(b.Queues/4, BatchBytesMax), OpenBytesMax)) }
