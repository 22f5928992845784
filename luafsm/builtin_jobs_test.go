package luafsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/persist"
)

// scriptBeforeKeys returns a built-in script of release 0.11, whose queues have no keys and no delays.
func scriptBeforeKeys(t *testing.T, name string) string {
	return releasedScript(t, "fff79231", name)
}

// scriptOfLastRelease returns a built-in script of release 0.16, the last whose queues could be rolled back to 0.11.
func scriptOfLastRelease(t *testing.T, name string) string {
	return releasedScript(t, "0676f8ce", name)
}

// queueOfLastRelease returns a machine that has only that release's queue or pqueue.
func queueOfLastRelease(t *testing.T, object string) *rig {
	r := newRig(t)
	r.mustDeploy(object+".lua", scriptOfLastRelease(t, object+".lua"))
	return r
}

// releasedScript returns a built-in script from the backup of the release with the given commit.
func releasedScript(t testing.TB, commit, name string) string {
	snapshot, err := persist.OpenSnapshotFile("../internal/test/release/testdata/"+commit+"/backup.snap", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	m, err := Restore(snapshot, Options{})
	if err != nil {
		t.Fatal(err)
	}
	deployed := m.Setup().Scripts()
	return deployed[slices.IndexFunc(deployed, func(s command.Script) bool { return s.Name == name })].Source
}

// Plain jobs pay at most 10 % for keys, delays, errors, pauses and ages, even if their deadlines share no timer.
func TestPlainJobsCostLittleMoreThanBeforeKeys(t *testing.T) {
	for _, object := range []string{"queue", "pqueue"} {
		measure := func(source string) []int {
			r := newRig(t)
			r.mustDeploy(object+".lua", source)
			r.mustExec(fmt.Sprintf("local q = %s q:put(0) q:ack(q:reserve().receipt)", object)) // adds the field for a pause
			ack := func() int {
				receipt, err := strconv.ParseFloat(r.mustExec(fmt.Sprintf("return (next(%s.taken))", object)), 64)
				if err != nil {
					t.Fatal(err)
				}
				return r.steps(object, "ack", receipt)
			}
			return []int{
				r.steps(object, "put", "first"), r.steps(object, "put", "second"),
				r.steps(object, "reserve"), ack(),
				r.steps(object, "reserve_or_wait", "worker"), ack(),
			}
		}
		before, now := measure(scriptBeforeKeys(t, object+".lua")), measure(script(t, object+".lua"))
		for i, call := range []string{"put into an empty queue", "put", "reserve", "ack", "reserve_or_wait", "ack of a worker's job"} {
			t.Logf("%s: %s: %d instructions, and %d in 0.11", object, call, now[i], before[i])
			if now[i] > before[i]*110/100 {
				t.Errorf("%s: %s takes %d instructions, want at most 10 %% above the %d of 0.11", object, call, now[i], before[i])
			}
		}
	}
}

// Delayed jobs become ready in the order of their times, and none is early, whatever happens meanwhile.
func TestDelayedJobsFallDue(t *testing.T) {
	effort.Long(t)
	const add = `for i = 100, 1, -1 do pqueue:add(i, {key = "k" .. i, delay = 100 + i / 100, priority = 1.5}) end`
	// The obstacle takes no time, and afterwards the outage of the given length begins.
	for name, c := range map[string]struct {
		obstacle func(r *rig)
		outageMs int64
	}{
		"after an outage": {func(*rig) {}, 3_600_000},
		"at a full quota": {func(r *rig) { r.fillQuota() }, 0},
		"with few instructions": {func(r *rig) {
			r.mustExec(`local large = {}
for i = 1, 2000 do large[i] = {i} end
for i = 1, 20 do pqueue.later[pqueue:find("k" .. i).place].padding = copy(large) end`)
			r.set("instructions", 20_000)
		}, 5000},
		"after a restore": {func(r *rig) { r.m = restored(r.t, r.m) }, 0},
		"after a load": {func(r *rig) {
			backup := r.extract("pqueue")
			r.mustExec(`for i = 1, 100 do pqueue:cancel("k" .. i) end`)
			r.loadAll(backup)
		}, 0},
		"after a reset of the clock": {func(r *rig) {
			r.clock -= 900_000
			r.m.ResetClock(r.clock, builtin.Times())
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := libraryRig(t, "pqueue", add, "pqueue.later_count, pqueue.ready_count")
			c.obstacle(r)
			r.expect("the delay that is left", r.mustExec(`return string.format("%.1f", pqueue:find("k50").due - now())`), "100.5")
			r.runFor(100_009)
			r.expect("the delayed and ready jobs just before the first is due", r.read(), "100 0")
			r.clock += c.outageMs
			r.runFor(1000)
			r.expect("the delayed and ready jobs afterwards", r.read(), "0 100")
			r.set("instructions", 1_000_000)
			r.mustExec(`for i = 1, 100 do assert(pqueue:find("k" .. i).value == i and pqueue:get() == i) end`)
			r.expect("the timers", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
		})
	}
}

// Whatever ends a job or moves it on works at a full quota, even if other data takes all room that is freed.
// The line grows by one job at a time, so its table passes through each way of being counted.
func TestJobsMoveAtAFullQuota(t *testing.T) {
	effort.Long(t)
	for object, priority := range map[string]string{"queue": "nil", "pqueue": "1.5"} {
		for _, workers := range []int{0, 3} {
			t.Run(fmt.Sprint(object, " with idle workers: ", workers), func(t *testing.T) {
				r := libraryRig(t, object, "", "nil")
				run := func(code string) string { return r.mustExec("local q = " + object + " " + code) }
				run(fmt.Sprintf(`q:configure({tries = 2})
local function add(key, delay)
  q:add(1, {key = key, delay = delay, priority = %s})
end
for _, key in ipairs({"acked", "cancelled", "failed", "expired"}) do add(key) q:reserve(500) add(key) end
for i = 1, 150 do add("k" .. i, i) end
add("far", 9000)
for i = 1, %d do q:reserve_or_wait("worker" .. i) end`, priority, workers))
				for second := 1; second <= 150; second++ {
					r.fillQuota()
					r.runFor(1001)
					r.expect("the ready jobs", run("return (q:qsize())"), fmt.Sprint(second))
				}
				for _, code := range []string{
					`q:ack(q:find("acked").place) and q:find("acked").state == "ready"`,
					`q:fail(q:find("failed").place, 60) and q:find("failed").state == "delayed"`,
					`q:cancel("cancelled").next`, `q:cancel("k7")`, `q:cancel("far")`,
				} {
					r.fillQuota()
					run("assert(" + code + ")")
				}
				r.fillQuota()
				r.runFor(500_000)
				r.expect("the states of two jobs", run(`return q:find("expired").state, q:find("failed").state`), "ready ready")
			})
		}
	}
}

// A move that sets no timer can't overdraw the quota as a reservation does. It must fit all the same, even
// if it is the one that makes the line or the keys too large to count as a small table.
func TestSingleMoveFitsAtAnyLength(t *testing.T) {
	effort.Long(t)
	// Each move leaves the job with the key k ready. In the last, the timer makes the move.
	for name, c := range map[string]struct{ setup, move string }{
		"an ack starts a successor": {`add(1, {key = k}) reserve() add(2, {key = k})`, `q:ack(q:find(k).place)`},
		"a job fails":               {`add(1, {key = k}) reserve()`, `q:fail(q:find(k).place)`},
		"a job is cancelled":        {`add(1, {key = k}) add(2, {key = "other", delay = 9})`, `q:cancel("other")`},
		"the last job falls due":    {`add(1, {key = k, delay = 1})`, `true`},
	} {
		t.Run(name, func(t *testing.T) {
			r := libraryRig(t, "pqueue", "", "nil")
			for i := range 100 {
				// The new job is the most urgent, so reserve takes that.
				prelude := fmt.Sprintf(`local k = "key%d"
local q = pqueue
local function add(value, options) options.priority = -%[1]d q:add(value, options) end
local function reserve() assert(pqueue:reserve().key == k) end
`, i)
				r.set("state_bytes", 0)
				r.mustExec(prelude + c.setup)
				r.fillQuota()
				r.mustExec(prelude + "assert(" + c.move + ")")
				r.runFor(1000)
				r.expect(fmt.Sprint("the state of job ", i), r.mustExec(prelude+"return q:find(k).state"), "ready")
			}
		})
	}
}

// The alarm that wakes idle workers is the timer expire(0). A reset of the clock must not take that
// argument for a time.
func TestAlarmOutlastsAResetOfTheClock(t *testing.T) {
	r := libraryRig(t, "queue", `queue:add(1, {delay = 60}) queue:reserve_or_wait("dead") queue:reserve_or_wait("next") queue:put(2)`, "queue.idle_count")
	r.clock -= 900_000
	r.m.ResetClock(r.clock, builtin.Times())
	r.runFor(300)
	r.expect("the idle workers", r.read(), "nil")
}

func TestDelayedJobRestartsAFailedTimer(t *testing.T) {
	r := libraryRig(t, "queue", `for i = 1, 50 do queue:add(i, {delay = 60}) end`, "queue:delayed()")
	r.set("instructions", 1000)
	r.runFor(70_001)
	r.set("instructions", 1_000_000)
	r.expect("the delayed jobs after the failure", r.read(), "50")
	r.mustExec(`queue:add(0, {delay = 600})`)
	r.runFor(10)
	r.expect("the delayed jobs after another was added", r.read(), "1")
}

// While timers are behind, new jobs must not send the queue's timer behind those that were due after it.
func TestLateTimerOfDelayedJobsKeepsItsTurn(t *testing.T) {
	r := libraryRig(t, "queue", `queue:add(1, {delay = 1})`, "nil")
	first, _ := r.m.NextTimer()
	for range 3 {
		r.clock += 20_000
		r.mustExec(`queue:add(2, {delay = 600})`)
	}
	if due, _ := r.m.NextTimer(); due != first {
		t.Errorf("the first timer is due at %d, want %d", due, first)
	}
	r.tick()
	r.expect("the timers after they have caught up", r.timerCounts(), "1 pending, 0 failed, 0 evicted")
}

// Failed jobs return to their positions when their backoff ends, whatever happens meanwhile, and share one timer.
func TestRetriesFallDue(t *testing.T) {
	const fail = `for i = 1, 100 do pqueue:put(i, 1.5) end
for i = 1, 100 do pqueue:fail(pqueue:reserve().receipt, 200 - i) end
pqueue:put(101, 1.5)`
	for name, obstacle := range map[string]func(r *rig){
		"at a full quota": func(r *rig) { r.fillQuota() },
		"after a restore": func(r *rig) { r.m = restored(r.t, r.m) },
		"after a load": func(r *rig) {
			backup := r.extract("pqueue")
			r.mustExec(`pqueue:purge("reserved")`)
			r.loadAll(backup)
		},
		"after a reset of the clock": func(r *rig) {
			r.clock -= 900_000
			r.m.ResetClock(r.clock, builtin.Times())
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := libraryRig(t, "pqueue", fail, "pqueue:qsize()")
			obstacle(r)
			r.expect("the timers", r.timerCounts(), "1 pending, 0 failed, 0 evicted")
			r.expect("the first wait", r.mustExec(`return string.format("%.1f", pqueue:list("reserved", 1)[1].due - now())`), "100.0")
			r.runFor(99_990)
			r.expect("qsize just before the first is due", r.read(), "1 100 0")
			r.runFor(100_000)
			r.expect("qsize afterwards", r.read(), "101 0 0")
			r.mustExec(`for i = 1, 101 do assert(pqueue:get() == i) end`)
			r.expect("the timers afterwards", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
		})
	}
}

// Pages of the reserved jobs continue from the running ones to those that wait for a retry.
func TestReservedJobsArePaged(t *testing.T) {
	r := libraryRig(t, "queue", `for i = 1, 5 do queue:put(i) end
for i = 1, 5 do
  local receipt = queue:reserve().receipt
  if i % 2 == 1 then queue:fail(receipt, 10 - i) end
end`, "nil")
	for limit := 1; limit <= 3; limit++ {
		r.expect(fmt.Sprint("pages of ", limit), r.mustExec(fmt.Sprintf(`local values, place = {}, nil
repeat
  local page = queue:list("reserved", %d, place)
  for _, job in ipairs(page) do values[#values + 1], place = job.value, job.place end
until #page == 0
return values`, limit)), "{2,4,5,3,1}")
	}
}

func TestSuccessorStartsAfterARollback(t *testing.T) {
	r := queueOfLastRelease(t, "queue")
	r.mustExec(`queue:add(1, {key = "k"}) queue:reserve(600) queue:add(2, {key = "k"})`)
	r.mustDeploy("queue.lua", scriptBeforeKeys(t, "queue.lua"))
	r.expect("the earlier script's ack and qsize", r.mustExec(`return queue:ack((next(queue.taken))), queue:qsize()`), "true 0 1 0")
	r.mustDeploy("queue.lua", script(t, "queue.lua"))
	r.runFor(60_000)
	r.expect("the next job", r.mustExec(`return queue:get(), queue:find("k")`), "2 nil")
}

// The scripts of 0.11 and 0.16 take turns at random calls, and the current one has the last. Each job that was accepted must
// come out once: acknowledged, or as a dead letter.
func TestRollbacksLoseNoJob(t *testing.T) {
	effort.Long(t)
	const journal = `local J = object "journal"
function J:init() self.open = {} end
function J.replicated:accept(value, id) self.open[value] = id and true end
function J.replicated:finish(value) assert(self.open[value], "a job came out twice") self.open[value] = nil end`
	calls := []string{
		`q:reserve(40)`, `q:reserve(40)`,
		`local receipt = next(q.taken) if receipt then q:fail(receipt, n % 2 * 10) end`,
		`local receipt = next(q.taken) if receipt then q:release(receipt) end`,
		`local receipt, job = next(q.taken) if receipt then journal:finish(job.value) q:ack(receipt) end`,
		`local id = next(q.dead) if id then q:revive(id) end`,
		`journal:accept(n, q:put(n))`,
		// The script of 0.11 lacks this call.
		`local key = "k" .. n % 3
local last = q.last_id
local id = q:add(n, {key = key, delay = n % 2 * 20})
if id > last then journal:accept(n, id) end`,
	}
	for seed := range effort.EachSeed[uint64](t, 2, 4, 20) {
		object := []string{"queue", "pqueue"}[seed%2]
		sources := slices.Repeat([]string{scriptOfLastRelease(t, object+".lua"), scriptBeforeKeys(t, object+".lua")}, 5)
		sources = append(sources, script(t, object+".lua"))
		r := queueOfLastRelease(t, object)
		r.mustExec(object + ":configure({tries = 3})")
		r.mustDeploy("journal.lua", journal)
		random := rand.New(rand.NewPCG(seed, 0))
		for round, source := range sources {
			r.mustDeploy(object+".lua", source)
			for n := 40 * round; n < 40*(round+1); n++ {
				choice := min(random.IntN(len(calls)+3), len(calls)-1)
				if round%2 == 1 {
					choice = random.IntN(len(calls) - 1)
				}
				r.mustExec(fmt.Sprintf("local q, n = %s, %d %s", object, n, calls[choice]))
				r.runFor(random.Int64N(3000))
			}
		}
		for range 5 {
			r.runFor(61_000)
			r.mustExec(fmt.Sprintf("for value in function() return %s:get() end do journal:finish(value) end", object))
		}
		r.mustExec(fmt.Sprintf("for _, job in ipairs(%s:dead_letters()) do journal:finish(job.value) end", object))
		r.expect(fmt.Sprint("seed ", seed, ": the lost jobs, and those that are left"), r.mustExec("return journal.open, "+object+".count"), "{} 0")
		r.expect(fmt.Sprint("seed ", seed, ": the timers"), r.timerCounts(), "0 pending, 0 failed, 0 evicted")
	}
}
