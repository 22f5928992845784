package luafsm

import "testing"

// A queue has woken a worker that is dead, and its alarm doesn't fire, as when other timers are behind.
// Another worker gets the job after 0.25 s nevertheless.
func TestClaimOnAJobEndsByTheClock(t *testing.T) {
	const setup = `queue:reserve_or_wait("live") queue:reserve_or_wait("dead")
queue:put("first") queue:put("second")
queue:ack(queue:reserve_or_wait("live").receipt)`
	const request = `local job = queue:reserve_or_wait("live") return job and job.value`

	r := libraryRig(t, "queue", setup, "nil")
	r.clock += 249
	r.expect("the job after 249 ms", r.mustExec(request), "nil")
	r.clock += 2
	r.expect("the job after 251 ms", r.mustExec(request), "second")

	r = libraryRig(t, "queue", setup, "nil")
	r.mustExec(`assert(queue.expected.dead) queue.expected.dead = true`)
	r.clock += 251
	r.expect("the job, with a claim that release 0.11 has stored", r.mustExec(request), "second")
}
