package client

import (
	"errors"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// What may be sent again is left to a node for a part of its time only, so that
	// another node can be tried: a third, but not less than tryMin plus the time on the
	// network: tryRoundTrips round trips, and the payload at a megabyte a second.
	tryPart       = 3
	tryMin        = time.Second
	tryRoundTrips = 3
	tryPerByte    = time.Microsecond
)

// A session makes further tries of a call safe: the cluster carries out a serial
// once and answers every try with the first result. All is guarded by the
// Client's mu.
type session struct {
	id     uint64 // 0 until it is open
	serial uint64 // given last
	// unconfirmed is not 0 while a session with a chosen id is not known to be open: it is
	// a log index from before the choice.
	unconfirmed uint64
	// floor is the highest serial up to which all have ended. It goes with every
	// call, and the cluster forgets the results up to it; what was given up below
	// it can't happen any more.
	floor uint64
	// ended has a bit for each serial above the floor, at its place modulo
	// command.SessionWindow.
	ended   [command.SessionWindow / 64]uint64
	waiting []*request // for the session to be open, or for room in the window
}

// over notes that a serial needs no answer any more.
func (s *session) over(serial uint64) {
	i := serial % command.SessionWindow
	s.ended[i/64] |= 1 << (i % 64)
	for {
		i = (s.floor + 1) % command.SessionWindow
		if s.ended[i/64]&(1<<(i%64)) == 0 {
			return
		}
		s.ended[i/64] &^= 1 << (i % 64)
		s.floor++
	}
}

// forSession tells whether a request is to be one of a session. If so it drops the head of
// its command: each try is sent with a head of its own.
func (r *request) forSession() bool {
	if r.renews || r.op != wire.OpPropose && r.op != wire.OpDeploy {
		return false
	}
	h, fields, err := command.Split(r.payload)
	if err != nil || !h.CanBeIn() {
		return false
	}
	r.kind, r.payload = h.Kind, fields
	return true
}

// enter gives a request a place in the session and sends it, at once or when
// there is room.
func (c *Client) enter(r *request) {
	switch s := c.sess; {
	case c.closed:
		c.again(r)
	case s == nil && c.chooseSession():
		c.give(c.sess, r)
	case s == nil:
		c.openSession()
		c.sess.waiting = append(c.sess.waiting, r)
	case s.room() && len(s.waiting) == 0:
		c.give(s, r)
	default:
		s.waiting = append(s.waiting, r)
	}
}

func (s *session) room() bool { return s.id != 0 && s.serial-s.floor < command.SessionWindow }

func (c *Client) give(s *session, r *request) {
	s.serial++
	r.sess, r.serial = s, s.serial
	c.again(r)
}

// admit sends what waits and has room now.
func (c *Client) admit(s *session) {
	for len(s.waiting) > 0 && s.room() {
		r := s.waiting[0]
		s.waiting[0] = nil
		s.waiting = s.waiting[1:]
		c.give(s, r)
	}
}

// openSession asks for a session. Those that wait for it fail with the request.
func (c *Client) openSession() {
	s := new(session)
	c.sess = s
	c.start(c.cur, request{op: wire.OpPropose, payload: command.AppendOpen(nil), opens: true, done: func(res command.Result, err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if err == nil {
			s.id, err = decodeOne(res, (*codec.Decoder).Uint)
		}
		if err == nil && s.id != 0 {
			c.admit(s)
			return
		}
		if c.sess == s {
			c.sess = nil
		}
		code, why := CodeOf(err), "malformed response from the node"
		var e *Error
		if errors.As(err, &e) {
			why = e.Message // its code becomes that of the call
		}
		if code == CodeTimeout || code == CodeOK {
			code = CodeNoLeader // the calls have not been sent
		}
		c.endAll(s, errorf(code, "no session could be opened: %s", why))
	}}, c.cfg.Timeout)
}

// endAll ends all that wait for a session.
func (c *Client) endAll(s *session, err error) {
	for _, r := range s.waiting {
		c.ended = append(c.ended, c.end(r, err))
	}
	s.waiting = nil
	c.kick()
}

// beginTry notes when another node may be tried, and returns for how long this one may
// keep the request.
func (c *Client) beginTry(r *request) time.Duration {
	now := c.now()
	left := time.Duration(r.limit - now)
	if r.tryEnd = r.deadline; r.sess == nil && !r.repeatable() {
		return left
	}
	network := tryRoundTrips*c.roundTrip() + time.Duration(len(r.payload))*tryPerByte
	try := max((time.Duration(r.timeoutMs)*time.Millisecond+r.spent)/tryPart, tryMin+network)
	if r.renews {
		try = tryMin + network
	}
	if left < try+try/2 {
		try = max(left, time.Millisecond)
	}
	r.tryEnd = min(now+int64(try+min(graceMax, try/10)), r.deadline)
	c.wakeAt(r.tryEnd)
	if r.sess == nil { // expireOn says when it leaves the node
		return left
	}
	return try
}

// unsettled takes an answer to a call of a session that doesn't say what came of
// the call. It says true when there will be another try, else it may change the
// answer to what the caller is to know.
func (k *conn) unsettled(r *request, res *command.Result) bool {
	c := k.c
	if res.Code == CodeSession {
		return c.sessionLost(r, res)
	}
	r.maybe = r.maybe || res.Code.Outcome() == command.Unknown
	if !r.maybe || res.Code.Settles() {
		return false
	}
	again := res.Code.Retry()
	if again == command.Elsewhere && c.cur == k {
		c.rotate = true
		c.kick()
	}
	if again != command.Never && c.retry(r) {
		return true
	}
	if res.Code != CodeTimeout {
		*res = command.Unsettled(res.Message)
	}
	return false
}

// sessionLost takes the answer that the cluster has no such session. A call that
// was not tried before certainly didn't happen and goes into a new one.
func (c *Client) sessionLost(r *request, res *command.Result) bool {
	s := r.sess
	if c.sess == s {
		c.sess = nil
	}
	waiting := s.waiting
	s.waiting = nil
	again := !r.maybe && !r.renewed
	if r.maybe {
		*res = command.Result{Code: CodeTimeout, Message: "the session expired before the call's result arrived; outcome unknown"}
	} else if again {
		s.over(r.serial)
		r.sess, r.serial, r.renewed = nil, 0, true
		c.enter(r)
	}
	for _, w := range waiting {
		c.enter(w)
	}
	return again
}

// retry has a call tried again after a pause, if there is time.
func (c *Client) retry(r *request) bool {
	now := c.now()
	at := now + int64(jitter(r.backoff.Next()))
	if c.closed || at+int64(retryMin) >= r.limit {
		return false
	}
	r.tryEnd = at
	c.later = append(c.later, r)
	c.wakeAt(at)
	return true
}
