package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// With their default settings, the built-in objects lose nothing.

func TestQueueKeepsEveryJobAndDeadLetter(t *testing.T) {
	effort.Long(t)
	r := libraryRig(t, "queue", "", "queue:dropped(), queue:qsize()")
	for range 11 {
		r.mustExec(`for i = 1, 1000 do assert(queue:put(i)) end`)
	}
	for range 22 {
		r.mustExec(`for i = 1, 500 do queue:give_up(queue:reserve().receipt) end`)
	}
	r.expect("the dropped letters and qsize", r.read(), "0 0 0 11000")
}

func TestRetriesLastEightHours(t *testing.T) {
	r := libraryRig(t, "queue", "queue:put(1)", "queue:qsize()")
	began := r.clock
	for range 19 {
		r.mustExec(`queue:fail(queue:reserve().receipt)`)
		r.expect("qsize during the backoff", r.read(), "0 1 0")
		due, _ := r.m.NextTimer()
		r.runFor(due - r.clock)
	}
	r.mustExec(`queue:fail(queue:reserve().receipt)`)
	r.expect("qsize after the last try", r.read(), "0 0 1")
	r.expect("the hours", fmt.Sprintf("%.1f", float64(r.clock-began)/3_600_000), "8.1")
}

func TestIDIsNeverTakenForAReceipt(t *testing.T) {
	r := libraryRig(t, "queue", "for i = 1, 3 do queue:put(i) queue:reserve() end", "queue:qsize()")
	for _, call := range []string{"ack(3)", "fail(3)", "release(3)", "extend(3)", "give_up(3)", "snooze(3, 1)", `explain(3, "why")`} {
		if got := r.exec("queue:" + call); !strings.Contains(got, "3 is not a receipt; pass the job's receipt, not its id") {
			t.Errorf("%s: got %q, want an error about the id", call, got)
		}
	}
	r.expect("qsize", r.read(), "0 3 0")
	r.expect("a receipt, twice", r.mustExec(`local receipt = next(queue.taken) return queue:ack(receipt), queue:ack(receipt)`), "true false")
}

// Every third job fails. Those that wait for their retry must leave room for the reservations of the others.
func TestFullQueueDrainsPastFailingJobs(t *testing.T) {
	effort.Long(t)
	r := libraryRig(t, "queue", "", "queue:qsize()")
	for range 6 {
		r.mustExec(`for i = 1, 1000 do queue:put(i % 3) end`)
	}
	r.fillQuota()
	for range 60 {
		r.mustExec(`for i = 1, 100 do queue:reserve() end`)
		r.mustExec(`for receipt, job in pairs(copy(queue.taken)) do
  if job.value == 0 then queue:fail(receipt) else queue:ack(receipt) end
end`)
	}
	r.expect("qsize", r.read(), "0 1998 0")
}

func TestListingsAreComplete(t *testing.T) {
	effort.Long(t)
	const entries = 1100
	for _, c := range []struct{ object, add, listings string }{
		{"dict", "o:set(k, i)", "keys() values() items()"},
		{"kv", "o:set(k, i)", `keys() range("k")`},
		{"list", "o:append(i)", "values()"},
		{"set", "o:add(i)", "members()"},
		{"scheduler", "o:once(k, 60)", "names()"},
		{"registry", `o:register("k1", k, 1, 60) o:register(k, "k1", 1, 60)`, `names() find("k1")`},
		{"ledger", `o:configure({statements = true}) o:open(k) o:deposit("k1", 1, k)`, `list() statement("k1")`},
		{"queue", "o:put(i)", `list("ready") details("ready")`},
		{"pqueue", "o:put(i) o:give_up(o:reserve().receipt)", `dead_letters() details("dead")`},
	} {
		r := libraryRig(t, c.object, "", "nil")
		for first := 1; first < entries; first += 100 {
			r.mustExec(fmt.Sprintf(`local o = %s for i = %d, %d do local k = "k" .. i %s end`, c.object, first, first+99, c.add))
		}
		for listing := range strings.FieldsSeq(c.listings) {
			r.expect(c.object+":"+listing, r.exec(fmt.Sprintf("return #%s:%s", c.object, listing)), fmt.Sprint(entries))
		}
	}
}

func TestListingFailsIfItExceedsTheBudget(t *testing.T) {
	r := libraryRig(t, "set", "for i = 1, 2000 do set:add(i) end", "nil")
	r.set("instructions", 10_000)
	if res := r.query(command.AppendQuery(nil, "set", "members", args())); res.Code != command.CodeBudget {
		t.Errorf("got %.100s, want an error about the budget", show(res))
	}
}

func TestClientsSurplusArgumentIsRefused(t *testing.T) {
	r := libraryRig(t, "ledger", `ledger:open("a") ledger:deposit("a", 100, "k")`, `ledger:balance("a")`)
	r.expect("reverse with an amount", show(r.call("ledger", "reverse", "k", 40)), "bad_argument: ledger:reverse: too many arguments: it takes (key)")
	r.expect("the balance", r.read(), "100")
}

// Other methods' calls are not checked against the annotations, so they can pass an infinity. nan would stay for ever.
func TestCounterNeverBecomesNaN(t *testing.T) {
	r := libraryRig(t, "counter", `counter:set(1 / 0) pcall(counter.sub, counter, 1 / 0) pcall(counter.inc, counter, -1 / 0)`, "counter:get() == 1 / 0")
	r.expect("the counter is still infinite", r.read(), "true")
}

func TestLedgerKeepsKeysForEver(t *testing.T) {
	r := libraryRig(t, "ledger", `ledger:open("a") ledger:deposit("a", 5, "k")`, `ledger:balance("a")`)
	r.runFor(1000 * 86_400_000)
	r.mustExec(`ledger:deposit("a", 5, "k")`)
	r.expect("the balance after a late retry", r.read(), "5")
}

// The reference names key_ttl as the way out of a full quota, even if no key is that old yet.
func TestKeyTTLFreesAFullQuota(t *testing.T) {
	r := libraryRig(t, "ledger", `ledger:open("a")`, "nil")
	for round := range 2 {
		r.set("state_bytes", 0)
		r.mustExec(fmt.Sprintf(`ledger:configure({key_ttl = 0}) for i = 1, 20 do ledger:deposit("a", 1, "%d/" .. i) end`, round))
		r.fillQuota()
		r.mustExec(`ledger:configure({key_ttl = 86400})`)
		r.runFor(86_400_000)
		r.expect("the keys after a payment", r.mustExec(`ledger:deposit("a", 1, "new") return ledger.kept`), "1")
	}
}

// A deploy replaces the defaults of earlier releases, at a full quota, and keeps what the owner has chosen.
func TestDeployReplacesEarlierDefaults(t *testing.T) {
	effort.Long(t)
	const (
		last, first = "0676f8ce", "7c917567"
		safe        = "{backoff=1,backoff_max=3600,capacity=1000000000,dead=1000000000,tries=20}"
	)
	for _, c := range []struct{ release, object, chosen, want string }{
		{last, "queue", "", safe},
		{last, "pqueue", "", safe},
		{first, "queue", "", safe},
		{last, "queue", "capacity = 50, backoff = 0", "{backoff=0,backoff_max=3600,capacity=50,dead=1000000000,tries=20}"},
		{last, "queue", "tries = 3", "{backoff=1,backoff_max=3600,capacity=1000000000,dead=1000000000,tries=3}"},
		{last, "queue", "capacity = 10000, dead = 10000", "{backoff=1,backoff_max=3600,capacity=10000,dead=10000,tries=5}"},
		{last, "ledger", "", "{key_ttl=0,keys=1000000000}"},
		{last, "ledger", "key_ttl = 86401, keys = 500", "{key_ttl=86401,keys=500}"},
	} {
		r := newRig(t)
		name := c.object + ".lua"
		r.mustDeploy(name, releasedScript(t, c.release, name))
		r.mustExec(fmt.Sprintf("%s:configure({%s})", c.object, c.chosen))
		r.fillQuota()
		r.mustDeploy(name, script(t, name))
		r.expect(fmt.Sprintf("%s of %s with {%s}", c.object, c.release, c.chosen), r.exec("return "+c.object+":configure({})"), c.want)
	}
}

func TestDeployKeepsTheKeysOfALedger(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("ledger.lua", scriptOfLastRelease(t, "ledger.lua"))
	r.mustExec(`ledger:open("a") ledger:deposit("a", 5, "k")`)
	r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
	r.runFor(1000)
	r.expect("the timers", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
	r.runFor(2 * 86_400_000)
	r.expect("the balance after a retry and a refund", r.mustExec(`ledger:deposit("a", 5, "k") ledger:refund("k", 2, "r") return ledger:balance("a")`), "3")
}

func TestDeployKeepsReceiptsAndRetries(t *testing.T) {
	r := queueOfLastRelease(t, "queue")
	r.mustExec(`queue:put("failed") queue:put("running") queue:fail(queue:reserve().receipt, 10)`)
	receipt := r.mustExec(`return queue:reserve().receipt`)
	r.mustDeploy("queue.lua", script(t, "queue.lua"))
	r.runFor(10_000)
	r.expect("the ack, and the next job", r.mustExec("return queue:ack("+receipt+"), queue:get()"), "true failed")
}
