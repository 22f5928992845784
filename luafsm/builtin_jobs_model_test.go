package luafsm

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// The limits of the queue in TestJobsModel.
const modelCapacity, modelTries, modelDead = 6, 3, 2

// firstReceipt is that of a new queue's first reservation.
const firstReceipt int64 = 1e13 + 2

var (
	modelKeys   = []string{"a", "b", "c"}
	modelStates = []string{"ready", "reserved", "delayed", "dead"}
)

// modelJob is a job in any state.
type modelJob struct {
	id, value, tries, priority int
	key                        string // "" for none
	state                      string // ready, reserved, delayed or dead
	place                      int64  // its turn if it is ready, its receipt if it is running, and above any receipt if it backs off
	due                        int64  // the end of its reservation or delay
	follows                    bool   // it is delayed until the other job of its key has ended
	backsOff                   bool   // it is reserved by nobody, until its retry
	failure                    modelFailure
}

// modelFailure says why and when a job's last try failed.
type modelFailure struct {
	text string
	at   int64
}

// jobsModel implements the reference's rules for queue and pqueue with one unordered list.
type jobsModel struct {
	jobs        []*modelJob
	now         int64
	backoff     int // seconds
	lastID      int
	lastReceipt int64
	paused      bool
	reached     map[string]bool // the rare situations that the calls have come across
}

// in returns the jobs in a state, in the order in which the queue lists them. Delayed jobs are
// ordered by id, since the position of a successor is not specified.
func (m *jobsModel) in(state string) []*modelJob {
	jobs := slices.DeleteFunc(slices.Clone(m.jobs), func(j *modelJob) bool { return j.state != state })
	slices.SortFunc(jobs, func(a, b *modelJob) int {
		switch state {
		case "ready":
			return cmp.Or(a.priority-b.priority, cmp.Compare(a.place, b.place))
		case "reserved":
			return cmp.Compare(a.place, b.place)
		}
		return a.id - b.id
	})
	return jobs
}

// running returns the reserved jobs that have a receipt.
func (m *jobsModel) running() []*modelJob {
	return slices.DeleteFunc(m.in("reserved"), func(j *modelJob) bool { return j.backsOff })
}

// timers returns how many the queue needs besides those of its running jobs: one for all retries, and one for all delays.
func (m *jobsModel) timers() int {
	return min(len(m.in("reserved"))-len(m.running()), 1) + min(len(m.in("delayed")), 1)
}

func (m *jobsModel) withKey(key string, follows bool) *modelJob {
	for _, j := range m.jobs {
		if key != "" && j.key == key && j.follows == follows && j.state != "dead" {
			return j
		}
	}
	return nil
}

func (m *jobsModel) full() bool { return len(m.jobs)-len(m.in("dead")) >= modelCapacity }

func (m *jobsModel) newID() int {
	m.lastID++
	return m.lastID
}

func (m *jobsModel) drop(j *modelJob) {
	m.jobs = slices.DeleteFunc(m.jobs, func(other *modelJob) bool { return other == j })
}

// wait makes a job delayed, or puts it at the back of the line if nothing delays it.
func (m *jobsModel) wait(j *modelJob) {
	j.state = "delayed"
	if !j.follows && j.due <= m.now {
		j.state = "ready"
		j.place = int64(m.newID())
	}
}

// ended lets the successor of a job take over its key.
func (m *jobsModel) ended(j *modelJob) {
	if successor := m.withKey(j.key, true); successor != nil {
		m.reached["a successor takes over"] = true
		m.reached["a dead letter has a successor"] = m.reached["a dead letter has a successor"] || j.state == "dead"
		successor.follows = false
		m.wait(successor)
	}
}

func (m *jobsModel) retry(j *modelJob) {
	if j.tries < modelTries {
		j.state = "ready"
		j.place = int64(j.id)
		return
	}
	m.bury(j)
}

func (m *jobsModel) bury(j *modelJob) {
	j.state = "dead"
	j.failure.at = m.now
	if dead := m.in("dead"); len(dead) > modelDead {
		m.drop(dead[0])
	}
	m.ended(j)
}

func (m *jobsModel) handOut(j *modelJob, seconds int) {
	m.lastReceipt++
	j.state = "reserved"
	j.place = m.lastReceipt
	j.due = m.now + 1000*int64(seconds)
}

// runUntil ends the reservations and delays that are due by then, in order.
func (m *jobsModel) runUntil(end int64) {
	for {
		timed := slices.DeleteFunc(slices.Concat(m.in("reserved"), m.in("delayed")), func(j *modelJob) bool { return j.follows || j.due > end })
		if len(timed) == 0 {
			m.now = end
			return
		}
		j := slices.MinFunc(timed, func(a, b *modelJob) int { return cmp.Compare(a.due, b.due) })
		m.now = j.due
		if j.state == "reserved" {
			switch {
			case j.backsOff:
				m.reached["a backoff ends"] = true
				j.backsOff = false
				m.retry(j)
			case j.tries == 1:
				m.retry(j)
			default:
				m.fail(j, 0)
			}
			if j.state == "dead" && j.failure.text == "" {
				m.reached["a last try expires"] = true
				j.failure.text = "the reservation expired"
			}
		} else {
			m.wait(j)
		}
	}
}

// The following methods return the result of the queue's method of the same name, or the field of it
// that randomCall reads.

func (m *jobsModel) add(j *modelJob, replace bool) any {
	old := cmp.Or(m.withKey(j.key, true), m.withKey(j.key, false))
	if old != nil && old.state != "reserved" {
		if replace {
			m.replace(old, j)
		}
		return old.id
	}
	if m.full() {
		if old == nil {
			return nil
		}
		m.reached["a full queue takes a successor"] = true
	}
	j.id = m.newID()
	j.follows = old != nil
	j.state = "delayed"
	if !j.follows && j.due <= m.now {
		j.state = "ready"
		j.place = int64(j.id)
	}
	m.jobs = append(m.jobs, j)
	return j.id
}

func (m *jobsModel) replace(old, j *modelJob) {
	m.reached["a retry is replaced"] = m.reached["a retry is replaced"] || (old.state == "delayed" && old.tries > 0)
	stays := old.state == "ready" && j.due <= m.now && j.priority == old.priority
	old.value = j.value
	old.priority = j.priority
	old.due = j.due
	old.tries = 0
	old.failure = modelFailure{}
	if !stays {
		m.wait(old)
	}
}

func (m *jobsModel) cancel(key string) any {
	head := m.withKey(key, false)
	if head == nil {
		return nil
	}
	if successor := m.withKey(key, true); successor != nil {
		m.reached["a successor is cancelled"] = true
		m.drop(successor)
	}
	m.drop(head)
	return head.id
}

func (m *jobsModel) reserve(seconds int) any {
	ready := m.in("ready")
	if len(ready) == 0 || m.paused {
		return nil
	}
	ready[0].tries++
	ready[0].failure = modelFailure{}
	m.handOut(ready[0], seconds)
	return ready[0].id
}

func (m *jobsModel) get() any {
	ready := m.in("ready")
	if len(ready) == 0 || m.paused {
		return nil
	}
	m.drop(ready[0])
	m.ended(ready[0])
	return ready[0].value
}

func (m *jobsModel) fail(j *modelJob, delay int) {
	delay = max(delay, m.backoff<<(j.tries-1))
	switch {
	case delay == 0 || j.tries >= modelTries:
		m.retry(j)
	case j.key == "":
		j.backsOff = true
		j.due = m.now + 1000*int64(delay)
		j.place = 2*firstReceipt + j.due
	default:
		j.due = m.now + 1000*int64(delay)
		m.wait(j)
	}
}

func (m *jobsModel) revive(j *modelJob) any {
	if m.withKey(j.key, false) != nil {
		m.reached["a dead letter's key is in use"] = true
		return nil
	}
	if m.full() {
		return nil
	}
	j.id = m.newID()
	j.tries = 0
	j.failure = modelFailure{}
	j.state = "ready"
	j.place = int64(j.id)
	return j.id
}

// randomCall makes a call of the model. It returns a Lua expression for the same call of the queue q, and
// its expected value.
func (m *jobsModel) randomCall(random *rand.Rand, priorities bool) (call string, want any) {
	key := modelKeys[random.IntN(len(modelKeys))]
	seconds := []int{1, 2, 5, 90}[random.IntN(4)] // a successor is checked after a minute
	running, dead := m.running(), m.in("dead")
	switch choice := random.IntN(26); {
	case choice < 6:
		return m.randomAdd(random, key, seconds, priorities)
	case choice == 6:
		value := random.IntN(1000)
		return fmt.Sprintf("q:put(%d)", value), m.add(&modelJob{value: value}, false)
	case choice == 7:
		return fmt.Sprintf("(q:cancel(%q) or {}).id", key), m.cancel(key)
	case choice == 8:
		return "q:get()", m.get()
	case choice == 9 && len(dead) > 0:
		return fmt.Sprintf("q:revive(%d)", dead[0].id), m.revive(dead[0])
	case choice == 10 && len(running) > 0:
		return fmt.Sprintf("(pcall(q.ack, q, %d))", running[0].id), false
	case choice >= 23:
		return m.randomOperatorCall(random)
	case choice >= 15 && len(running) > 0:
		return m.randomOutcome(random, running[random.IntN(len(running))], seconds), true
	}
	return fmt.Sprintf("(q:reserve(%d) or {}).id", seconds), m.reserve(seconds)
}

func (m *jobsModel) randomAdd(random *rand.Rand, key string, seconds int, priorities bool) (call string, want any) {
	j := &modelJob{value: random.IntN(1000), due: m.now}
	var options []string
	replace := false
	if random.IntN(5) > 0 {
		j.key = key
		replace = random.IntN(2) == 0
		options = append(options, fmt.Sprintf("key = %q, replace = %v", key, replace))
	}
	switch random.IntN(6) {
	case 0:
		j.due += 1000 * int64(seconds)
		options = append(options, fmt.Sprint("delay = ", seconds))
	case 1:
		j.due += 1000 * int64(seconds)
		options = append(options, fmt.Sprintf("at = %.4f", (float64(j.due)-0.5)/1000)) // is rounded up
	case 2:
		options = append(options, "at = now() - 1")
	}
	if priorities {
		j.priority = random.IntN(3) - 1
		options = append(options, fmt.Sprint("priority = ", j.priority))
	}
	return fmt.Sprintf("q:add(%d, {%s})", j.value, strings.Join(options, ", ")), m.add(j, replace)
}

// randomOutcome ends the reservation of a job or explains its failure, and returns the Lua call that does the same.
func (m *jobsModel) randomOutcome(random *rand.Rand, j *modelJob, seconds int) (call string) {
	receipt := j.place
	switch random.IntN(10) {
	case 0:
		m.drop(j)
		m.ended(j)
		return fmt.Sprintf("q:ack(%d)", receipt)
	case 1:
		j.tries--
		j.state = "ready"
		j.place = int64(j.id)
		return fmt.Sprintf("q:release(%d)", receipt)
	case 2:
		m.bury(j)
		return fmt.Sprintf("q:give_up(%d)", receipt)
	case 3, 4:
		if m.withKey(j.key, true) != nil {
			m.reached["a snoozed job has a successor"] = true
		}
		delay := min(random.IntN(4), 1) * seconds
		j.tries--
		j.due = m.now + 1000*int64(delay)
		m.wait(j)
		return fmt.Sprintf("q:snooze(%d, %d)", receipt, delay)
	case 5, 6:
		j.failure = modelFailure{fmt.Sprint("error ", random.IntN(1000)), m.now}
		return fmt.Sprintf("q:explain(%d, %q)", receipt, j.failure.text)
	}
	delay := random.IntN(2) * seconds
	m.fail(j, delay)
	return fmt.Sprintf("q:fail(%d, %d)", receipt, delay)
}

// describeQueue is the body of a query that describes the queue q by its methods, as jobsModel.describe does.
const describeQueue = `local out = {}
local function describe(state, jobs)
  for _, job in ipairs(jobs) do
    assert(not (job.noted or job.died or job.lapsed or job.error or job.failed_at), "only details may show an error")
    local due = job.due and math.floor(job.due * 1000 + 0.5) or 0
    out[#out + 1] = string.format("%s %d %d %d %d '%s' %d", state, job.id, job.value, job.tries, job.priority or 0, job.key or "", due)
  end
end
local delayed = q:list("delayed")
table.sort(delayed, function(a, b) return a.id < b.id end)
describe("ready", q:list("ready"))
describe("reserved", q:list("reserved"))
describe("delayed", delayed)
describe("dead", q:dead_letters())
for _, key in ipairs({"a", "b", "c"}) do
  local job = q:find(key)
  describe("head", {job})
  describe("successor", {job and job.next})
end
for _, state in ipairs({"ready", "reserved", "delayed", "dead"}) do
  local jobs = q:details(state)
  if state == "delayed" then table.sort(jobs, function(a, b) return a.id < b.id end) end
  for _, job in ipairs(jobs) do
    out[#out + 1] = string.format("%s %d '%s' %d", job.state, job.id, job.error or "", math.floor((job.failed_at or 0) * 1000 + 0.5))
  end
end
return table.concat(out, "\n"), q:is_paused(), q:full(), q:delayed(), q:qsize()`

func (m *jobsModel) describe() string {
	var out []string
	describe := func(label string, j *modelJob) {
		if j == nil {
			return
		}
		due := j.due
		if j.state == "ready" || j.state == "dead" {
			due = 0
		}
		out = append(out, fmt.Sprintf("%s %d %d %d %d '%s' %d", label, j.id, j.value, j.tries, j.priority, j.key, due))
	}
	for _, state := range modelStates {
		for _, j := range m.in(state) {
			describe(state, j)
		}
	}
	for _, key := range modelKeys {
		describe("head", m.withKey(key, false))
		describe("successor", m.withKey(key, true))
	}
	for _, state := range modelStates {
		for _, j := range m.in(state) {
			out = append(out, fmt.Sprintf("%s %d '%s' %d", state, j.id, j.failure.text, j.failure.at))
		}
	}
	return fmt.Sprint(strings.Join(out, "\n"), " ", m.paused, m.full(), len(m.in("delayed")), len(m.in("ready")), len(m.in("reserved")), len(m.in("dead")))
}

// Random calls with keys, delays, backoff, errors, pauses and removals give the model's results. After each, the queue's
// methods show the model's jobs, and those that wait share their timers.
func TestJobsModel(t *testing.T) {
	effort.Long(t)
	reached := map[string]bool{}
	for seed := range effort.EachSeed[uint64](t, 3, 5, 25) {
		object := []string{"queue", "pqueue"}[seed%2]
		t.Run(fmt.Sprint(object, " seed ", seed), func(t *testing.T) { compareWithJobsModel(t, object, seed, reached) })
	}
	if effort.SeedsChosen() {
		return
	}
	for _, situation := range []string{
		"a successor takes over", "a dead letter has a successor", "a full queue takes a successor",
		"a retry is replaced", "a successor is cancelled", "a dead letter's key is in use",
		"a last try expires", "a snoozed job has a successor", "a successor is removed",
		"a delayed job is purged with its successor", "revive_all returns a cursor",
		"a backoff ends", "a job is removed during its backoff",
	} {
		if !reached[situation] && !t.Failed() {
			t.Errorf("no seed has reached the situation that %s", situation)
		}
	}
}

func compareWithJobsModel(t *testing.T, object string, seed uint64, reached map[string]bool) {
	backoff := []int{1, 0, 3}[seed%3]
	configure := fmt.Sprintf("%s:configure({capacity = %d, tries = %d, dead = %d, backoff = %d})", object, modelCapacity, modelTries, modelDead, backoff)
	r := libraryRig(t, object, configure, fmt.Sprintf("(function(q) %s end)(%s)", describeQueue, object))
	// A delay that carries now() over a power of two may be rounded up by a millisecond, which the model
	// doesn't do. So the calls begin at 1,024 s, and end long before 2,048.
	r.runFor(1_024_000 - r.clock)
	m := &jobsModel{now: r.clock, backoff: backoff, lastID: 1, lastReceipt: firstReceipt - 1, reached: reached}
	random := rand.New(rand.NewPCG(seed, 0))
	var calls []string
	// Each call has its own millisecond within the second, so no two deadlines are equal.
	for i := range 900 {
		r.runFor(1 + 1000*random.Int64N(2)*random.Int64N(3))
		m.runUntil(r.clock)
		call, want := m.randomCall(random, object == "pqueue")
		calls = append(calls, fmt.Sprintf("%d: %s", r.clock, call))
		r.expect("the result", r.exec(fmt.Sprintf("local q = %s return %s", object, call)), strings.Trim(fmt.Sprint(want), "<>"))
		r.expect("the jobs", r.read(), m.describe())
		if forRunning := r.timers() - m.timers(); forRunning < min(len(m.running()), 1) || forRunning > 2 {
			t.Errorf("%d timers for %d running jobs", forRunning, len(m.running()))
		}
		if t.Failed() {
			t.Fatalf("the last calls:\n%s", strings.Join(calls[max(0, len(calls)-20):], "\n"))
		}
		if i%200 == 199 {
			r.m = restored(t, r.m)
		}
	}
	r.mustExec(object + ":resume()")
	for range modelTries {
		r.runFor(100_000)
		r.mustExec(fmt.Sprintf("while %s:get() do end", object))
	}
	sizes := fmt.Sprintf("local q = %s return q.count, table.size(q.heads), table.size(q.followers), table.size(q.later), table.size(q.retries)", object)
	r.expect("what is left of the jobs and their keys", r.exec(sizes), "0 0 0 0 0")
}
