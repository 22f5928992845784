package main

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

//go:embed ledger.lua
var ledgerSource string

type opKind uint8

const (
	opInc          opKind = iota + 1 // counter:inc(1)
	opAdd                            // ledger:add(id)
	opCounter                        // counter:get()
	opLedger                         // ledger:get()
	opCount                          // ledger:count(id), where id identifies an earlier call
	opDeploy                         // deploy counter.lua and ledger.lua
	opSnapshot                       // take a snapshot
	opTransfer                       // transfer leadership
	opMember                         // change the configuration
	opOpen                           // open a session
	opLater                          // ledger:later(id, seconds), which sets a timer to call ledger:ring(id) once
	opRevision                       // ledger:revision()
	opRings                          // ledger:rings(), read once all timers have fired
	opSetting                        // change a setting
	opUser                           // change a user's permission, or remove the user
	opLoad                           // a step of a load
	opGuestRings                     // guest:rings(), like opRings
	opReindex                        // deploy catalog.lua
	opShuffle                        // catalog:shuffle()
	opDeployAlarms                   // deploy alarms.lua
	opSetAlarms                      // alarms:set()
	opAudit                          // alarms:audit(), read once the cluster has healed
	opRetry                          // retry all timers
	opPoke                           // guest:poke()
	opGuestFired                     // guest:fired()
	opConvert                        // deploy prices.lua
	opReprice                        // prices:change()
)

func (k opKind) String() string {
	return [...]string{"?", "counter:inc", "ledger:add", "counter:get", "ledger:get", "ledger:count", "deploy", "snapshot", "transfer", "member", "open",
		"ledger:later", "ledger:revision", "ledger:rings", "setting", "user", "load", "guest:rings", "reindex", "catalog:shuffle",
		"deploy alarms", "alarms:set", "alarms:audit", "retry all", "guest:poke", "guest:fired", "convert", "prices:change"}[k]
}

func (k opKind) writes() bool { return k == opInc || k == opAdd || k == opLater }
func (k opKind) reads() bool {
	return slices.Contains([]opKind{opCounter, opLedger, opCount, opRevision, opRings, opGuestRings, opAudit, opGuestFired}, k)
}

// outcome is the result of a request as its client sees it.
type outcome uint8

const (
	waiting outcome = iota
	happened
	never   // the response, or a refused connection, shows that it had no effect
	unknown // there was no response, or the response left the outcome open
)

// op is one attempt of a request. Each retry of a call in a session is a separate op.
type op struct {
	id      uint64
	kind    opKind
	stale   bool
	mode    wire.Mode // the read mode, unless stale is set
	about   *op       // opCount: the op whose id is looked up
	to      *member
	life    int
	took    bool // the member has received the request
	answers int  // number of responses from the member
	outcome outcome
	floor   raft.Index // highest log index that any client had seen when the request began
	by      *client

	began, ended time.Duration // first attempt only: when the call began, and when it first got a result
	known        bool          // first attempt only: value holds the call's result
	value        int64
	revision     int64    // for opDeploy: the revision of ledger.lua
	setting      *setting // for opSetting: the setting to change
	user, right  string   // for opUser: the user and the new permission; an empty permission removes the user
	padding      int      // opAdd: size of an extra, ignored argument
	payload      []byte   // the encoded request of an opTransfer, opMember or opLoad, or of a command that names no op

	session, serial, acked uint64
	first                  *op  // for a retry, the first attempt
	tries                  int  // first attempt only: number of attempts
	settled                bool // first attempt only: the outcome is known, or the client gave up
	denied                 bool // first attempt only: the session has stored a permission error as its result
}

func (o *op) String() string {
	if o.first != nil {
		return fmt.Sprintf("#%d, another try of %v", o.id, o.first)
	}
	return fmt.Sprintf("#%d %v", o.id, o.kind)
}

// call returns the op for the first attempt of o's call.
func (o *op) call() *op {
	if o.first != nil {
		return o.first
	}
	return o
}

// laterMax is the maximum timer delay, in units of 100 ms.
const laterMax = 15

func (w *world) newDeploy() *op {
	w.revision++
	return &op{kind: opDeploy, revision: w.revision}
}

func (w *world) ledgerOf(revision int64) string {
	source := ledgerSource
	if w.hasLoads() {
		source += guestSource
	}
	return strings.Replace(source, "return 0 -- revision", fmt.Sprintf("return %d", revision), 1)
}

// triesMax is the number of attempts after which a client gives up on a call.
const triesMax = 30

// client repeatedly sends a few concurrent requests, waits for the responses and pauses.
type client struct {
	w        *world
	open     int
	user     string // the logged-in user, or empty for a cluster member's permissions
	once     bool   // the client sends only the requests passed to its ask method
	sessions bool   // the client makes its calls in a session
	session  uint64 // 0 if none is open
	calls    []*op  // the session's calls, indexed by sequence number minus 1
}

// acked returns the sequence number up to which all calls in the session are settled.
func (c *client) acked() (n uint64) {
	for int(n) < len(c.calls) && c.calls[n].settled {
		n++
	}
	return n
}

func (w *world) makeClients() {
	for range w.profile.Clients {
		c := &client{w: w, sessions: w.rng.IntN(2) == 0}
		if len(w.clients) > 0 && w.rng.IntN(3) == 0 {
			c.user = w.anyUser()
		}
		w.clients = append(w.clients, c)
		w.After(w.between(time.Second/2, time.Second), c.next)
	}
}

// next sends the next group of requests, unless the fault phase has ended.
func (c *client) next() {
	w := c.w
	if !w.faults {
		return
	}
	if !w.history.deployed {
		if c == w.clients[0] {
			c.ask(w.newDeploy(), w.anyMember())
		} else {
			w.After(w.between(50*time.Millisecond, 200*time.Millisecond), c.next)
		}
		return
	}
	to := w.anyMember()
	if s := w.unset(); s != nil && c == w.clients[0] {
		c.ask(&op{kind: opSetting, setting: s}, to)
		return
	}
	if c == w.clients[0] && w.rng.IntN(5) == 0 {
		c.ask(&op{kind: opUser, user: w.anyUser(), right: pick(w.rng, "", "call", "call", "call:counter")}, to)
		return
	}
	if c.sessions && c.session == 0 {
		c.ask(&op{kind: opOpen}, to)
		return
	}
	for range 1 + w.rng.IntN(4) {
		c.ask(c.draw(), to)
		if w.rng.IntN(2) == 0 {
			to = w.anyMember()
		}
	}
}

func (c *client) draw() *op {
	w := c.w
	switch w.rng.IntN(15) {
	case 0, 1, 2:
		return &op{kind: opInc}
	case 3, 4, 5:
		return &op{kind: opAdd}
	case 6:
		return &op{kind: opCounter, mode: pick(w.rng, wire.Linearizable, wire.Lease)}
	case 7:
		return &op{kind: opLedger, mode: pick(w.rng, wire.Lease, wire.Bounded(500*time.Millisecond), wire.Bounded(3*time.Second))}
	case 8:
		return &op{kind: opLedger, stale: true}
	case 9:
		return &op{kind: opRevision}
	case 10:
		return &op{kind: opLater}
	}
	return &op{kind: opCount, about: w.history.anyAdd(), stale: w.rng.IntN(4) == 0}
}

func (o *op) request(timeoutMs uint32) wire.Request {
	req := wire.Request{ID: o.id, Login: loginOf(o.by.user), Op: wire.OpPropose, Mode: o.mode, TimeoutMs: timeoutMs, Payload: o.payload}
	if o.stale {
		req.Mode = wire.Stale
	}
	object, method, _ := strings.Cut(o.kind.String(), ":")
	switch {
	case o.kind.writes(): // outside a session, the sequence number identifies the op in the log
		req.Payload, req.Final = command.AppendCall(nil, 0, o.id, object, method, o.args()), o.id%2 == 0
		if o.session != 0 {
			req.Payload = command.AppendIn(nil, req.Payload, o.session, o.serial, o.acked)
		}
	case o.kind.reads():
		req.Op, req.Payload = wire.OpQuery, command.AppendQuery(nil, object, method, o.args())
	case o.kind == opOpen:
		req.Payload = command.AppendOpen(nil)
	case o.kind == opSetting:
		req.Payload = command.AppendSetting(nil, 0, o.id, o.setting.name, float64(o.setting.value))
	case o.kind == opUser:
		key, rights := keyOf(o.user), []string{o.right}
		if o.right == "" {
			key, rights = nil, nil
		}
		req.Payload = command.AppendSetUser(nil, 0, o.id, o.user, key, key, rights)
	case o.kind == opDeploy:
		counter, _ := scripts.Get("counter.lua")
		req.Op = wire.OpDeploy
		req.Payload = command.AppendDeploy(nil, 0, o.id, []command.Script{counter, {Name: "ledger.lua", Source: o.by.w.ledgerOf(o.revision)}})
	case o.kind == opReindex, o.kind == opDeployAlarms, o.kind == opConvert:
		req.Op = wire.OpDeploy
	case o.kind == opSnapshot:
		req.Op = wire.OpSnapshot
	case o.kind == opTransfer:
		req.Op = wire.OpTransfer
	case o.kind == opMember:
		req.Op = wire.OpMember
	}
	return req
}

func (o *op) args() []byte {
	var n uint64
	switch o.kind {
	case opInc:
		n = 1
	case opAdd:
		n = o.call().id
	case opLater:
		n = o.call().id % laterMax
	case opCount:
		n = o.about.id
	default:
		return nil
	}
	if o.padding > 0 {
		return codec.AppendString(codec.AppendUint(codec.AppendArrayLen(nil, 2), n), strings.Repeat("x", o.padding))
	}
	return codec.AppendUint(codec.AppendArrayLen(nil, 1), n)
}

// enter assigns a write its session and sequence number. A retry keeps those of the first
// attempt.
func (c *client) enter(o *op) {
	if o.first == nil {
		if c.session == 0 || !o.kind.writes() {
			return
		}
		c.calls = append(c.calls, o)
		o.session, o.serial = c.session, uint64(len(c.calls))
	}
	o.call().tries++
	if o.session == c.session {
		o.acked = c.acked()
	}
}

// leave abandons an expired session. The outcome of its unsettled calls remains unknown.
func (c *client) leave(session uint64) {
	if c.session == session {
		c.session, c.calls = 0, nil
	}
}

// again schedules a retry of a call whose outcome is still unknown, and reports whether it
// did.
func (c *client) again(o *op, f outcome) bool {
	first := o.call()
	if o.session == 0 || first.settled {
		return false
	}
	// Calls by a removed user are rejected forever, so stop retrying after the fault phase.
	pointless := !c.w.faults && o.answers > 0
	decided := f == happened || f == never
	if decided || pointless || first.tries >= triesMax || o.session != c.session {
		first.settled = true
		return false
	}
	w := c.w
	w.After(w.between(10*time.Millisecond, 300*time.Millisecond), func() {
		c.open--
		if first.settled { // a late response settled it
			c.idle()
			return
		}
		c.ask(&op{kind: o.kind, session: o.session, serial: o.serial, first: first}, w.anyMember())
	})
	return true
}

// idle schedules the next requests once none are outstanding.
func (c *client) idle() {
	w := c.w
	if c.open == 0 && !c.once {
		w.After(w.between(0, 100*time.Millisecond), c.next)
	}
}

func (c *client) ask(o *op, to *member) {
	w := c.w
	c.enter(o)
	w.history.begin(o)
	o.by, o.to = c, to
	timeout := uint32(pick(w.rng, 300, 1000, 4000))
	if !w.faults {
		timeout = 4000
	}
	req := o.request(timeout)
	c.open++
	w.After(w.between(50*time.Microsecond, 2*time.Millisecond), func() {
		if !to.up {
			c.end(o, never)
			return
		}
		o.took, o.life = true, to.life
		w.log("client -> %v: %v, %d ms", to, o, timeout)
		to.Input(func() {
			to.Submit(o, req)
		})
	})
	w.After(time.Duration(timeout)*time.Millisecond+w.between(time.Second, 2*time.Second), func() { c.end(o, unknown) })
}

// Reply implements replica.Replier by sending the response to the client.
func (o *op) Reply(id uint64, result []byte) {
	w := o.by.w
	if id != o.id {
		w.fail(answersRight, "%v is answered under id %d", o, id)
	}
	if o.answers++; o.answers > 1 {
		w.fail(answersRight, "%v is answered twice by %v", o, o.to)
	}
	answer := append([]byte(nil), result...)
	if w.chance(0.01) {
		w.stats.LostAnswers++
		w.log("client <- %v: the answer to %v is lost", o.to, o)
		return
	}
	w.After(w.between(50*time.Microsecond, 2*time.Millisecond), func() { o.by.answered(o, answer) })
}

// answered handles a response, which may arrive after the client has given up.
func (c *client) answered(o *op, answer []byte) {
	w := c.w
	d := codec.NewDecoder(answer)
	res, err := command.DecodeResult(&d)
	if err != nil {
		w.fail(answersRight, "%v is answered with %x: %v", o, answer, err)
	}
	if res.Code == command.CodeOK {
		w.log("client <- %v: %v at %d", o.to, o, res.Index)
	} else {
		w.log("client <- %v: %v: %v: %s", o.to, o, res.Code, res.Message)
	}
	f := w.history.answered(o, res)
	if res.Code == command.CodeSession {
		c.leave(o.session)
	}
	if o.kind == opOpen && f == happened {
		c.session = command.OpenedSession(res)
	}
	c.end(o, f)
}

// end records the outcome of a request. The first definite outcome is final.
func (c *client) end(o *op, f outcome) {
	w := c.w
	if o.outcome == waiting || o.outcome == unknown {
		if f == never && o.session != 0 && (o.call().tries > 1 || o.outcome == unknown) {
			f = unknown // this attempt had no effect, but another may have
		}
		was := o.outcome
		o.outcome = f
		w.history.ended(o)
		if was == unknown {
			if f == happened {
				o.call().settled = true
			}
			return
		}
		if !c.again(o, f) {
			c.open--
			c.idle()
		}
	}
}

// clientsLose notifies clients that their connection to m has broken.
func (w *world) clientsLose(m *member) {
	for _, o := range w.history.ops {
		if o.to == m && o.outcome == waiting && o.took {
			w.After(w.between(0, 10*time.Millisecond), func() { o.by.end(o, unknown) })
		}
	}
}
