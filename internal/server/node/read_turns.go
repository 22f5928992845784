package node

import (
	"container/list"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/socket"
)

// Clients take turns at the readers, so one that sends thousands of expensive queries delays only
// itself. A gateway or an application's server is one client that acts for many users. They take
// turns in the same way, but within their client's turns, so more users win it no more time.

const (
	// readsTurnMax and readsTurn bound one client's turn.
	readsTurnMax = 256
	readsTurn    = 5 * time.Millisecond
	// readsTurnBytes bounds the results of a turn for users, and the output that may be unsent when
	// the next one begins.
	readsTurnBytes = 64 << 10
	// pausePerByte limits the wait for that. It leaves queries 500 kB/s of a connection that is
	// saturated with other output.
	pausePerByte = 2 * time.Microsecond
	// spareReadsMax bounds the queue elements that are kept for reuse, to 230 kB.
	spareReadsMax = 2048
)

// A readSender is a client, together with the user that it acts for, if any.
type readSender struct {
	client replica.Replier
	acting string
}

func senderOf(q *replica.Query) readSender { return readSender{q.Ticket.To, q.As} }

// clientReads holds one client's queries, until their turn has ended.
type clientReads struct {
	from  replica.Replier
	users list.List // of *userReads, in turn order; none is empty

	hasTurn bool // between begin and end, while a worker has copies of its queries
	// cancelled has the ids of the cancellations that wait for the turn to end.
	cancelled map[uint64]bool
	// byID is nil until the first cancellation, so that other clients don't pay for it.
	byID map[uint64]*queuedRead
}

// userReads lists one sender's queries, oldest first.
type userReads struct {
	sender      readSender
	first, last *queuedRead
	client      *clientReads
	place       *list.Element // in client.users
}

type queuedRead struct {
	read
	user       *userReads
	prev, next *queuedRead
}

// readTurns decides in which order queries run. A turn consists of begin, end and requeue.
type readTurns struct {
	clients map[replica.Replier]*clientReads
	users   map[readSender]*userReads
	waiting []*clientReads // in turn order, except those between begin and requeue; cancel may empty them
	queued  int
	latest  *userReads // saves a lookup for each query of a burst; may be nil

	spare  *queuedRead
	spares int
}

func newReadTurns() readTurns {
	return readTurns{clients: map[replica.Replier]*clientReads{}, users: map[readSender]*userReads{}}
}

func (ts *readTurns) add(d read) {
	if sender := senderOf(&d.query); ts.latest == nil || ts.latest.sender != sender {
		ts.latest = ts.queueOf(sender)
	}
	e := ts.spare
	if e == nil {
		e = new(queuedRead)
	} else {
		ts.spare = e.next
		ts.spares--
	}
	u := ts.latest
	*e = queuedRead{read: d, user: u, prev: u.last}
	if u.first == nil {
		u.first = e
	} else {
		u.last.next = e
	}
	u.last = e
	ts.queued++

	c, id := u.client, d.query.Ticket.ID
	if c.cancelled != nil {
		delete(c.cancelled, id) // that was meant for an earlier query with this id
	}
	if c.byID != nil {
		c.byID[id] = e
	}
}

// queueOf returns a sender's queue, which it creates if necessary.
func (ts *readTurns) queueOf(sender readSender) *userReads {
	if u := ts.users[sender]; u != nil {
		return u
	}
	c := ts.clients[sender.client]
	if c == nil {
		c = &clientReads{from: sender.client}
		ts.clients[c.from] = c
		ts.waiting = append(ts.waiting, c)
	}
	u := &userReads{sender: sender, client: c}
	ts.users[sender] = u
	u.place = c.users.PushBack(u)
	return u
}

// hasWaiting reports whether a client is waiting for its turn. It first forgets the leading clients
// whose queries have all been cancelled.
func (ts *readTurns) hasWaiting() bool {
	for len(ts.waiting) > 0 && ts.waiting[0].users.Len() == 0 {
		delete(ts.clients, shift(&ts.waiting).from)
	}
	return len(ts.waiting) > 0
}

// begin starts the turn of the first waiting client, and appends the queries that it may run to turn.
// They may be of several users, whose responses then share one write.
func (ts *readTurns) begin(turn []read) (*clientReads, []read) {
	c := shift(&ts.waiting)
	c.hasTurn = true
	for u := range c.eachUser {
		for e := u.first; e != nil; e = e.next {
			if len(turn) == readsTurnMax {
				return c, turn
			}
			turn = append(turn, e.read)
		}
	}
	return c, turn
}

func (c *clientReads) eachUser(yield func(*userReads) bool) {
	for place := c.users.Front(); place != nil; place = place.Next() {
		if !yield(place.Value.(*userReads)) {
			return
		}
	}
}

// end removes the queries that have run, which lead those from begin. Their users go last. It also
// removes and returns the other queries that were cancelled during the turn.
func (ts *readTurns) end(c *clientReads, done []read) (cancelled []read) {
	for len(done) > 0 {
		u := c.users.Front().Value.(*userReads)
		c.users.MoveToBack(u.place)
		for len(done) > 0 && done[0].query.As == u.sender.acting {
			ts.remove(u.first)
			done = done[1:]
		}
	}
	c.hasTurn = false
	for id := range c.cancelled {
		cancelled = append(cancelled, ts.cancel(c.from, id)...)
	}
	c.cancelled = nil
	return cancelled
}

// cancel removes and returns a client's query, if it is queued. During the client's turn, a worker
// may be running that query, so cancel leaves it to end.
func (ts *readTurns) cancel(from replica.Replier, id uint64) (cancelled []read) {
	c := ts.clients[from]
	if c == nil {
		return nil
	}
	if c.hasTurn {
		c.cancelLater(id)
		return nil
	}
	if e := c.find(id); e != nil {
		cancelled = append(cancelled, e.read)
		ts.remove(e)
	}
	return cancelled
}

func (c *clientReads) cancelLater(id uint64) {
	if c.cancelled == nil {
		c.cancelled = map[uint64]bool{}
	}
	if len(c.cancelled) < readsQueuedMax { // the client repeats its cancellations
		c.cancelled[id] = true
	}
}

// find returns the query with the given id, or nil. Only its first call scans the queues.
func (c *clientReads) find(id uint64) *queuedRead {
	if c.byID == nil {
		c.byID = map[uint64]*queuedRead{}
		for u := range c.eachUser {
			for e := u.first; e != nil; e = e.next {
				c.byID[e.query.Ticket.ID] = e
			}
		}
	}
	return c.byID[id]
}

// remove takes a query out of its user's queue, and forgets a user who has no other.
func (ts *readTurns) remove(e *queuedRead) {
	u, c := e.user, e.user.client
	if e.prev == nil {
		u.first = e.next
	} else {
		e.prev.next = e.next
	}
	if e.next == nil {
		u.last = e.prev
	} else {
		e.next.prev = e.prev
	}
	ts.queued--
	if id := e.query.Ticket.ID; c.byID != nil && c.byID[id] == e { // a response frees its id before the turn ends
		delete(c.byID, id)
	}
	if u.first == nil {
		c.users.Remove(u.place)
		delete(ts.users, u.sender)
		ts.latest = nil
	}
	if ts.spares < spareReadsMax {
		*e = queuedRead{next: ts.spare}
		ts.spare = e
		ts.spares++
	}
}

// requeue lets a client wait for its next turn, and reports whether it needs one.
func (ts *readTurns) requeue(c *clientReads) bool {
	if c.users.Len() == 0 {
		delete(ts.clients, c.from)
		return false
	}
	ts.waiting = append(ts.waiting, c)
	return true
}

// shift removes and returns the first element of a queue.
func shift[T any](queue *[]*T) *T {
	q := *queue
	first := q[0]
	q[0] = nil
	if len(q) == 1 {
		*queue = q[:0] // the next element then needs no allocation
	} else {
		*queue = q[1:]
	}
	return first
}

// pause delays a client's next turn, for at most the given time, until its output has been sent. A
// connection delivers in order, so if one user's large results piled up there, the others would wait
// for all of them in spite of their turns.
func (r *readers) pause(c *clientReads, conn *clientConn, most time.Duration) {
	defer r.resume(c)
	limit := time.After(most)
	tick := time.Tick(TickInterval)
	for conn.hasBacklog() {
		select {
		case <-conn.readsDrained:
		case <-tick:
			if r.needsRoom(c) {
				return
			}
		case <-limit:
			return
		case <-conn.ctx.Done():
			return
		}
	}
}

// needsRoom reports whether a paused client's queries hold memory that the node is short of.
func (r *readers) needsRoom(c *clientReads) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for u := range c.eachUser {
		if r.node.pins.isOutdated(u.first.version.Index()) {
			return true
		}
	}
	return r.queued > readsQueuedMax/2 || r.bytes.Load() > int64(r.node.budget.Queue()/2)
}

// noteActing keeps the output of a connection that acts for users out of the kernel's buffer, where
// hasBacklog would miss it.
func (c *clientConn) noteActing() {
	if !c.hasActed {
		c.hasActed = true
		socket.LimitUnsent(c.socket, readsTurnBytes)
	}
}

// hasBacklog reports whether more than one turn's results are waiting to be sent.
func (c *clientConn) hasBacklog() bool {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return c.out.waiting() > readsTurnBytes
}
