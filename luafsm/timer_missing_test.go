package luafsm

import "testing"

// The list of failed timers tells one that waits for its method from one that waits for room.
func TestFailedTimerLacksMethod(t *testing.T) {
	const script = `local J = object "j" function J.replicated:arm() after(1, "run") end `
	for replacement, want := range map[string]bool{
		``:                           true,
		`function J.query:run() end`: true,
		`function J:run() end`:       true,
		`function J.replicated:run() error("j has no method 'run'", 0) end`: false,
	} {
		r := newRig(t)
		r.mustDeploy("j.lua", script+`function J.replicated:run() end`)
		r.call("j", "arm")
		r.mustDeploy("j.lua", script+replacement)
		r.clock += 1000
		r.fireAll()
		if timer := r.timerList().Timers[0]; timer.LacksMethod() != want {
			t.Errorf("%q: LacksMethod of %+v is not %v", replacement, timer, want)
		}
	}

	r := newRig(t)
	r.mustDeploy("g.lua", growScript)
	r.call("g", "arm", "job")
	r.fillQuota()
	r.fireAll()
	if timer := r.timerList().Timers[0]; !timer.Missing || timer.LacksMethod() {
		t.Errorf("got %+v, want a timer that waits, but not for its method", timer)
	}
}
