package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// newQueueRig returns a rig at the given machine version, with a built-in queue of tiny jobs.
func newQueueRig(t *testing.T, version int, queue string, jobs int) *rig {
	r := newRigV1(t)
	r.apply(command.AppendUpgrade(nil, version))
	r.mustDeploy(queue+".lua", script(t, queue+".lua"))
	r.mustDeploy("hoard.lua", hoard+`
function H.replicated:put_later(n) for k = 1, n do after(1, "put", k, 5000) end end
function H.replicated:wrap() self.old = {self.rows} self.rows = {} end
function H.replicated:replace() self.rows = {} after(1, "sweep", 1) end`)
	r.set(command.DerivedQuota, quota.ShareBaseMin)
	for range jobs {
		r.call(queue, "put", true)
	}
	return r
}

// reserve reserves a job, and returns its receipt.
func (r *rig) reserve(queue, key string) (receipt float64) {
	r.t.Helper()
	if res := r.call(queue, "reserve_once", key, 0.5); res.Code != command.CodeOK {
		r.t.Fatalf("reserving %s: %s", key, show(res))
	}
	if _, err := fmt.Sscan(show(r.query(command.AppendGet(nil, queue, args("keys", key)))), &receipt); err != nil {
		r.t.Fatalf("no job is reserved under %s: %v", key, err)
	}
	return receipt
}

// Workers empty a queue while the state may not grow, although jobs fail and expire on the way, and
// another object takes all the room that they free.
func TestQueuesDrainWithoutRoom(t *testing.T) {
	effort.Long(t)
	for name, fill := range map[string]func(*rig){
		"full": func(r *rig) { r.set("state_bytes", float64(r.m.Usage().Bytes)) },
		"held": func(r *rig) { r.set(command.HeldQuota, 1) },
		"far over": func(r *rig) {
			r.call("hoard", "put", "large", 2*quota.Overdraft)
			r.set("state_bytes", 1)
		},
		"exceeded by parked timers": func(r *rig) {
			for range 20 {
				r.call("hoard", "put_later", 100)
			}
			r.set("state_bytes", float64(r.m.Usage().Bytes))
			r.fireAll()
			if over := -r.m.meter.room(); over < quota.Overdraft {
				r.t.Fatalf("the timers exceed the quota by only %d bytes", over)
			}
		},
	} {
		for _, queue := range []string{"queue", "pqueue"} {
			t.Run(name+"/"+queue, func(t *testing.T) {
				const pairs = 3
				r := newQueueRig(t, MachineVersion, queue, 2*pairs)
				fill(r)
				r.m = restored(t, r.m)
				if res := decodeResult(t, r.explain(queue, "reserve").Result); res.Code != command.CodeOK {
					t.Errorf("explaining a reservation: %s", show(res))
				}
				for i := range pairs {
					r.expect("release", show(r.call(queue, "release", r.reserve(queue, "released"))), "true")
					r.expect("fail", show(r.call(queue, "fail", r.reserve(queue, "failed"), 0.5)), "true")
					r.reserve(queue, "expires")
					r.fireAll()
					for _, receipt := range []float64{r.reserve(queue, "first"), r.reserve(queue, "second")} {
						r.expect("extend", show(r.call(queue, "extend", receipt)), "true")
						r.expect("ack", show(r.call(queue, "ack", receipt)), "true")
					}
					for k := 0; r.m.meter.room() > 100 && !t.Failed(); k++ {
						r.expect("refill", show(r.call("hoard", "put", k*pairs+i, 1)), "")
					}
				}
				r.expect("jobs left", show(r.query(command.AppendGet(nil, queue, args("count")))), "0")
			})
		}
	}
}

func TestOverdraftIsBoundedAndOnlyForReservations(t *testing.T) {
	const jobs = 1500
	r := newQueueRig(t, MachineVersion, "queue", jobs)
	r.set("state_bytes", float64(r.m.Usage().Bytes))
	for what, res := range map[string]command.Result{
		"a new job":                r.call("queue", "put", true),
		"a move without a timer":   r.call("hoard", "wrap"),
		"a timer without any move": r.call("hoard", "replace"),
	} {
		if !overQuota(res) {
			t.Errorf("%s: got %s, want an error about the quota", what, show(res))
		}
	}
	reserved := 0
	for reserved < jobs && !overQuota(r.call("queue", "reserve_once", fmt.Sprintf("%032d", reserved))) {
		reserved++
	}
	if over := -r.m.meter.room(); reserved < 200 || over > quota.Overdraft {
		t.Errorf("%d reservations exceed the quota by %d bytes; want at least 200, within %d bytes", reserved, over, quota.Overdraft)
	}
}

// A job that returns to an empty queue wakes an idle worker, and sets a timer in case that one has
// died. This needs no room, since the job's reservation ends in the same call.
func TestReturningJobNeedsNoRoomToWakeWorkers(t *testing.T) {
	for _, method := range []string{"release", "fail", "expire"} {
		r := newQueueRig(t, 6, "queue", 1) // this version has no overdraft
		r.call("queue", "configure", codec.AppendInt(codec.AppendString(codec.AppendMapLen(nil, 1), "backoff"), 0))
		r.call("queue", "reserve", 0.5)
		for _, key := range []string{"a", "b", "c"} {
			r.call("queue", "reserve_or_wait", key)
		}
		r.set("state_bytes", 1)
		if method == "expire" {
			r.fireAll()
		} else {
			r.expect(method, show(r.call("queue", method, float64(firstReceipt))), "true")
		}
		r.expect(method+": ready jobs", show(r.query(command.AppendGet(nil, "queue", args("ready_count")))), "1")
	}
}

// A queue that is stuck under machine version 6 drains after the upgrade, without a deploy.
func TestOverdraftBeginsWithUpgrade(t *testing.T) {
	r := newQueueRig(t, 6, "queue", 1)
	r.set("state_bytes", float64(r.m.Usage().Bytes))
	if res := r.call("queue", "reserve"); !overQuota(res) {
		t.Errorf("under version 6: got %s, want an error about the quota", show(res))
	}
	r.set("state_bytes", 0)
	r.call("hoard", "put", "large", 2*quota.Overdraft)
	r.set("state_bytes", 1)
	r.apply(command.AppendUpgrade(nil, 7))
	r.expect("ack", show(r.call("queue", "ack", r.reserve("queue", "key"))), "true")
}

// A load moves tables and sets timers too, but would never pay the overdraft back.
func TestLoadCannotOverdraw(t *testing.T) {
	from, to := tenantRig(t, "acme"), tenantRig(t)
	from.call("acme", "arm", "a", 60)
	to.mustDeploy("shop.lua", tenantScript("version = 2", `self.filler = ("x"):rep(100000)`))
	to.set("state_bytes", float64(to.m.Usage().Bytes+50000))
	e := from.extract("acme")
	to.stage(e)
	to.mustRefuse(e.commit(), "state quota exceeded")
}

// Once the data has shrunk to a lowered quota, the overdraft counts from that quota.
func TestOverdraftReturnsToLoweredQuota(t *testing.T) {
	const jobs = 600
	r := newQueueRig(t, MachineVersion, "queue", jobs)
	limit := r.m.Usage().Bytes
	r.call("hoard", "put", "large", 2*quota.Overdraft)
	r.set("state_bytes", float64(limit))
	r.m = restored(t, r.m)
	r.call("hoard", "delete", "large")
	for i := range jobs {
		r.call("queue", "reserve_once", fmt.Sprintf("%032d", i))
	}
	if over := -r.m.meter.room(); over <= 0 || over > quota.Overdraft {
		t.Errorf("reservations exceed the quota by %d bytes, want 1 to %d", over, quota.Overdraft)
	}
}
