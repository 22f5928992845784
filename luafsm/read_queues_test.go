package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func (r *rig) queueCounts() map[string]command.QueueCounts {
	r.t.Helper()
	list, err := command.DecodeQueueCounts(r.query(command.AppendQueues(nil)).Values)
	if err != nil {
		r.t.Fatal(err)
	}
	byName := map[string]command.QueueCounts{}
	for _, c := range list {
		byName[c.Object] = c
	}
	return byName
}

// The oldest job has the lowest priority, so it is not the next one.
func TestQueueCounts(t *testing.T) {
	r := newQueueRig(t, MachineVersion, "pqueue", 0)
	r.mustExec(`for i = 1, 3 do pqueue:put(i, 1) end
pqueue:give_up(pqueue:reserve().receipt)
pqueue:reserve(900)
pqueue:fail(pqueue:reserve().receipt, 900)
pqueue:add("later", {delay = 900})
pqueue:put("starved", 5)`)
	r.clock += 60_000
	r.mustExec(`pqueue:put("urgent", 1) pqueue:pause()`)
	want := command.QueueCounts{Object: "pqueue", Ready: 2, Delayed: 2, Running: 1, Dead: 1, OldestSeconds: 60, Paused: true}
	if got := r.queueCounts()["pqueue"]; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// Beyond the limit, the queues that have waited longest keep their names, and no job goes uncounted.
func TestManyQueues(t *testing.T) {
	r := newQueueRig(t, MachineVersion, "queue", 0)
	const queues = command.QueuesListedMax + 20
	for i := range queues {
		name := fmt.Sprint("q", i)
		r.apply(command.AppendCreate(nil, 0, 0, name, "queue"))
		r.clock += 1000
		r.call(name, "put", 1)
	}
	counts := r.queueCounts()
	if len(counts) != command.QueuesListedMax+1 || counts["q0"].OldestSeconds != queues-1 {
		t.Errorf("got %d entries, and %+v for the oldest", len(counts), counts["q0"])
	}
	if got, want := counts[""], (command.QueueCounts{Ready: 20, OldestSeconds: 19}); got != want {
		t.Errorf("the rest: got %+v, want %+v", got, want)
	}
}

// A job's age begins whenever it becomes ready, and a retry at the front doesn't hide an older job.
func TestAgeOfARetry(t *testing.T) {
	for _, returns := range []string{"queue:fail(receipt)", "queue:fail(receipt, 20)", "queue:release(receipt)", ""} {
		r := newQueueRig(t, MachineVersion, "queue", 0)
		r.mustExec(`queue:configure({backoff = 0}) queue:put("mail")`)
		r.clock += 600_000
		r.mustExec(`local receipt = queue:reserve(20).receipt ` + returns)
		r.runFor(25_000)
		if got := r.queueCounts()["queue"]; got.Ready != 1 || got.OldestSeconds > 25 {
			t.Errorf("after %q: got %+v, want one job that has been ready for at most 25 s", returns, got)
		}
	}

	r := newQueueRig(t, MachineVersion, "queue", 0)
	r.mustExec(`queue:configure({backoff = 0}) queue:put("fails") queue:put("waits")`)
	r.clock += 600_000
	r.mustExec(`queue:fail(queue:reserve().receipt)`)
	if got := r.queueCounts()["queue"].OldestSeconds; got != 600 {
		t.Errorf("after a retry: got an age of %d s, want 600", got)
	}
}
