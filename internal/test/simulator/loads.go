package main

import (
	"bytes"
	_ "embed"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// In some worlds an operator keeps loading the object "guest" from another cluster's backup, so the log
// skips indexes under every fault. The operator ignores the responses. Steps are thus lost, early or
// overtaken by the next load, and the model predicts the result of each. The guest's timers have the
// same ids as the ledger's, and it cancels half of them.

//go:embed guest.lua
var guestSource string

const (
	loadsEvery  = 3 // one world in this many has loads
	guestTimers = 6
	loadIdleMs  = 10 * 60 * 1000
)

func (w *world) hasLoads() bool { return w.seed%loadsEvery == 1 }

// guestBackup returns a load whose timers are overdue.
func (w *world) guestBackup() (plan command.LoadPlan, page []byte) {
	m := luafsm.NewCurrent(luafsm.Options{})
	m.Apply(raft.Entry{Index: 3, Span: 3, Kind: raft.EntryBatch, Data: command.AppendBatch(nil, command.BatchHead{},
		command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "ledger.lua", Source: w.ledgerOf(0)}}),
		command.AppendCreate(nil, 0, 0, "guest", "ledger"),
		command.AppendCall(nil, 0, 0, "guest", "pack", codec.AppendUint(codec.AppendArrayLen(nil, 1), guestTimers)),
	)}, &luafsm.Results{})
	var dump bytes.Buffer
	if err := m.Publish().Dump(&dump); err != nil {
		w.fail(simulatorItself, "the guest's backup: %v", err)
	}
	var pages luafsm.PageList
	plan, err := luafsm.Extract(&dump, []string{"guest"}, luafsm.Options{}, &pages)
	if err != nil {
		w.fail(snapshotWhole, "the guest's backup: %v", err)
	}
	plan.Replace = true
	return plan, pages[0]
}

func (w *world) scheduleLoads() {
	plan, page := w.guestBackup()
	plan.Pages = 2 // the same page twice, since a larger state would slow down every snapshot
	id := uint64(0)
	w.every(2*time.Second, func() {
		if !w.history.deployed || w.history.version < command.Load.Since() {
			return
		}
		id++
		plan.Index = uint64(w.history.top()) + pick[uint64](w.rng, 0, 1<<32, 1<<36)
		commit := command.AppendLoadCommit(nil, id, plan.Names())
		steps := [][]byte{command.AppendLoadBegin(nil, id, plan), command.AppendLoadPage(nil, id, 1, page), command.AppendLoadPage(nil, id, 2, page), commit, commit}
		pause, to := pick(w.rng, 2*time.Millisecond, 50*time.Millisecond, 400*time.Millisecond), w.anyMember()
		for i, step := range steps {
			w.After(time.Duration(i)*pause, func() { w.sendLoadStep(step, to) })
		}
	})
}

func (w *world) sendLoadStep(step []byte, to *member) {
	c := &client{w: w, once: true}
	c.ask(&op{kind: opLoad, payload: step}, to)
}

// abortLoad ends an unfinished load, whose expiry would look like a pending timer.
func (w *world) abortLoad() {
	if id := w.history.load.id; id != 0 {
		w.sendLoadStep(command.AppendLoadAbort(nil, id), w.members[0])
	}
}

// guestRang checks that the guest has cancelled exactly the timers that it meant to.
func (w *world) guestRang() {
	if w.stats.Loads == 0 {
		return
	}
	rings := &op{kind: opGuestRings}
	w.clients[0].ask(rings, w.members[0])
	w.runUntil(w.Now + 3*time.Second)
	if rings.outcome != happened || rings.value != guestTimers/2 {
		w.fail(loadsWhole, "%d of the guest's timers rang, want %d", rings.value, guestTimers/2)
	}
}

// modelLoad is the model of the unfinished load. It is zero if there is none.
type modelLoad struct {
	id      uint64
	floor   raft.Index
	missing map[uint64]bool // page numbers
	expires int64
}

// loadStep applies a step at the next index to the model, and returns the code of its result.
func (h *history) loadStep(payload []byte) command.Code {
	c, err := command.Decode(payload)
	if err != nil {
		h.w.fail(prefixAgrees, "a step of a load: %v", err)
	}
	step, index := c.Load, h.top()+1
	switch {
	case step.Step == command.LoadBegin:
		floor := max(raft.Index(step.Plan.Index), index) + raft.Index(step.Plan.Margin)
		h.load = modelLoad{step.ID, floor, map[uint64]bool{1: true, 2: true}, h.clock + loadIdleMs}
	case step.ID != h.load.id:
		return command.CodeNotFound
	case step.Step == command.LoadPage:
		delete(h.load.missing, step.Number)
		h.load.expires = h.clock + loadIdleMs
	case step.Step == command.LoadAbort:
		h.load = modelLoad{}
	case len(h.load.missing) > 0:
		h.load = modelLoad{}
		return command.CodeBadArgument
	case index <= h.load.floor:
		h.w.stats.EarlyCommits++
		return command.CodeOverloaded
	default:
		h.load = modelLoad{}
		h.w.stats.Loads++
	}
	return command.CodeOK
}

func (h *history) expireLoad() {
	if h.load.expires <= h.clock {
		h.load = modelLoad{}
	}
}
