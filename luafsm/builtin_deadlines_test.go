package luafsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/command"
)

func TestDeployKeepsDeadlinesOfLocksAndReservations(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"lock.lua", "queue.lua"} {
		r.mustDeploy(name, releasedScript(t, "d3f7f583", name))
	}
	r.mustExec(`queue:configure({dead = 1000})
for _, name in ipairs{"ends", "prolonged", "released"} do lock:try_acquire(name, "a", 10) queue:put(name) end`)
	r.mustExec(`queue:reserve(10)`)
	extended, acked := r.mustExec(`return queue:reserve(10).receipt`), r.mustExec(`return queue:reserve(10).receipt`)
	r.fillQuota()
	for _, name := range []string{"lock.lua", "queue.lua"} {
		r.mustDeploy(name, script(t, name))
		r.expectPart("the earlier script", show(r.deploy(name, releasedScript(t, "d3f7f583", name))), "the script says")
	}
	r.expect("the limit that version 2 was given", r.mustExec(`return queue.options.dead`), "1000")

	r.mustExec(`lock:prolong("prolonged", "a", 20) queue:extend(` + extended + `, 20)`)
	r.mustExec(`lock:release("released", "a") queue:ack(` + acked + `)`)
	const counts = `return table.size(lock.held), table.size(queue.taken)`
	for _, step := range []struct {
		ms   int64
		want string
	}{{9999, "2 2"}, {1, "1 1"}, {9999, "1 1"}, {1, "0 0"}} {
		r.runFor(step.ms)
		r.expect("the locks and reservations", r.mustExec(counts), step.want)
	}
	r.expect("the timers", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
}

// Each lock must be stored until its last deadline and no longer, whichever way that has moved.
func TestLocksExpireOnTime(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("lock.lua", script(t, "lock.lua"))
	r.clock = 1_800_000_000_000
	random := rand.New(rand.NewPCG(1, 0))
	ends := map[string]int64{}
	for step := range 600 {
		name := fmt.Sprint("lock", random.IntN(30))
		switch choice := random.IntN(50); {
		case choice == 0:
			by := random.Int64N(1e9) - 5e8
			r.clock += by
			r.m.ResetClock(r.clock, builtin.Times())
			for name := range ends {
				ends[name] += by
			}
		case choice < 10:
			r.call("lock", "release", name, "a")
			delete(ends, name)
		default:
			seconds := 1 + random.IntN(20)
			r.call("lock", "try_acquire", name, "a", seconds)
			ends[name] = r.clock + 1000*int64(seconds)
		}
		r.runFor(250 * random.Int64N(4))
		for name, end := range ends {
			if end != r.clock { // in its last millisecond, rounding decides
				r.expect(fmt.Sprint("step ", step, ": ", name), r.mustExec(`return lock.held.`+name+` ~= nil`), fmt.Sprint(end > r.clock))
			}
		}
		if r.timers() > 2 {
			t.Fatalf("step %d: %d timers", step, r.timers())
		}
	}
}

func TestManyDeadlinesInOneMillisecond(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("lock.lua", script(t, "lock.lua"))
	r.mustExec(`lock:try_acquire("first", "a", 5)`)
	r.mustExec(`lock:try_acquire("second", "a", 5)`)
	few := r.steps("lock", "try_acquire", "third", "a", 5)
	r.callMany(3000, "lock", "try_acquire", func(i int) []any { return []any{fmt.Sprint(i), "a", 5} })
	if many := r.steps("lock", "try_acquire", "last", "a", 5); many > few+50 {
		t.Errorf("a lock takes %d steps among thousands, and %d among few", many, few)
	}
	r.expect("the timers of all locks", r.timerCounts(), "2 pending, 0 failed, 0 evicted")
	r.mustExec(`lock.held.second = nil`) // an edit must not stop the timer of the others
	r.runFor(5020)
	r.expect("what is left", r.mustExec(`return table.size(lock.held), lock.deadlines`), "0 nil")
	r.expect("the timers", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
}

// The overdraft is for workers. Calls that move a row without a deadline, or the reverse, must not use it up.
func TestOnlyReservationsOverdraw(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", `local T = object("t", {indexes = {taken = {by_due = {"due", fire = "expire"}}}})
function T:init() self.ready, self.taken, self.deadlines = {{}, {}, {}, {}}, {}, {} end
local function take(self)
  local job = table.remove(self.ready)
  job.note = ("x"):rep(500)
  table.insert(self.taken, job)
  return job
end
function T.replicated:move() take(self) end
function T.replicated:note() self.deadlines[("x"):rep(500)] = 1 end
function T.replicated:shared() take(self) self.deadlines[5] = 1 end
function T.replicated:declared() take(self).due = now() + 5 end
---@private
function T.replicated:expire(key) self.taken[key] = nil end`)
	r.fillQuota()
	for _, c := range [][2]string{{"shared", "ok"}, {"declared", "ok"}, {"move", "budget"}, {"note", "budget"}} {
		r.expect(c[0], r.call("t", c[0]).Code.String(), c[1])
	}
}

// Workers have used up the overdraft and died. The first job to return needs a timer, for its retry or to wake a worker.
func TestJobsReturnBeyondTheOverdraft(t *testing.T) {
	for _, way := range []string{"release", "fail", "expire"} {
		const jobs = 3000
		r := newQueueRig(t, MachineVersion, "queue", jobs)
		r.mustExec(`for _, job in pairs(queue.ready) do job.tries = 1 end queue:reserve(9000)`) // so an expiry has a backoff
		r.fillQuota()
		var receipts []string
		for len(receipts) < jobs {
			r.clock++
			res := r.apply(command.AppendExec(nil, `return queue:reserve(60).receipt`, args()))[0]
			if overQuota(res) {
				break
			}
			receipts = append(receipts, show(res))
		}
		if len(receipts) < 200 || len(receipts) == jobs {
			t.Fatalf("%d reservations fit in the overdraft", len(receipts))
		}
		if way != "expire" {
			for _, receipt := range receipts {
				r.expect(way, r.mustExec(`return queue:`+way+`(`+receipt+`)`), "true")
			}
		}
		r.runFor(120_000)
		r.expect(way+": qsize", r.mustExec(`return queue:qsize()`), fmt.Sprint(jobs-1, " 1 0"))
	}
}

// The calls that take a lock or a job fit in a low budget, so their expiry must too, however many end together.
func TestManyDeadlinesEndWithFewInstructions(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"lock.lua", "queue.lua"} {
		r.mustDeploy(name, script(t, name))
	}
	r.set("instructions", 2000)
	r.mustExec(`for i = 1, 40 do
  queue:put(i) queue:reserve(1)
  lock:try_acquire("l" .. i, "a", 1) lock:acquire("l" .. i, "b", 100)
end`)
	r.runFor(1010)
	r.expect("the jobs", r.mustExec(`return queue:qsize()`), "40 0 0")
	r.expect("the last lock's owner", r.mustExec(`return lock.held.l40.owner`), "b")
	r.expectPart("the timers", r.timerCounts(), " 0 failed")
}
