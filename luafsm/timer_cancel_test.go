package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

const remindersScript = `local R = object "acme"
function R.replicated:remind(seconds, fails) return after(seconds, "send", fails) end
function R.replicated:send(fails) assert(not fails) end
function R.replicated:forget(id) return cancel(id) end
function R.replicated:ask(id) return acme:forget(id) end
function R.replicated:run(f) local result = f() return result end
function R.replicated:pass(id) return globex:run(function() return cancel(id) end) end
object("globex", "acme")`

// An object can't cancel another's timer, even one of the same class, whether it is pending or has failed.
func TestCancelRefusesAnotherObjectsTimer(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("r.lua", remindersScript)
	r.expect("the pending timer", show(r.call("acme", "remind", 60)), "1")
	r.expect("the failing timer", show(r.call("acme", "remind", 0, true)), "2")
	r.applyTicks(1)
	before := r.timerCounts()
	r.expect("pending", show(r.call("globex", "forget", 1)), "script: r.lua:4: cancel: timer 1 was not set by globex; call a method of the object that set it")
	r.expectPart("failed", show(r.call("globex", "forget", 2)), "timer 2 was not set by globex")
	r.expect("the timers", r.timerCounts(), before)
	r.expect("following the advice", show(r.call("globex", "ask", 1)), "true")
	r.expect("a spent id", show(r.call("globex", "forget", 1)), "false")
}

func TestCancelOfOwnTimers(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("r.lua", remindersScript)
	r.expect("in a callback that another object runs", r.mustExec(`return acme:pass(acme:remind(60))`), "true")
	r.expect("in a chunk", r.mustExec(`return cancel(acme:remind(60))`), "true")
}

// The check has a charge, so a log of version 14 replays without both.
func TestCancelInVersion14(t *testing.T) {
	for version, want := range map[int]int{14: 203, 15: 224} {
		r := rigAt(t, version)
		r.mustDeploy("r.lua", remindersScript)
		r.call("acme", "remind", 60)
		if got := r.steps("acme", "forget", 1); got != want {
			t.Errorf("version %d charges %d instructions, want %d", version, got, want)
		}
		r.call("acme", "remind", 60)
		if cancelled := r.call("globex", "forget", 2).Code == command.CodeOK; cancelled != (version == 14) {
			t.Errorf("version %d: another object has cancelled the timer: %v", version, cancelled)
		}
	}
}
