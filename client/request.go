package client

import (
	"math"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Limits of a client.
const (
	// inFlightMax bounds the open requests; one more fails with CodeOverloaded.
	inFlightMax = 1 << 16
	// payloadBytesMax bounds one request: a node takes no larger frame.
	payloadBytesMax = 64 << 20
	// openBytesMax bounds the payloads of all open requests, of which the client
	// holds copies until they are on the socket.
	openBytesMax = 256 << 20
	// A node answers CodeTimeout itself when the time of a request is over. The
	// client gives up a little later, as that answer knows more.
	graceMax = 200 * time.Millisecond
	// silenceMax is for how long a connection with open requests may bring
	// nothing, once one of them is overdue, before it is given up.
	silenceMax = 3 * time.Second
)

// A request is open from Do until its done was called.
type request struct {
	op        wire.Op
	mode      wire.Mode
	timeoutMs uint32
	deadline  int64
	// end is the position in the connection's stream behind the request's frame:
	// while the connection has written less, no node can have seen it.
	end     uint64
	payload []byte // of a call of a session: without its head
	done    func(command.Result, error)
	left    <-chan struct{} // closed when the caller no longer waits; may be nil

	// renews marks the renewal of a lease. It is idempotent, so it needs no session, where it
	// would wait for earlier calls.
	renews bool

	opens bool          // a session
	limit int64         // the time of the call, without the grace
	spent time.Duration // of the call's time, by Exec's earlier requests
	// tryEnd is when another node may be tried; of a call that pauses: the pause ends.
	tryEnd int64
	// Of a call of a session, see session.go:
	sess    *session // nil: none, or not yet
	serial  uint64
	kind    command.Kind
	backoff Backoff
	maybe   bool // a try may have been carried out
	renewed bool // it was in a session that had expired
}

// abandoned stands in the slot of a request that ended before its answer came,
// so that its id is not given to another.
var abandoned = new(request)

// repeatable tells whether a request may be sent again after it may have been
// carried out.
func (r *request) repeatable() bool {
	return r.opens || r.renews || r.op == wire.OpQuery || r.op == wire.OpStatus || r.op == wire.OpCheck
}

// A finished request and how it ended.
type finished struct {
	done   func(command.Result, error)
	result command.Result
	err    error
}

func (f *finished) call() {
	if f.err == nil {
		f.err = f.result.Err()
	}
	f.done(f.result, f.err)
}

// Requests of Do and Exec. What else a node can be asked has a method of its own.
const (
	OpPropose Op = wire.OpPropose // a call, encoded by EncodeCall
	OpQuery   Op = wire.OpQuery   // the call of a query method, encoded by EncodeQuery
)

// Do sends a request and returns at once. done is called exactly once, on a
// goroutine of the client that reads answers: it may call Do, but must not wait
// for anything. Its error is an *Error, nil when the result's code is OK. The
// result's bytes stay valid; payload must not change until done was called.
//
// timeout 0 is the Config's, and mode counts for queries only. A call becomes one of the
// client's session: an answer that is lost is asked for again until the time is over.
// Answers by which nothing happened, such as overloaded and no_leader, are given as they
// come; Code.Repeatable tells them, and a Backoff how long to wait.
func (c *Client) Do(op Op, mode Mode, timeout time.Duration, payload []byte, done func(Result, error)) {
	c.do(request{op: op, mode: mode, payload: payload, done: done}, timeout)
}

func (c *Client) do(r request, timeout time.Duration) {
	payload := r.payload
	if r.mode == wire.Renewal {
		r.mode, r.renews = Linearizable, true
	}
	if timeout <= 0 {
		timeout = c.cfg.Timeout
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var refused *Error
	switch {
	case c.closed:
		refused = errorf(CodeClosed, "the client is closed")
	case len(payload) > payloadBytesMax:
		refused = badArgument("request too large: %d bytes, the limit is %d", len(payload), payloadBytesMax)
	case !r.renews && (c.open >= inFlightMax || c.openBytes+len(payload) > openBytesMax):
		refused = errorf(CodeOverloaded, "%d calls are already in flight on this client", c.open)
	}
	if refused != nil {
		c.endLater(r.done, refused)
		return
	}
	c.start(c.cur, r, timeout)
}

// start opens a request on a connection, nil for the next there will be; c.mu is
// held, as in all below.
func (c *Client) start(k *conn, want request, timeout time.Duration) {
	r := c.newRequest()
	*r = want
	r.timeoutMs = millis(timeout)
	r.limit = c.now() + int64(timeout)
	r.deadline = r.limit + int64(min(graceMax, timeout/10))
	inSession := r.forSession()
	c.open++
	c.openBytes += len(r.payload)
	c.wakeAt(r.deadline)
	if r.cancellable() {
		c.wakeAt(r.limit - int64(timeout-cancelEvery))
	}
	switch {
	case inSession:
		c.enter(r)
	case k != nil:
		k.send(r)
	default:
		c.waiting = append(c.waiting, r)
	}
}

// millis is a timeout as the wire has it.
func millis(d time.Duration) uint32 {
	return uint32(min(max((d+time.Millisecond-1).Milliseconds(), 1), math.MaxUint32))
}

// wakeAt has the keeper look at the deadlines then at the latest.
func (c *Client) wakeAt(at int64) {
	if at < c.nextDeadline {
		c.nextDeadline = at
		c.kick()
	}
}

// newRequest takes a request from the free list.
func (c *Client) newRequest() *request {
	if n := len(c.free); n > 0 {
		r := c.free[n-1]
		c.free = c.free[:n-1]
		return r
	}
	return new(request)
}

// end takes an open request out of the accounts and says how it ended.
func (c *Client) end(r *request, err error) finished {
	c.open--
	c.openBytes -= len(r.payload)
	f := finished{done: r.done, err: err}
	s, serial := r.sess, r.serial
	*r = request{}
	c.free = append(c.free, r)
	if s != nil {
		s.over(serial)
		if len(s.waiting) > 0 {
			c.admit(s)
		}
	}
	return f
}

// endLater has done called by the keeper: a caller of Do must not find itself
// inside its own callback.
func (c *Client) endLater(done func(command.Result, error), err error) {
	f := finished{done: done, err: err}
	if c.closed { // the keeper is gone
		go f.call()
		return
	}
	c.ended = append(c.ended, f)
	c.kick()
}

// expire ends the requests that are overdue and finds the next deadline.
func (c *Client) expire() {
	now, next := c.now(), int64(math.MaxInt64)
	for _, r := range due(&c.later, now, &next, func(r *request) int64 { return r.tryEnd }) {
		c.again(r)
	}
	deadline := func(r *request) int64 { return r.deadline }
	for _, r := range due(&c.waiting, now, &next, deadline) {
		err := c.unreachable()
		if r.maybe && !r.repeatable() {
			err = errorf(CodeTimeout, "%s; outcome unknown", err.Message)
		}
		c.ended = append(c.ended, c.end(r, err))
	}
	if s := c.sess; s != nil {
		for _, r := range due(&s.waiting, now, &next, deadline) {
			c.ended = append(c.ended, c.end(r, c.notEntered(s)))
		}
	}
	for _, k := range c.conns {
		next = min(next, c.expireOn(k, now))
	}
	for _, r := range c.later {
		next = min(next, r.tryEnd)
	}
	c.nextDeadline = next
}

// due takes out of a list the requests whose time has come; next is then at the
// latest when that of another one comes.
func due(list *[]*request, now int64, next *int64, at func(*request) int64) (over []*request) {
	all := *list
	*list = nil
	for _, r := range all {
		if at(r) <= now {
			over = append(over, r)
			continue
		}
		*next = min(*next, at(r))
		*list = append(*list, r)
	}
	return over
}

// notEntered is the error of a call that found no place in the session.
func (c *Client) notEntered(s *session) *Error {
	switch {
	case s.id != 0:
		return errorf(CodeOverloaded, "%d calls of the session are already in flight; nothing happened", command.SessionWindow)
	case c.cur == nil:
		return c.unreachable()
	}
	return errorf(CodeNoLeader, "no session could be opened in time; nothing happened")
}

// expireOn ends what is overdue on a connection, or tries it elsewhere, and
// returns when the next request there is due.
func (c *Client) expireOn(k *conn, now int64) (next int64) {
	next = math.MaxInt64
	overdue, long := false, false
	for i := range k.slots { // what is sent meanwhile comes behind
		r := k.slots[i]
		if r == nil || r == abandoned {
			continue
		}
		if r.cancellable() {
			k.cancelIfLeft(i)
			next = min(next, now+int64(cancelEvery))
		}
		if r.sess == nil && !r.renews && r.tryEnd <= now && r.tryEnd < r.deadline {
			// A read that takes long would take as long elsewhere, and to begin it again
			// would be in vain. So it only leaves a node that says nothing at all.
			long, r.tryEnd = true, min(now+int64(tryMin), r.deadline)
		}
		if r.tryEnd <= now && r.end > k.answered && now-k.heard.Load() < int64(tryMin) && k.answered > 0 {
			// Earlier requests are still being answered: it waits its turn on a slow link,
			// and a retry would only add to the queue.
			r.tryEnd = min(now+int64(tryMin), r.deadline)
		}
		if r.tryEnd > now {
			next = min(next, r.tryEnd)
			continue
		}
		overdue = true
		k.slots[i] = abandoned
		k.abandoned++
		if r.sess != nil || r.renews {
			if r.maybe = true; c.retry(r) {
				c.rotate = c.rotate || c.cur == k
				continue
			}
		}
		c.ended = append(c.ended, c.end(r, overdueError(r, k.addr)))
	}
	silence := time.Duration(now - k.heard.Load())
	if overdue && silence > silenceMax || long && k.silent(now) { // what may be repeated goes on elsewhere
		k.fail(errorf(CodeTimeout, "no response for %v", silence.Round(time.Second)))
	}
	return next
}

// silent tells whether nothing has come for silenceMax after the node was asked for its
// status, for which it waits for its disk at most. If something has, it is asked again.
func (k *conn) silent(now int64) bool {
	if k.asked > k.heard.Load() {
		return now-k.asked >= int64(silenceMax)
	}
	k.asked = now
	k.c.learn(k)
	return false
}

func overdueError(r *request, addr string) *Error {
	timeout := time.Duration(r.timeoutMs) * time.Millisecond
	if r.repeatable() {
		return errorf(CodeTimeout, "no response from %s within %v", addr, timeout)
	}
	return errorf(CodeTimeout, "no response from %s within %v; outcome unknown", addr, timeout)
}
