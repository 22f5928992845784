package luafsm

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

// libraryRig deploys the named built-in object and a helper object called "run". It then has the
// helper run the Lua statements in writeCode once, to set up the state. The helper's query "read"
// returns the value of the Lua expression readExpr, so that the test can inspect that state.
func libraryRig(t *testing.T, object, writeCode, readExpr string) *rig {
	r := newRig(t)
	s, _ := scripts.Get(object + ".lua")
	r.mustDeploy(s.Name, s.Source)
	r.mustDeploy("run.lua", `local R = object "run"
function R.replicated:write() `+writeCode+` end
function R.query:read() return `+readExpr+` end`)
	if res := r.call("run", "write"); res.Code != command.CodeOK {
		t.Fatal(show(res))
	}
	return r
}

func (r *rig) read() string {
	return show(r.query(command.AppendQuery(nil, "run", "read", args())))
}

// runFor advances the clock, and fires each timer when it is due, as a cluster without an outage does.
func (r *rig) runFor(ms int64) {
	end := r.clock + ms
	for due, ok := r.m.NextTimer(); ok && due <= end; due, ok = r.m.NextTimer() {
		r.clock = max(r.clock, due)
		r.tick()
	}
	r.clock = end
}

// When a built-in object stores something that expires, such as a lock, it records the deadline and
// sets a timer. If the timer fires before the deadline, the object must set a new timer, so that
// the item still expires.
func TestLibraryRearmsEarlyTimers(t *testing.T) {
	cases := map[string]struct{ setup, hasExpired string }{
		"barrier":     {`barrier:arrive("b", "a", 2, 60)`, `barrier.names == 0`},
		"election":    {`election:stand("e", "a", 60)`, `next(election.offices) == nil`},
		"kv":          {`kv:put("k", 1, 60)`, `kv.count == 0`},
		"lease":       {`lease:grant(60)`, `lease.count == 0`},
		"ledger":      {`ledger:configure({key_ttl = 60}) ledger:open("a") ledger:deposit("a", 1, "k")`, `ledger.kept == 0`},
		"lock":        {`lock:try_acquire("l", "a", 60)`, `next(lock.held) == nil`},
		"pqueue":      {`pqueue:put(1) pqueue:reserve(60)`, `pqueue.ready_count == 1`},
		"queue":       {`queue:put(1) queue:reserve(60)`, `queue.ready_count == 1`},
		"ratelimiter": {`ratelimiter:define("r", 1, 60) ratelimiter:allow("r", "k", 60)`, `ratelimiter.count == 0`},
		"registry":    {`registry:register("s", "a", 1, 60)`, `registry.count == 0`},
		"rwlock":      {`rwlock:try_acquire("l", "a", "write", 60)`, `next(rwlock.rooms) == nil`},
		"scheduler":   {`scheduler:once("j", 60)`, `scheduler:pending("j")`},
		"semaphore":   {`semaphore:configure("s", 1) semaphore:try_acquire("s", "a", 60)`, `next(semaphore.rooms) == nil`},
	}
	for _, s := range scripts.All() {
		name := strings.TrimSuffix(s.Name, ".lua")
		if !strings.Contains(s.Source, "after(") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			c, ok := cases[name]
			if !ok {
				t.Fatal("the object sets timers, but has no case")
			}
			r := libraryRig(t, name, c.setup, c.hasExpired)
			// Shift the timers by a millisecond but leave the stored deadlines, so that the timers
			// fire early.
			r.m.ResetClock(r.clock-1, nil)
			r.runFor(60_000 - 1)
			r.expect("a millisecond early", r.read(), "false")
			r.clock += 1000
			r.tick()
			r.expect("a second later", r.read(), "true")
		})
	}
}

// An entry expires at its deadline, but the timer that removes it may fire a little later. In
// between, every query of the object must already treat the entry as gone.
func TestLibraryHidesWhatHasExpired(t *testing.T) {
	for _, c := range []struct{ object, write, read, before, after string }{
		{"kv", `kv:put("a", 1, 60) kv:put("b", 2, 90) kv:set("c", 3) kv:put("d", 4, 60)`,
			`kv:get("a", 0), #kv:keys(), #kv:range(""), kv:range("", 1)[1][2]`, "1 4 4 1", "0 2 2 2"},
		{"registry", `registry:register("s", "a", 1, 60) registry:register("t", "a", 1, 60) registry:register("t", "b", 1, 90)`,
			`#registry:find("s"), #registry:names(), registry:names(1)[1] == "s"`, "1 2 true", "0 1 false"},
		{"rwlock", `rwlock:try_acquire("l", "a", "write", 60)`,
			`(rwlock:is_held("l", "a")), rwlock:status("l") == "a", select(2, rwlock:status("l"))`, "true true 1 0", "false false 0 0"},
		{"semaphore", `semaphore:configure("s", 2) semaphore:try_acquire("s", "a", 60) semaphore:try_acquire("s", "b", 90)`,
			`(semaphore:is_held("s", "a")), semaphore:status("s")`, "true 2 2 0", "false 2 1 0"},
	} {
		r := libraryRig(t, c.object, c.write, c.read)
		r.expect(c.read, r.read(), c.before)
		r.runFor(59_000)
		r.m.SetQueryClock(r.clock + 1000)
		r.expect(c.read, r.read(), c.after)
	}
}

// A script may store a deadline in its state and set a timer for the same time. ResetClock shifts
// both, and they must still agree to the millisecond afterwards. If a rounding error made the timer
// fire early, a script that sets only one timer would find that the deadline had not passed, and
// would never check again.
func TestResetClockKeepsDeadlinesWithTheirTimers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 10 {
		r := newRig(t)
		r.clock = 1_800_000_000_000 + random.Int64N(1e11)
		r.mustDeploy("jobs.lua", `local J = object "jobs"
function J:init() self.jobs, self.early, self.fired = {}, 0, 0 end
function J.replicated:add(seconds)
  self.jobs[#self.jobs + 1] = {due = now() + seconds}
  after(seconds, "expire", #self.jobs, now() + seconds)
end
function J.replicated:expire(n, due)
  assert(due == self.jobs[n].due and now() - due < 0.0015)
  self.fired, self.early = self.fired + 1, self.early + (due > now() and 1 or 0)
end
function J.query:counts() return self.fired, self.early end`)
		for i := range 100 {
			r.clock++
			r.call("jobs", "add", 1+float64(i)/8+float64(i%2)*random.Float64())
		}
		r.clock -= 86_400_000 + random.Int64N(1e9)
		r.m.ResetClock(r.clock, map[string][]string{"jobs.lua": {"jobs.*.due"}})
		for due, ok := r.m.NextTimer(); ok; due, ok = r.m.NextTimer() {
			r.clock = due
			r.tick()
		}
		r.expect("timers fired, and fired early", show(r.query(command.AppendQuery(nil, "jobs", "counts", args()))), "100 0")
	}
}
