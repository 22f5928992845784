package replica

import (
	"cmp"
	"slices"

	"github.com/syncsh/syncsh/raft"
)

// Budget divides a node's memory among what it holds. The bounds of the replicated
// state follow its quota (luafsm/quota.go), so that all replicas agree on them.
// docs/OPERATIONS.md lists both, and a test of package node keeps their sum below the memory.
type Budget struct {
	State       int64 // the default quota, were this the smallest voter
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
	b, flexible := Budget{State: memory / quotaShare}, percent
	if d == Memory { // the holders that only buy throughput make room for a snapshot
		b.Snapshots, flexible = 28*percent, percent/2
	}
	b.Requests, b.Responses, b.Watches, b.Queries = 4*percent, 4*percent, 3*percent, 6*percent
	b.Connections, b.Log, b.Versions, b.Queues, b.Peers = 10*flexible, 10*flexible, 5*flexible, 4*flexible, 3*flexible
	return b
}

// queues is how many bounds of Queue bytes there are: one for the host's inbox, two for
// admission or forwarding, two for reads and one for dry runs.
const queues = 6

// Queue is the bound of each of the queues that a request passes, in bytes.
func (b *Budget) Queue() int { return int(min(max(b.Queues/queues, BatchBytesMax), OpenBytesMax)) }

// SnapshotDue is the size of the log at which a snapshot starts. The rest of the log's share
// is for what arrives while it is written.
func (b *Budget) SnapshotDue() uint64 { return uint64(min(b.Log*5/8, 256<<20)) }

// unapplied bounds the committed entries that wait for the applier, and the uncommitted ones.
func (b *Budget) unapplied() uint64 { return uint64(min(b.Log/4, UnappliedBytesMax)) }

// limit scales down what raft keeps and sends.
func (b *Budget) limit(c *raft.Config) {
	const chunkBytes = 256 << 10
	c.UncommittedBytesMax = b.unapplied()
	c.CompactKeepBytes, c.CompactHoldBytes = uint64(min(b.Log/8, 16<<20)), uint64(min(b.Log/2, 64<<20))
	c.InflightBytesMax = uint64(min(max(b.Peers/4, BatchBytesMax), 16<<20))
	c.SnapshotChunkBytes, c.SnapshotChunksInflightMax = chunkBytes, int(min(c.InflightBytesMax/chunkBytes, 16))
}

// logFull reports whether new entries have to wait for a snapshot that is being written, or
// that has failed.
func (r *Replica) logFull() bool {
	return (r.dumping || r.dumpWait > 0) && r.raft.LogBytes() > uint64(r.budget.Log)
}

// dumpBreaksTransfer reports whether a snapshot that is merely due should wait: it would take
// the place of the one in memory that a follower is receiving.
func (r *Replica) dumpBreaksTransfer() bool {
	return r.budget.Snapshots > 0 && r.snapshot.Bytes > r.budget.snapshotsKept()/2 && r.raft.LogBytes() < r.cfg.SnapshotBytes &&
		slices.ContainsFunc(r.raft.Status().Followers, func(f raft.FollowerStatus) bool { return f.Alive && f.State == "snapshot" })
}

// snapshotsKept is how many bytes of older snapshots may stay in memory beside a new one.
func (b *Budget) snapshotsKept() uint64 { return uint64(b.Snapshots / 8) }

// QueuedBytes is the size of the requests that wait in the replica.
func (r *Replica) QueuedBytes() int {
	return r.admission.queued.bytes + r.forwarding.held.bytes + r.reads.bytes + r.dryRuns.bytes + r.upgrades.bytes.bytes
}
