package luafsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// encodeIntRange encodes the integers in the closed range [from, to] as a MessagePack array.
func encodeIntRange(from, to int) []byte {
	b := codec.AppendArrayLen(nil, to-from+1)
	for i := from; i <= to; i++ {
		b = codec.AppendInt(b, int64(i))
	}
	return b
}

// callMany calls a method n times, with 1000 calls per log entry. argsFor(i) returns the arguments
// of call number i. All calls must succeed.
func (r *rig) callMany(n int, object, method string, argsFor func(i int) []any) {
	r.t.Helper()
	for start := 0; start < n; start += 1000 {
		var cmds [][]byte
		for i := start; i < min(n, start+1000); i++ {
			cmds = append(cmds, command.AppendCall(nil, 0, 0, object, method, args(argsFor(i)...)))
		}
		for _, res := range r.apply(cmds...) {
			if res.Code != command.CodeOK {
				r.t.Fatalf("%s:%s: %s", object, method, show(res))
			}
		}
	}
}

// steps makes a call, which must succeed, and returns the number of steps charged for it. A step is
// the unit of a call's CPU budget, and corresponds to one Lua instruction.
func (r *rig) steps(object, method string, values ...any) int {
	r.t.Helper()
	before := r.m.Charged().Steps
	if res := r.call(object, method, values...); res.Code != command.CodeOK {
		r.t.Fatalf("%s:%s: %s", object, method, show(res))
	}
	return int(r.m.Charged().Steps - before)
}

// At its size limit, each built-in object still works within a call's budget and rejects one more
// entry.
func TestLibraryAtItsLimits(t *testing.T) {
	effort.Integration(t) // seconds of work on one goroutine
	const most = 100_000
	r := newRig(t)
	for _, name := range []string{"list", "dict", "set", "queue", "ledger"} {
		r.mustDeploy(name+".lua", script(t, name+".lua"))
	}
	refuses := func(object, method string, values ...any) {
		t.Helper()
		if got := show(r.call(object, method, values...)); !strings.Contains(got, "100000") {
			t.Errorf("%s:%s: %s", object, method, got)
		}
	}
	cheaper := func(most int, object, method string, values ...any) {
		t.Helper()
		n := r.steps(object, method, values...)
		t.Logf("%s:%s: %d steps", object, method, n)
		if n > most {
			t.Errorf("%s:%s: %d steps, more than %d", object, method, n, most)
		}
	}
	for i := range 10 {
		r.call("list", "extend", encodeIntRange(1+i*most/10, (i+1)*most/10))
		r.call("set", "update", encodeIntRange(1+i*most/10, (i+1)*most/10))
	}
	refuses("list", "append", 1)
	refuses("list", "insert", 1, 1)
	refuses("set", "add", most+1)
	cheaper(1000, "list", "pop", 1)
	cheaper(1000, "list", "insert", 1, 1)
	cheaper(1000, "list", "set", 50_000, 1)
	cheaper(950_000, "list", "remove", "nowhere")
	cheaper(1000, "set", "discard", 1)
	cheaper(1000, "set", "add", 1)
	cheaper(1000, "set", "pop")
	cheaper(1_000_000, "set", "reset", encodeIntRange(1, most))
	cheaper(1_000_000, "list", "reset", encodeIntRange(1, most))
	cheaper(1_000_000, "dict", "reset", encodeIntRange(1, most))
	cheaper(1000, "dict", "clear")
	cheaper(1000, "set", "clear")
	cheaper(1000, "list", "reset")
	r.callMany(most, "dict", "set", func(i int) []any { return []any{fmt.Sprint("k", i), i} })
	refuses("dict", "set", "more", 1)
	cheaper(1000, "dict", "set", "k5", 1)
	cheaper(1000, "dict", "clear")
	r.call("list", "reset", encodeIntRange(1, 20_000))
	cheaper(950_000, "list", "sort", true)
}

// The built-in ledger object uses a key to recognize a repeated payment. It must remember each key
// for key_ttl, however many other keys are used in that time.
func TestLedgerKeepsKeysByAge(t *testing.T) {
	effort.Integration(t) // 100,000 calls
	const most = 100_000
	r := newRig(t)
	r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
	r.mustExec(`ledger:configure({key_ttl = 86400}) ledger:open("a")`)
	known := func(key string) string {
		return show(r.query(command.AppendQuery(nil, "ledger", "known", args(key))))
	}
	r.callMany(most, "ledger", "deposit", func(i int) []any { return []any{"a", 1, fmt.Sprint("k", i)} })
	r.call("ledger", "deposit", "a", 1, "one more")
	r.clock += 86_399_000
	r.tick()
	r.expect("the first payment again", show(r.call("ledger", "deposit", "a", 1, "k0")), "1")
	r.clock += 1000
	r.tick()
	r.expect("after a day", known("k0")+known("one more")+show(r.query(command.AppendGet(nil, "ledger", args("kept")))), "falsefalse0")
}

// A leaderboard with 50,000 players must still be cheap to use. Updating a score must stay under a
// fixed number of steps, and cost at most half as much again as with 1,000 players. Looking up the
// last player's rank must not visit the others.
func TestLeaderboardCosts(t *testing.T) {
	effort.Integration(t) // seconds of work on one goroutine
	r := newRig(t)
	r.mustDeploy("leaderboard.lua", script(t, "leaderboard.lua"))
	// Only commands in the log add to the state machine's step count, and queries don't. To measure
	// the rank query, call it from a replicated method.
	r.mustDeploy("asks.lua", `local A = object "asks" function A.replicated:rank(p) return leaderboard:rank(p) end`)
	const few, players = 1000, 50_000
	// The function medianUpdate fills the leaderboard, updates 100 scores, and returns the median
	// cost in steps.
	medianUpdate := func(size int) int {
		r.callMany(size, "leaderboard", "set", func(i int) []any { return []any{fmt.Sprint("p", i), i * 7919 % players} })
		var costs []int
		for i := range 100 {
			costs = append(costs, r.steps("leaderboard", "add", fmt.Sprint("p", i*size/100), 1000))
		}
		slices.Sort(costs)
		if slices.Max(costs) > 5000 {
			t.Errorf("add with %d players: %d steps", size, slices.Max(costs))
		}
		return costs[len(costs)/2]
	}
	if withFew, withMany := medianUpdate(few), medianUpdate(players); withMany > withFew*3/2 {
		t.Errorf("add: %d steps with %d players, but %d with %d", withMany, players, withFew, few)
	}
	n := r.steps("asks", "rank", "p0")
	t.Logf("rank: %d steps", n)
	if n > 1500 {
		t.Errorf("rank: %d steps", n)
	}
}

// When one rule of the rate limiter reaches its limit on buckets, the other rules keep working.
// Likewise, when one service in the registry is full, the other services are unaffected.
func TestLibraryLimitsAreSeparate(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("ratelimiter.lua", strings.Replace(script(t, "ratelimiter.lua"), "1000, 100000, 500000", "1000, 3, 15", 1))
	r.mustDeploy("registry.lua", strings.Replace(script(t, "registry.lua"), "100000, 500000", "3, 15", 1))
	r.call("ratelimiter", "define", "gift", 0.0001, 5)
	r.call("ratelimiter", "define", "login", 10)
	r.callMany(3, "ratelimiter", "allow", func(i int) []any { return []any{"gift", fmt.Sprint(i)} })
	r.callMany(3, "registry", "register", func(i int) []any { return []any{"web", fmt.Sprint(i), 1, 9} })
	r.expect("a full rule", show(r.call("ratelimiter", "allow", "gift", "x")), "script: ratelimiter:allow(name, key, n): rule gift has 3 buckets already")
	r.expect("another rule", show(r.call("ratelimiter", "allow", "login", "x")), "true 9")
	r.expect("a full service", show(r.call("registry", "register", "web", "x", 1, 9)), "script: registry:register(service, id, data, ttl): web has 3 instances already")
	r.steps("registry", "register", "db", "x", 1, 9)
}
