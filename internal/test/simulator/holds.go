package main

import (
	"bytes"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// Each load holds the guest, whose timers are overdue, until an operator retries all timers. Meanwhile a client sets
// further timers of the guest, and reads how many have fired. In worlds with a destination, a point is also restored
// with holds, as by "restore --at".

func (w *world) scheduleHolds() {
	send := func(kind opKind, payload []byte) {
		if w.stats.Loads > 0 {
			c := &client{w: w, once: true}
			c.ask(&op{kind: kind, payload: payload}, w.anyMember())
		}
	}
	w.every(4*time.Second, func() { send(opRetry, retryAll) })
	w.every(time.Second, func() { send(opPoke, command.AppendCall(nil, 0, 0, "guest", "poke", nil)) })
	w.every(time.Second, func() { send(opGuestFired, nil) })
}

var retryAll = command.AppendTimersAfter(nil, command.RetryTimers, 0)

// holdsAnswered checks the response to one of those requests.
func (h *history) holdsAnswered(o *op, res command.Result) outcome {
	switch {
	case res.Code.Retry() != command.Never && res.Code != command.CodeOK:
		return unknown
	case res.Code != command.CodeOK:
		h.w.fail(holdsLast, "%v is answered by %v with %v: %s", o, o.to, res.Code, res.Message)
	case o.kind == opGuestFired && h.states[raft.Index(res.Index)].guestHeld:
		h.w.stats.HeldReads++
		if fired := firstNumber(res); fired != 0 {
			h.w.fail(holdsLast, "the guest is held at index %d, but %d of its timers have fired", res.Index, fired)
		}
	}
	return happened
}

func firstNumber(res command.Result) int64 {
	values := codec.NewReader(res.Values)
	values.Array(1)
	return values.Int()
}

// releaseGuest checks the last hold, once the cluster has healed, and ends it.
func (w *world) releaseGuest() {
	if w.stats.Loads == 0 {
		return
	}
	for _, o := range []*op{{kind: opGuestFired}, {kind: opRetry, payload: retryAll}} {
		w.clients[0].ask(o, w.leader())
		w.runUntil(w.Now + time.Second)
		if o.outcome != happened {
			w.fail(holdsLast, "%v has the outcome %d, though all is well again", o, o.outcome)
		}
	}
}

// A restoredCluster is the state machine of a cluster that was restored to an earlier point.
type restoredCluster struct {
	w     *world
	m     *luafsm.Machine
	clock int64
}

// restoreHolding restores a state an hour after its time. Nothing may fire until the retry, and then all that was due must.
func (w *world) restoreHolding(past *luafsm.Machine) {
	if !past.Has("ledger") {
		return
	}
	later := w.history.states[past.Index()].later
	c := &restoredCluster{w: w, m: past, clock: past.Clock() + time.Hour.Milliseconds()}
	c.restart()
	if err := c.m.Rebase(1000); err != nil {
		w.fail(holdsLast, "%v", err)
	}
	held, before := c.m.HoldOverdue(c.clock), c.fired()
	c.restart()
	c.settle()
	if c.m.Version() < luafsm.MachineVersion {
		c.apply(command.AppendUpgrade(nil, luafsm.MachineVersion))
	}
	if before.ledger < later { // so the ledger is held
		c.apply(command.AppendCall(nil, 0, 0, "ledger", "later", codec.AppendUint(codec.AppendArrayLen(nil, 1), 1)))
		later++
	}
	c.apply(command.AppendDeploy(nil, 0, 0, c.m.Setup().Scripts()))
	c.apply(command.AppendTimersAfter(nil, command.DiscardTimers, 0))
	c.settle()
	if after := c.fired(); after != before {
		w.fail(holdsLast, "a restore has held %+v, but the calls of timers and rows have gone from %+v to %+v", held, before, after)
	}
	c.apply(retryAll)
	c.settle()
	if after := c.fired(); after.ledger != later {
		w.fail(holdsLast, "after a restore and a retry, %d of %d timers have fired", after.ledger, later)
	}
	c.count("alarms", "audit")
	w.stats.HeldTimers += held.Timers
	w.stats.HeldRows += held.Rows
}

// restart replaces the machine with one that is read from its dump.
func (c *restoredCluster) restart() {
	var dump bytes.Buffer
	version := c.m.Publish()
	defer version.Release()
	err := version.Dump(&dump)
	if err == nil {
		c.m, err = luafsm.Restore(&dump, luafsm.Options{})
	}
	if err != nil {
		c.w.fail(snapshotWhole, "a restored state: %v", err)
	}
}

func (c *restoredCluster) apply(cmd []byte) command.Result {
	var results luafsm.Results
	c.m.Apply(raft.Entry{Index: c.m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: command.AppendBatch(nil, command.BatchHead{Clock: c.clock}, cmd)}, &results)
	res, err := command.ParseResult(results.At(0))
	if err != nil {
		c.w.fail(holdsLast, "a command fails after a restore: %v", err)
	}
	return res
}

// settle fires timers and rows until none is left that may fire.
func (c *restoredCluster) settle() {
	for due, ok := c.m.NextTimer(); ok; due, ok = c.m.NextTimer() {
		c.clock = max(c.clock, due)
		c.apply(command.AppendTick(nil))
	}
}

// firedCalls counts the calls that each object's timers or rows have made.
type firedCalls struct{ ledger, guest, alarms int64 }

func (c *restoredCluster) fired() firedCalls {
	return firedCalls{c.count("ledger", "rings"), c.count("guest", "fired"), c.count("alarms", "rings")}
}

// count returns the result of a query method, or 0 if its object doesn't exist.
func (c *restoredCluster) count(object, method string) int64 {
	if !c.m.Has(object) {
		return 0
	}
	version := c.m.Publish()
	defer version.Release()
	res, err := command.ParseResult(luafsm.NewQuerier().Query(version, command.AppendQuery(nil, object, method, nil), nil))
	if err != nil {
		c.w.fail(holdsLast, "%s:%s fails after a restore: %v", object, method, err)
	}
	return firstNumber(res)
}
