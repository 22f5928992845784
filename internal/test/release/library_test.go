package release

import (
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// A resumedMachine is a state machine of the current code that has loaded the data stored by a past
// release. The tests apply further commands to it.
type resumedMachine struct {
	t     *testing.T
	m     *luafsm.Machine
	clock int64
}

// resumeFrom restores a release's last snapshot and applies the log after it.
func resumeFrom(t *testing.T, fixturesDir string) *resumedMachine {
	log := must(persist.OpenPast(unpack(t, fixturesDir), nil))
	snapshot := must(log.OpenSnapshot(log.Snapshots[len(log.Snapshots)-1]))
	defer snapshot.Close()
	m := must(luafsm.Restore(snapshot, luafsm.Options{}))
	replay(t, log, m)
	return &resumedMachine{t: t, m: m, clock: m.Clock()}
}

func (c *resumedMachine) apply(cmd []byte) {
	c.t.Helper()
	data := codec.AppendBytes(command.AppendBatchHead(nil, command.BatchHead{Clock: c.clock, Count: 1}), cmd)
	var results luafsm.Results
	c.m.Apply(raft.Entry{Index: c.m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: data}, &results)
	d := codec.NewDecoder(results.At(0))
	if r := must(command.DecodeResult(&d)); r.Code != command.CodeOK {
		c.t.Fatalf("%v: %s", r.Code, r.Message)
	}
}

// runLua deploys a replicated method whose body is the given Lua code, and calls that method the
// given number of times. The Lua code can read the number of the call, starting from 0, from the
// variable n.
func (c *resumedMachine) runLua(calls int, body string) {
	c.t.Helper()
	c.apply(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "run.lua", Source: `local R = object "run" function R.replicated:run(n) ` + body + "\nend"}}))
	for n := range calls {
		c.apply(command.AppendCall(nil, 0, 0, "run", "run", codec.AppendInt(codec.AppendArrayLen(nil, 1), int64(n))))
	}
}

func (c *resumedMachine) advanceClock(seconds int64) {
	c.clock += 1000 * seconds
	c.apply(command.AppendTick(nil))
	for due, ok := c.m.NextTimer(); ok && due <= c.clock; due, ok = c.m.NextTimer() {
		c.apply(command.AppendTick(nil))
	}
}

// This test loads the state that a past release stored (see the fixture script before.lua), and
// adds thousands of entries to it. It then replaces the release's built-in objects with their
// current versions. That deploy must be cheap despite the large state, and the new code must work
// with the old data.
func TestLibraryOverReleasedState(t *testing.T) {
	effort.Integration(t)
	// Compiling the scripts is charged whatever the state. Migrations may add the allowance.
	const allowance = 50_000
	empty := &resumedMachine{t: t, m: luafsm.NewCurrent(luafsm.Options{})}
	empty.apply(command.AppendDeploy(nil, 0, 0, scripts.All()))
	most := empty.m.Charged().Steps + allowance
	eachRelease(t, func(t *testing.T, fixtures string) {
		effort.Rotate(t, 3)
		c := resumeFrom(t, fixtures)
		released := c.m.Version()
		c.apply(command.AppendSetting(nil, 0, 0, "instructions", 1e6))
		c.runLua(25, `for i = 200 * n + 1, 200 * n + 200 do
  ledger:deposit("12345", 1, "old" .. i) list:append({id = i}) registry:register("many", "i" .. i, i, 60)
end
barrier:arrive("done", "anna", 1, 9) ratelimiter:allow("login", "u" .. n)`)
		if released < luafsm.MachineVersion {
			c.apply(command.AppendUpgrade(nil, luafsm.MachineVersion))
		}
		trial := c.m.Try(command.AppendDeploy(nil, 0, 0, scripts.All()), c.clock, false)
		if omitted := lint.Unexcused(trial.Omissions, trial.After.Scripts()); len(omitted) > 0 {
			t.Errorf("the deploy would stop: %+v", omitted)
		}
		before := c.m.Charged().Steps
		c.apply(command.AppendDeploy(nil, 0, 0, scripts.All()))
		if steps := c.m.Charged().Steps - before; steps > most {
			t.Errorf("the deploy took %d steps, want at most %d", steps, most)
		}
		c.runLua(1, `
assert(counter:inc() > 42 and kv:swap("record", {cap = 1}, {cap = 2}) and value:swap({limit = 3}, 1))
assert(kv:put_if("record", {cap = 2}, 3, 60) and registry:renew("many", "i1", 60))
assert(kv:range("record")[1][2] == 3)
assert(dict:get("b")[2] == 3 and set:contains(3) and leaderboard:rank("anna") == 2)
assert(list:pop(1).id == 1 and list:get(2) == "three" and list:index({id = 5000}) == 5002)
for _, q in ipairs({queue, pqueue}) do
  local receipt = next(q.taken)
  assert(q:reserve().receipt > receipt and q:ack(receipt) and q:put("new") > 6)
  assert(table.equal(q.options, {capacity = 1e9, tries = 20, dead = 1e9}) and q:dropped() == 0)
  assert(q:qsize() == 4 and q:reserve_or_wait("worker").tries == 1)
end
local token = select(3, lock:is_acquired("door"))
assert(lock:release("door", "anna", token) and lock:try_acquire("door", "ben", 9) > token)
assert(rwlock:release("doc", "anna") and not rwlock:try_acquire("doc", "anna", "write", 9))
assert(semaphore:try_acquire("pool", "ben", 9) and not semaphore:try_acquire("pool", "cy", 9))
assert(election:resign("boss", "anna") and election:stand("boss", "ben", 9) and lease:get("where") == "here")
assert(select(2, barrier:arrive("start", "ben", 2, 9)) == "open" and barrier.ended_count == 26)
assert(registry:pick("web") == "w1" and registry:pick("many"))
assert(scheduler:get("report").due == scheduler:set("report", 86400))
assert(ratelimiter:left("login", "anna") < 3) ratelimiter:define("login", 1000, 3)
assert(ledger:deposit("anna", 500, "pay-1") == 500 and ledger:deposit("anna", 1, "new") == 481)
assert(ledger.options.key_ttl == 0) ledger:configure({key_ttl = 86400})`)
		c.advanceClock(85_900) // to the registry, this is an outage
		c.advanceClock(1)
		c.advanceClock(99)
		c.runLua(1, `assert(ledger:known("pay-1") and ledger:known("old5000"))
assert(ratelimiter.count == 0 and barrier.ended_count == 0 and not registry:pick("many") and not kv.data.record)`)
		c.advanceClock(401)
		c.runLua(1, `assert(ledger.kept == 0 and not next(ledger.payments) and not next(semaphore.rooms))`)
		if released == 1 {
			c.runLua(1, `assert(rwlock.rooms.stock, "faults1.lua leaves a holder without a timer")
assert(rwlock:try_acquire("stock", "ben", "write", 9))`)
		}
	})
}
