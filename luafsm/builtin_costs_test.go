package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

// libraryCosts lists Lua code that calls every method of each built-in object. In that code, o is
// the object and n is the number of entries in it. The fields are:
//
//   - limit: the number of entries up to which the object must remain usable.
//   - fill: code that adds entry number i, with the key k.
//   - constant: calls whose cost must not grow with the number of entries.
//   - linear: calls whose cost may grow, but must fit the default budget at the limit.
//
// Each line of "constant" and "linear" is measured separately, and the lines run in order.
var libraryCosts = map[string]struct {
	limit                  int
	fill, constant, linear string
}{
	"counter": {fill: `o:inc()`, constant: "o:inc()\no:add(1)\no:sub(1)\no:set(1)\no:get()"},
	"value":   {fill: `o:set(i)`, constant: "o:set(1)\no:swap(1, 2)\no:set_version(select(2, o:get()), 3)"},
	"kv": {fill: `o:set(i, i) o:put(k, i, 600)`, constant: `o:pop(1)
o:set(1, 1)
o:swap(2, 2, 3)
o:put(3, 3, 60)
o:put_if(3, 3, 4, 60)
o:incr(3)
o:incr("new", 1, 60)
o:expire(3, 90) o:ttl(3) o:persist(3)
o:sweep()
o:get(2)
o:len()
o:keys(10, n / 2)
o:range("", 10)`},
	"dict": {limit: 100_000, fill: `o:set(i, i)`, constant: `o:pop(1)
o:set(1, 1)
o:setdefault("a", 1)
o:update({b = 1})
o:get(2) o:contains(2) o:len()
o:keys(10, n / 2) o:values(10, n / 2) o:items(10, n / 2)`, linear: "o:reset(o.data)\no:clear()"},
	"set": {limit: 100_000, fill: `o:add(i)`, constant: `o:pop()
o:add(1)
o:remove(2)
o:discard(3)
o:update({2, 3})
o:contains(2) o:len() o:members(10, n / 2)
o:clear()
o:reset({1})`},
	"list": {limit: 100_000, fill: `o:append({id = i, kind = "a"})`, constant: `o:pop(1)
o:pop(1)
o:pop()
o:insert(1, {id = 2, kind = "a"})
o:append({id = n, kind = "a"})
o:extend({{id = 0}})
o:set(5, {id = 0}) o:get(5) o:len() o:values(10, n / 2)`, linear: `assert(o:index({id = n, kind = "a"}))
o:pop(2)
o:insert(2, {id = 0})
assert(o:remove({id = n, kind = "a"}))
assert(o:remove({id = 0}))
o:remove("nowhere")
o:count("nowhere")
o:reset() o:sort()`},
	"queue":  {fill: queueFill, constant: queueCalls},
	"pqueue": {fill: queueFill, constant: queueCalls},
	"lock": {limit: 1000, fill: `o:try_acquire(k, "a", 9) if i <= n / 10 then o:acquire("busy", k, 9) end`, constant: `o:try_acquire("new", "a", 9)
o:prolong("new", "a", 5)
o:expire("new", select(3, o:is_acquired("new"))) o:expire_due()
o:release("busy", "k1")`, linear: "o:acquire('busy', 'last', 9)\no:release('busy', 'last')"},
	"rwlock": {limit: 1000, fill: `o:try_acquire(k, "a", "read", 9) if i <= n / 10 then o:acquire("busy", k, "write", 9) end`, constant: `o:try_acquire("new", "a", "read", 9)
o:prolong("new", "a", 5)
o:expire("new", "a", select(4, o:is_held("new", "a")))
o:release("busy", "k1")`, linear: "o:acquire('busy', 'last', 'read', 9)\no:status('busy')\no:release('busy', 'last')"},
	"semaphore": {limit: 1000, fill: `o:configure(k, 1) if i <= n / 10 then o:acquire("k1", k, 9) end`, constant: `o:configure("new", 2)
o:try_acquire("new", "a", 9)
o:prolong("new", "a", 5)
o:expire("new", "a", select(3, o:is_held("new", "a")))
o:release("k1", "k1")`, linear: "o:acquire('k1', 'last', 9)\no:status('k1')\no:release('k1', 'last')"},
	"election": {fill: `o:stand(k, "a", 9)`, constant: "o:stand('new', 'a', 9)\no:expire('new', select(3, o:leader('new')))\no:resign('k1', 'a')\nlocal t = o:elect('k1', 'a', 9) assert(o:prolong('k1', t, 9) and o:step_down('k1', t))"},
	"lease": {limit: 1000, fill: `o:grant(9) if i <= n / 10 then o:attach(next(o.leases), k, i) end`, constant: `o:attach(o:grant(9), "k1", 1)
o:prolong(next(o.leases)) o:expire(next(o.leases))
o:get("k2") o:left(next(o.leases))`, linear: "assert(o:revoke(next(o.leases)))"},
	"barrier": {fill: `o:arrive(k, "a", 1, 9) if i <= n / 20 then o:arrive("wide", k, 1000, 9) end`, constant: `o:arrive("wide", "a", 1000, 9)
o:arrive("new", "a", 1, 9)
o:leave("wide", "a") o:expire("wide", 1) o:status("wide") o:outcome(next(o.ended))
o:forget()`},
	"registry": {limit: 100_000, fill: `o:register("s", k, i, 9)`, constant: `o:register("s", "new", 1, 9)
o:renew("s", "k1", 5)
o:expire("s", "k1", select(2, o:get("s", "k1")))
o:remove("s", "k1")
local c = o:claim("s", "k2", 1, 9) assert(o:refresh("s", "k2", 9, c) and o:withdraw("s", "k2", c))
o:find("s", 10, "k5") o:names(10)`, linear: "o:pick('s')"},
	"scheduler": {fill: `o:set(k, 60)`, constant: `o:set("k1", 60)
o:set("k2", "0 0 * * *")
o:once("k3", 0)
o:fire("k3", o:get("k3").due)
assert(o:pending("k3") and o:claim("k3"))
o:remove("k4") o:names(10, "k5")`},
	"ratelimiter": {fill: `o:define("r", 0.001, 5) o:allow("r", k)`, constant: `o:allow("r", "new")
o:refill("r", "k1") o:left("r", "k1")
o:reset("r", "k2")
o:define("r", 0.002, 5)
o:sweep("r")
o:remove("r")`},
	"ledger": {fill: `o:open(k) o:deposit(k, 9, k)`, constant: `o:open("new") o:close("new")
o:deposit("k1", 1, "d")
o:withdraw("k1", 1, "w")
o:transfer("k1", "k2", 1, "t")
o:allow("k1", 5) o:available("k1") o:hold("k1", "k2", 2, "h", {timeout = 60}) o:capture("h", 1)
o:hold("k1", "k2", 2, "v") o:expire_hold("v") o:void("v") o:reuse("v")
o:correct({{key = "w", amount = 1, from = "k1", undoes = "w", at = now()}, {key = "w", amount = 2, from = "k1"}}, {})
o:configure({key_ttl = 60, statements = true}) o:expire()
o:refund("d", 1, "r")
o:reverse("t") o:payment("t") o:statement("k1")
o:balance("k1") o:sum() o:known("k1") o:list(10, "k5")`},
	"leaderboard": {limit: 1_000_000, fill: `o:set(k, i)`, constant: `o:set("k1", 1)
o:add("k2", 0.5)
o:best("k3", 3.5)
o:remove("k4")
o:score("k5") o:len() o:top(10, "k50")
o:rank("k1")`},
}

const (
	queueFill = `o:configure({capacity = 100000, tries = 1, dead = 100000}) o:add(i, {key = k, delay = 600})
o:put(i) o:put(i) if i % 2 == 0 then o:fail(o:reserve().receipt) else o:reserve() end`
	queueCalls = `o:configure({capacity = 100000})
o:put(1)
o:get()
o:ack(o:reserve().receipt)
o:extend((next(o.taken))) o:expire(next(o.taken))
o:fail((next(o.taken)))
o:reserve_once("k") assert(o:release(o:reserve_once("k").receipt))
o:reserve_or_wait("w") o:is_waiting("w") o:stop_waiting("w") o:dropped()
o:revive(next(o.dead))
o:forget(next(o.dead))
o:add(1, {key = "new", delay = 60})
o:add(2, {key = "k1", replace = true})
o:find("k2") o:cancel("k2")
o:promote() o:expire_due()
o:pause() o:is_paused() o:resume()
o:explain(next(o.taken), "why") o:give_up((next(o.taken)))
o:snooze(next(o.taken), 60)
local job = o:details("delayed", 1)[1] assert(o:remove(job.state, job.place, job.id))
o:purge("ready", 10) o:revive_all(10) o:retry_now(10)
o:list("ready", 10) o:list("reserved", 10) o:list("delayed", 10) o:delayed()
o:dead_letters(10) o:peek() o:qsize() o:empty() o:full()`
)

// measureCharges deploys the built-in script s, and adds n entries to its object by running the Lua
// code in the parameter "fill" once per entry. It then makes the given calls, and returns the
// number of steps that each call was charged.
func measureCharges(t *testing.T, s command.Script, fill string, calls []string, n int) (steps []int) {
	const batch = 100
	source := fmt.Sprintf(`local P, n = object "probe", %d
function P.replicated:fill(from) local o = OBJECT for i = from, from + %d do local k = "k" .. i %s end end`, n, batch-1, fill)
	for i, call := range calls {
		source += fmt.Sprintf("\nfunction P.replicated:call%d() local o = OBJECT %s end", i, call)
	}
	r := newRig(t)
	// The method registry:pick chooses a random entry, which would make its cost vary. Patch the
	// source so that the method always chooses the last entry, which is the most expensive case.
	r.mustDeploy(s.Name, strings.ReplaceAll(s.Source, "random(table.size(", "(table.size("))
	r.mustDeploy("probe.lua", strings.ReplaceAll(source, "OBJECT", strings.TrimSuffix(s.Name, ".lua")))
	r.callMany(n/batch, "probe", "fill", func(i int) []any { return []any{1 + i*batch} })
	for i := range calls {
		steps = append(steps, r.steps("probe", fmt.Sprint("call", i)))
	}
	return steps
}

// Every method of the built-in objects must have its documented complexity. The test checks that by
// comparing the steps that a call is charged on a small object and on a large one.
func TestLibraryCosts(t *testing.T) {
	effort.Long(t)
	// These are the two object sizes to compare, in entries. Some methods do housekeeping, such as
	// expiring old entries, on a limited number of entries per call. Both sizes exceed those
	// limits, so that the housekeeping costs the same at either size.
	const small, large = 1200, 4800
	for _, s := range effort.Sample(scripts.All(), 6, 1) {
		name := strings.TrimSuffix(s.Name, ".lua")
		t.Run(name, func(t *testing.T) {
			c := libraryCosts[name]
			calls := strings.Split(strings.TrimSpace(c.constant+"\n"+c.linear), "\n")
			smallSteps, largeSteps := measureCharges(t, s, c.fill, calls, small), measureCharges(t, s, c.fill, calls, large)
			sizeScale := 1.0
			// Some collections, such as the waiters for a lock, are limited to 1000 entries. To
			// stay below that limit, the fill code adds only one in ten entries to such a
			// collection. Scale the sizes accordingly.
			if c.limit == 1000 {
				sizeScale = 0.1
			}
			for i, call := range calls {
				slope := float64(largeSteps[i]-smallSteps[i]) / ((large - small) * sizeScale)
				atLimit := largeSteps[i] + int(slope*(float64(c.limit)-large*sizeScale))
				t.Logf("%s: %d and %d steps", call, smallSteps[i], largeSteps[i])
				switch constant := i <= strings.Count(c.constant, "\n"); {
				case constant && largeSteps[i] > smallSteps[i]+smallSteps[i]/10+50:
					t.Errorf("%s: %d steps with %d entries, %d with %d", call, smallSteps[i], small, largeSteps[i], large)
				case !constant && atLimit > defaultLimits().instructions:
					t.Errorf("%s: about %d steps with %d entries", call, atLimit, c.limit)
				}
			}
			r := newRig(t)
			r.mustDeploy(s.Name, s.Source)
			for _, m := range r.m.prog.defs[name].order {
				if m.kind != kindLocal && !strings.Contains(c.constant+c.linear, "o:"+m.name+"(") {
					t.Errorf("%s is not measured", m.name)
				}
			}
		})
	}
}
