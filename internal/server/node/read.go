package node

import (
	"bytes"
	"container/list"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/luafsm"
)

const (
	// readsQueuedMax bounds the queries waiting for a reader, across all clients.
	readsQueuedMax = 1 << 16
	// The pool has at most one reader per readerBytes of Budget.Queries, since each reader
	// may build a large response that the budget does not count.
	readerBytes = 8 << 20
	// The loop copies a query of up to readCloneMax bytes. Otherwise a small query would
	// retain the whole 64 KiB read buffer that it arrived in.
	readCloneMax = 16 << 10
)

// A read is a query waiting for a reader, with the version it will run on.
type read struct {
	version *luafsm.Version
	query   replica.Query
}

// isLost reports whether a query will fail without running, for its deadline or the age of its version.
func (d *read) isLost(n *Node) bool {
	return d.query.Ticket.Deadline <= n.clock.Load() || n.pins.isOutdated(d.version.Index())
}

// readers is the worker pool that runs queries concurrently with the applier. read_turns.go has
// the order in which they run.
type readers struct {
	node    *Node
	workers int
	bytes   atomic.Int64 // size of the queries dispatched by the loop and not yet completed
	cursors cursors
	long    longReads

	mu     sync.Mutex
	wake   sync.Cond // signalled when a client is waiting or the pool closes
	closed bool
	readTurns
}

func newReaders(n *Node) *readers {
	r := &readers{node: n, readTurns: newReadTurns()}
	r.workers = min(runtime.GOMAXPROCS(0), max(int(n.budget.Queries/readerBytes), 2))
	r.wake.L = &r.mu
	r.long.turns = make(chan struct{}, max(r.workers/2, 1))
	r.long.deferred = map[readSender]*list.List{}
	r.long.deferredByID = map[readID]*list.Element{}
	return r
}

func (r *readers) start() {
	for range r.workers {
		r.node.group.Go(r.run)
	}
	r.node.group.Go(func() {
		<-r.node.ctx.Done()
		r.mu.Lock()
		r.closed = true
		r.mu.Unlock()
		r.wake.Broadcast()
	})
}

// admit reports whether the loop may accept a query; if not, it has responded. This
// bounds the memory used when clients send queries faster than the node can serve them.
func (r *readers) admit(q *request) bool {
	// A cancellation can't wait for its turn: by then, another user's query may have the same id.
	if id, ok := command.DecodeCancel(q.req.Payload); ok {
		r.cancel(q.from, id)
		q.from.Reply(q.req.ID, command.AppendOK(nil, 0, nil))
		return false
	}
	size := len(q.req.Payload)
	if !replica.FitsQueue(size, int(r.bytes.Load()), r.node.budget.Queue()) {
		q.from.Reply(q.req.ID, readsBusy)
		return false
	}
	if size <= readCloneMax {
		q.req.Payload = bytes.Clone(q.req.Payload)
	}
	return true
}

// cancel ends a client's query if that is waiting in the pool, or has become a long query.
func (r *readers) cancel(from replica.Replier, id uint64) {
	r.drop(r.long.cancel(from, id))
	r.mu.Lock()
	cancelled := r.readTurns.cancel(from, id)
	r.mu.Unlock()
	r.drop(cancelled)
}

// drop responds to cancelled queries that have left their queue, and releases what they hold.
func (r *readers) drop(cancelled []read) {
	for i := range cancelled {
		d := &cancelled[i]
		d.version.Release()
		r.ended(&d.query)
		d.query.Ticket.To.Reply(d.query.Ticket.ID, errCancelled.Result())
	}
}

var errCancelled = &command.Error{Code: command.CodeTimeout, Message: "the query was cancelled"}

var readsBusy = command.AppendError(nil, 0, command.CodeOverloaded, "too many queries are waiting to run", "", nil)

var (
	errQueriesBusy = &command.Error{Code: command.CodeOverloaded, Message: "the node's query memory is in use by other queries"}
	unreadWaits    = command.AppendError(nil, 0, command.CodeOverloaded, "too many responses are waiting for this client to read them", "", nil)
)

// submitted adds the size of the dispatched queries to r.bytes; r.ended subtracts it.
func (r *readers) submitted(works []replica.Work) {
	for i := range works {
		for j := range works[i].Queries {
			r.bytes.Add(int64(len(works[i].Queries[j].Payload)))
		}
	}
}

func (r *readers) ended(q *replica.Query) { r.bytes.Add(-int64(len(q.Payload))) }

// unqueued returns the number of leading queries whose clients have none in the pool. Those
// may be answered elsewhere without overtaking their client's earlier queries.
func (r *readers) unqueued(queries []replica.Query) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.clients) > 0 {
		for i := range queries {
			if r.clients[queries[i].Ticket.To] != nil {
				return i
			}
		}
	}
	return len(queries)
}

// push queues queries to run on v, and releases the caller's reference to v.
func (r *readers) push(v *luafsm.Version, queries []replica.Query) {
	defer v.Release()
	if len(queries) == 0 {
		return
	}
	var refused []replica.Query
	r.mu.Lock()
	for i, q := range queries {
		if r.queued >= readsQueuedMax {
			refused = queries[i:]
			break
		}
		v.Retain()
		r.add(read{v, q})
	}
	n := min(len(r.waiting), r.workers)
	r.mu.Unlock()
	for range n {
		r.wake.Signal()
	}
	for i := range refused {
		r.ended(&refused[i])
		refused[i].Ticket.To.Reply(refused[i].Ticket.ID, readsBusy)
	}
	if len(refused) > 0 {
		r.node.flushReplies()
	}
}

// take waits for the next client and appends one turn's worth of its queries to turn.
func (r *readers) take(turn []read) (*clientReads, []read) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for !r.hasWaiting() && !r.closed {
		r.wake.Wait()
	}
	if r.closed {
		return nil, nil
	}
	return r.begin(turn)
}

// put ends a client's turn, in which the given queries have run and returned userBytes to users that
// it acts for. The caller must flush the responses.
func (r *readers) put(c *clientReads, done []read, userBytes int) {
	conn, _ := c.from.(*clientConn)
	pauses := conn != nil && userBytes > 0 && conn.hasBacklog()
	r.mu.Lock()
	cancelled := r.end(c, done)
	if pauses {
		r.node.group.Go(func() { r.pause(c, conn, time.Duration(userBytes)*pausePerByte) })
	} else if r.requeue(c) {
		r.wake.Signal()
	}
	r.mu.Unlock()
	r.drop(cancelled)
}

// resume ends a client's pause.
func (r *readers) resume(c *clientReads) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.requeue(c) {
		r.wake.Signal()
	}
}

// sender returns the user on whose behalf one of c's queries runs.
func (c *clientConn) sender(q *replica.Query) (u access.User) {
	if c.user.Name != "" {
		u.Name, u.Rights = c.user.Name, c.rights()
	}
	u.Acting = q.As
	return u
}
