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
