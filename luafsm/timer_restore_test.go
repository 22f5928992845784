package luafsm

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

const renewals = `local S = object "subs"
function S:init() self.renewed = 0 end
function S.replicated:start(...) self.timer = after(60, "renew", ...) end
function S.replicated:renew(n) self.renewed = self.renewed + n end
function S.replicated:stop() return cancel(self.timer) end`

// cancelRenewal cancels the newest timer, and returns it.
func (r *rig) cancelRenewal() command.RestoredTimer {
	timer, _ := (&Tracer{m: r.m}).Restorable(r.m.NewestTimer())
	r.expect("stop", show(r.call("subs", "stop")), "true")
	return timer
}

// undoRestoring returns an undo for the next index, which only restores timers.
func (r *rig) undoRestoring(timers ...command.RestoredTimer) []byte {
	b := command.AppendUndo(codec.AppendArrayLen(nil, command.UndoArgs+1), command.Undo{Indexes: []uint64{1}})
	b = codec.AppendUints(b, uint64(r.m.Index()), 0)
	b = codec.AppendArrayLen(codec.AppendArrayLen(b, 0), 0)
	return command.AppendExec(nil, command.UndoSource(nil), command.AppendRestoredTimers(b, timers))
}

// A restored timer is stored exactly as before, even if it came from a load and so has an alias.
func TestRestoredTimerEqualsTheCancelledOne(t *testing.T) {
	for _, loaded := range []bool{false, true} {
		r := newRig(t)
		r.mustDeploy("subs.lua", renewals)
		r.call("subs", "start", 5)
		if loaded {
			r.loadAll(r.extract("subs"))
		}
		before := map[string]Digest{}
		for _, name := range []string{sectionTimers, sectionTimerOwners, sectionAliases} {
			before[name] = r.m.store.Section(name).Digest()
		}
		for range 2 {
			r.mustApply(r.undoRestoring(r.cancelRenewal()))
		}
		for name, digest := range before {
			if r.m.store.Section(name).Digest() != digest {
				t.Errorf("loaded %v: the section %s has changed", loaded, name)
			}
		}
		r.m = restored(t, r.m)
		r.clock += 60_000
		r.tick()
		r.expect("renewed", r.exec("return subs.renewed"), "5")
	}
}

// An undo with an impossible timer fails, and restores none of the others.
func TestImpossibleTimersAreNotRestored(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("subs.lua", renewals)
	r.call("subs", "start", 1)
	first := r.cancelRenewal()
	r.call("subs", "start", 2)
	second := r.cancelRenewal()
	for want, spoil := range map[string]func(*command.RestoredTimer){
		"exists":            func(t *command.RestoredTimer) { t.ID = first.ID },
		"was never set":     func(t *command.RestoredTimer) { t.ID = 3 },
		"no object":         func(t *command.RestoredTimer) { t.Object = "gone" },
		"too large":         func(t *command.RestoredTimer) { t.Method = strings.Repeat("m", 100) },
		"alias":             func(t *command.RestoredTimer) { t.Alias = 1 },
		"due":               func(t *command.RestoredTimer) { t.Due = 1 << 52 },
		"timers to restore": func(t *command.RestoredTimer) { t.Args = []byte{1} },
	} {
		spoiled := second
		spoil(&spoiled)
		r.mustRefuse(r.undoRestoring(first, spoiled), want)
		if n := r.timers(); n != 0 {
			t.Fatalf("%s: %d timers were restored", want, n)
		}
	}
}

// The instructions and memory of a chunk, and the quota, each bound the timers of an undo.
func TestRestoredTimersAreBounded(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("subs.lua", renewals)
	var timers []command.RestoredTimer
	for range 500 {
		r.call("subs", "start", 1, strings.Repeat("x", 1000))
		timers = append(timers, r.cancelRenewal())
	}
	for setting, low := range map[string]float64{"deploy_instructions": 100_000, "call_bytes": 1_000_000, "state_bytes": 300_000} {
		r.set(setting, low)
		if res := r.apply(r.undoRestoring(timers...))[0]; !strings.Contains(res.Message, setting) || r.timers() != 0 {
			t.Fatalf("with a low %s, the undo restored %d timers, and returned %q", setting, r.timers(), res.Message)
		}
		r.set(setting, 100*low)
	}
	r.mustApply(r.undoRestoring(timers...))
	if n := r.timers(); n != len(timers) {
		t.Errorf("%d of %d timers were restored", n, len(timers))
	}
}

func TestVersion8RestoresNoTimer(t *testing.T) {
	r := newRigV1(t)
	r.mustApply(command.AppendUpgrade(nil, command.RestoredTimersMachineVersion-1))
	r.mustDeploy("subs.lua", renewals)
	r.call("subs", "start", 1)
	r.mustApply(r.undoRestoring(r.cancelRenewal()))
	if n := r.timers(); n != 0 {
		t.Errorf("%d timers were restored", n)
	}
}
