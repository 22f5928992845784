package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

const jobsHead = `local J = object "jobs"
function J:init() self.done = "" end
function J.replicated:arm(what, n) for i = 1, n or 1 do self.last = after(1, "run", what) end end
function J.replicated:allow() self.allowed = true end
function J.replicated:stop() return cancel(self.last) end
function J.query:get() return self.done end
`
const jobsScript = jobsHead + `function J.replicated:run(what) assert(self.allowed, "not yet") self.done = self.done .. what end
`

// fireAll advances the clock by a second and fires the timers that are due.
func (r *rig) fireAll() {
	r.clock += 1000
	for due, ok := r.m.NextTimer(); ok && due <= r.clock; due, ok = r.m.NextTimer() {
		r.apply(command.AppendTick(nil))
	}
}

func (r *rig) timerList() command.TimerList {
	d := codec.NewDecoder(r.query(command.AppendListTimers(nil)).Values[1:])
	l, err := command.DecodeTimerList(&d)
	if err != nil {
		r.t.Fatal(err)
	}
	return l
}

func (r *rig) timerCounts() string {
	l := r.timerList()
	return fmt.Sprintf("%d pending, %d failed, %d evicted", l.Pending, l.Failed, l.Evicted)
}

func (r *rig) jobsDone() string { return show(r.query(command.AppendQuery(nil, "jobs", "get", nil))) }

func (r *rig) tryDeploy(name, source string) string {
	return show(decodeResult(r.t, r.m.DryRun(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: name, Source: source}}), r.clock, nil)))
}

func TestFailedTimersAreKept(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("jobs.lua", jobsScript)
	for _, what := range []string{"a", "b", "c", "d"} {
		r.call("jobs", "arm", what)
	}
	r.fireAll()
	r.m = restored(t, r.m)
	if l := r.timerList(); r.m.FailedTimers() != 4 || l.Timers[1].ID != 2 || !strings.HasSuffix(l.Timers[1].Error, "not yet") || showValues(l.Timers[1].Args) != "b" {
		t.Fatalf("%+v", l)
	}
	r.expect("cancel", show(r.call("jobs", "stop")), "false")
	r.expect("discard", r.cmd(command.AppendTimers(nil, command.DiscardTimers, 2)), "1")
	r.expect("again", r.cmd(command.AppendTimers(nil, command.RetryTimers, 2)), "not_found: no failed timer 2")
	r.expect("retry in vain", r.cmd(command.AppendTimers(nil, command.RetryTimers, 3)), "1")
	r.fireAll()
	r.call("jobs", "allow")
	r.expect("retry all", r.cmd(command.AppendTimers(nil, command.RetryTimers, 0)), "2")
	r.fireAll()
	r.expect("done", r.jobsDone(), "ac")
	r.expect("left", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
}

func TestFailedTimersAreFewInVersion7(t *testing.T) {
	r := rigAt(t, 7)
	r.mustDeploy("jobs.lua", jobsScript)
	r.call("jobs", "arm", "a", failedTimersMax+5)
	r.fireAll()
	r.expect("counts", r.timerCounts(), "0 pending, 1000 failed, 5 evicted")
	if first := r.timerList().Timers[0].ID; first != 6 {
		t.Errorf("the oldest is %d", first)
	}
}

func TestTimersWaitForTheirMethod(t *testing.T) {
	for name, without := range map[string]string{"method": jobsHead, "script": "", "kind": jobsHead + "function J.query:run() end"} {
		r := newRig(t)
		r.mustDeploy("jobs.lua", jobsScript)
		r.call("jobs", "allow")
		r.call("jobs", "arm", "a", failedTimersMax+5)
		r.call("jobs", "arm", "b")
		if got := r.dryReport(command.Script{Name: "jobs.lua", Source: without}); !strings.HasPrefix(got, "warning: jobs.lua:1:1: this deploy removes jobs:run, which has pending timers (1006)") {
			t.Errorf("%s: %s", name, got)
		}
		r.cmd(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "jobs.lua", Source: without}}))
		r.fireAll()
		r.expect(name, r.timerCounts(), "0 pending, 1006 failed, 0 evicted")
		r.m = restored(t, r.m)
		r.mustDeploy("jobs.lua", jobsScript)
		r.fireAll()
		r.expect(name, r.jobsDone(), strings.Repeat("a", failedTimersMax+5)+"b")
	}
}

// A dry run counts the timers that wait for room or for their method, like those that are not due.
func TestDryRunCountsWaitingTimers(t *testing.T) {
	const large = jobsHead + `function J.replicated:run(what, optional) self.done = what:rep(200000) end`
	r := newRig(t)
	expect := func(source, want string) {
		t.Helper()
		if got := r.dryReport(command.Script{Name: "jobs.lua", Source: source}); !strings.HasPrefix(got, want) || (want == "" && strings.Contains(got, "warning")) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	r.mustDeploy("jobs.lua", large)
	r.set("state_bytes", 100000)
	r.call("jobs", "arm", "a")
	r.fireAll()
	r.expect("waiting for room", r.timerCounts(), "0 pending, 1 failed, 0 evicted")
	expect(jobsHead, "warning: jobs.lua:1:1: this deploy removes jobs:run, which has pending timers (1)")
	expect(large, "")
}

// Dropping an object frees its timers, including those that were set under version 1 of the state
// machine.
func TestDropFreesTimers(t *testing.T) {
	r := newRigV1(t)
	r.mustDeploy("jobs.lua", jobsScript)
	for _, name := range []string{"job", "jobs2", "gone"} {
		r.cmd(command.AppendCreate(nil, 0, 0, name, "jobs"))
		r.call(name, "arm", "a", 2)
	}
	r.cmd(command.AppendDrop(nil, 0, 0, "gone"))
	r.cmd(command.AppendUpgrade(nil, 2))
	r.expect("upgraded", r.timerCounts(), "4 pending, 0 failed, 0 evicted")
	r.cmd(command.AppendDrop(nil, 0, 0, "jobs2"))
	r.fireAll()
	r.call("job", "arm", "a")
	r.call("jobs", "arm", "a")
	r.expect("fired", r.timerCounts(), "2 pending, 2 failed, 0 evicted")
	r.cmd(command.AppendDrop(nil, 0, 0, "job"))
	r.expect("dropped", r.timerCounts(), "1 pending, 0 failed, 0 evicted")
	r.cmd(command.AppendDrop(nil, 0, 0, "jobs"))
	for _, section := range []string{sectionTimers, sectionTimerOwners, sectionLineage} {
		if n := r.m.store.Section(section).Count(nil); n != 0 {
			t.Errorf("%s has %d entries", section, n)
		}
	}
}

func TestFlattenedScriptIsRefused(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("jobs.lua", jobsScript)
	for source, refused := range map[string]bool{
		"--- Jobs." + strings.ReplaceAll(jobsScript, "\n", ""):              true,
		"-- emptied on purpose\n":                                           false,
		"\ufeff-- gone":                                                     true,
		`local J = object "jobs"-- the queuefunction J.query:get() end`:     true,
		`local J = object "jobs" function J.query:get() end -- that is all`: false,
		`--[[ Jobs. ]] local J = object "jobs"`:                             false,
		"--- Jobs.\r" + strings.ReplaceAll(jobsScript, "\n", "\r"):          false,
	} {
		if got := r.tryDeploy("jobs.lua", source); strings.Contains(got, "--data-binary") != refused {
			t.Errorf("%q: %s", source, got)
		}
	}
}
