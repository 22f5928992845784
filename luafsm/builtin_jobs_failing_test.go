package luafsm

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// Once a worker has used a queue, it has room for a pause.
func TestPauseFitsInAFullQuota(t *testing.T) {
	for name, use := range map[string]string{
		"a worker's wait":     `queue:reserve_or_wait("worker") queue:put(1)`,
		"a worker's job":      `queue:put(1) queue:put(2) queue:reserve_once("worker")`,
		"a crowd of the idle": `for i = 1, 150 do queue:reserve_or_wait("w" .. i) end queue:pause() queue:put(1) queue:resume()`,
	} {
		t.Run(name, func(t *testing.T) {
			r := libraryRig(t, "queue", use, "nil")
			for _, method := range []string{"pause", "resume", "pause"} {
				r.fillQuota()
				r.expect(method, r.exec("return queue:"+method+"()"), "true")
			}
		})
	}
}

// The times of dead letters must not use up the room that reservations have beyond the quota. These jobs
// are too large to count as small tables, so a time costs the most.
func TestFailingQueueDrainsAtAFullQuota(t *testing.T) {
	effort.Long(t)
	r := libraryRig(t, "queue", "", "queue:qsize()")
	for range 12 {
		r.mustExec(`for i = 1, 500 do queue:put(("x"):rep(2100)) end`)
	}
	r.mustExec(`for _, job in pairs(queue.ready) do job.joined = nil end`) // as in jobs of 0.17, whose death frees nothing
	r.fillQuota()
	for range 120 {
		r.mustExec(`for i = 1, 50 do queue:reserve() end`)
		if got := r.exec(`return queue:explain(next(queue.taken), "why")`); !strings.Contains(got, "state quota exceeded") {
			t.Fatalf("explain returned %s, want a full quota", got)
		}
		r.mustExec(`for i = 1, 50 do queue:give_up((next(queue.taken))) end`)
	}
	r.expect("qsize", r.read(), "0 0 6000")

	r.set("state_bytes", 0)
	r.expect("the error and the age of a later letter", r.mustExec(`local id = queue:put(1)
local receipt = queue:reserve().receipt
queue:explain(receipt, "why")
queue:give_up(receipt)
local letter = queue:details("dead", 1, id - 1)[1]
return letter.error, now() - letter.failed_at`), "why 0")
}

// Reservations expire, back off and become ready again at a full quota, and no timer fails.
func TestCrashesBackOffAtAFullQuota(t *testing.T) {
	effort.Long(t)
	for _, object := range []string{"queue", "pqueue"} {
		r := libraryRig(t, object, "", object+":qsize()")
		r.mustExec(object + `:configure({backoff = 30})`)
		r.mustExec(`for i = 1, 200 do ` + object + `:add(("x"):rep(2100), {key = i % 2 == 0 and "k" .. i or nil}) end`)
		for _, want := range []string{"200 0 0", "0 100 0"} { // a keyed retry counts as delayed
			r.fillQuota()
			for range 4 {
				r.mustExec(`for i = 1, 50 do ` + object + `:reserve(1) end`)
			}
			r.runFor(5000)
			r.expect(object+" after the reservations", r.read(), want)
		}
		r.runFor(60_000)
		r.expect(object+" after the backoff", r.read(), "200 0 0")
	}
}

// All queues share that room, so the times of each must take little of it.
func TestManyFailingQueuesDrainAtAFullQuota(t *testing.T) {
	effort.Long(t)
	const queues = 100
	r := libraryRig(t, "queue", "", "nil")
	var instances strings.Builder
	for i := range queues {
		fmt.Fprintf(&instances, "object('q%d', 'queue')\n", i)
	}
	r.mustDeploy("instances.lua", instances.String())
	for i := range queues {
		r.mustExec(fmt.Sprintf(`local q = q%d q:configure({tries = 1}) for i = 1, 60 do q:put(("x"):rep(2100)) end`, i))
	}
	r.fillQuota()
	for i := range queues {
		r.mustExec(fmt.Sprintf(`for i = 1, 60 do q%d:reserve() end`, i))
		r.expect("qsize", r.exec(fmt.Sprintf(`local q = q%d for i = 1, 60 do q:fail((next(q.taken))) end return q:qsize()`, i)), "0 0 60")
	}
}

// A whole batch fits in the default budget, although each job has a key and a successor.
func TestBulkCallsFitTheirBudget(t *testing.T) {
	effort.Long(t)
	r := libraryRig(t, "pqueue", "", "nil")
	forEachJob := func(code string) {
		for first := 1; first <= 1000; first += 100 {
			r.mustExec(fmt.Sprintf(`local q = pqueue for i = %d, %d do local k = {key = "k" .. i} %s end`, first, first+99, code))
		}
	}
	forEachJob(`local rows = {} for n = 1, 30 do rows[n] = {n = n} end q:add(rows, k) q:give_up(q:reserve().receipt)`)
	r.expect("revive_all", r.exec(`return pqueue:revive_all()`), "1000 0 nil")
	forEachJob(`q:reserve() q:add(i, k)`)
	for _, state := range []string{"reserved", "ready"} {
		r.fillQuota()
		r.expect("purge of "+state, r.exec(fmt.Sprintf("return pqueue:purge(%q)", state)), "1000 0")
	}
}

// An earlier script revives a dead letter together with its time, which a worker must not see later.
func TestRollbackLiftsAPauseAndKeepsErrors(t *testing.T) {
	r := queueOfLastRelease(t, "queue")
	r.mustExec(`queue:configure({tries = 1}) queue:put(1) queue:put(2) queue:reserve(1) queue:pause()`)
	r.runFor(2000)
	r.mustDeploy("queue.lua", scriptBeforeKeys(t, "queue.lua"))
	r.expect("the earlier script's get and revive", r.mustExec(`return queue:get(), queue:revive(2)`), "2 4")
	r.mustDeploy("queue.lua", script(t, "queue.lua"))
	r.expect("resume, and the number of a job's fields", r.mustExec(`return queue:resume(), table.size(queue:reserve())`), "true 4")
}

func TestErrorTextIsShortAndValid(t *testing.T) {
	r := libraryRig(t, "queue", `queue:put(1) queue:reserve()`, `queue:details("reserved")[1].error`)
	for text, want := range map[string]string{
		`"aé€😀"`:                          "aé€😀",
		`"a\255b\128c\195"`:               "a?b?c?",
		`"\192\128 \224\128\128"`:         "? ?", // overlong
		`"\237\160\128 \244\144\128\128"`: "? ?", // a surrogate, and beyond Unicode
		`("€"):rep(9000)`:                 strings.Repeat("€", 166) + "?",
	} {
		r.mustExec("queue:explain(next(queue.taken), " + text + ")")
		r.expect(text, r.read(), want)
	}
}

// The recurring job of the guide continues by itself once there is room, and takes a new interval at once.
func TestRecurringJobOutlastsAFullQuota(t *testing.T) {
	guide, err := os.ReadFile("../docs/JOBS.md")
	if err != nil {
		t.Fatal(err)
	}
	_, recipe, _ := strings.Cut(string(guide), "-- feeds.lua\n")
	recipe, _, _ = strings.Cut(recipe, "```")
	r := libraryRig(t, "queue", "", "nil")
	r.mustDeploy("feeds.lua", recipe)
	r.mustExec(`feeds:start("a", 86400) feeds:start("a", 10) queue:get()`)
	r.fillQuota()
	r.runFor(600_000)
	r.expect("the job at a full quota", r.mustExec(`return queue:get()`), "nil")
	r.set("state_bytes", 0)
	for range 3 {
		r.runFor(10_000)
		r.expect("the jobs of one interval", r.mustExec(`return queue:get(), queue:get()`), "a nil")
	}
}
