package luafsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/command"
	lua "github.com/yuin/gopher-lua"
)

// holdID returns the id under which an object's hold is listed, or 0.
func (r *rig) holdID(object string) uint64 {
	id, _ := r.m.deadlines().holdOf(object)
	return uint64(id)
}

func (r *rig) endHold(object string) string {
	r.t.Helper()
	return r.mustApply(command.AppendTimers(nil, command.RetryTimers, r.holdID(object)))
}

// expectLog fires what is due within some milliseconds, and checks all that the shop's tenants have logged.
func (r *rig) expectLog(ms int64, want string) {
	r.t.Helper()
	r.runFor(ms)
	r.expect("the logs", r.mustExec(`return acme.log .. "/" .. other.log`), want)
}

// newHeldTenant returns a rig in which acme is held because of the overdue timer "a". The tenant other is not held.
func newHeldTenant(t *testing.T) *rig {
	r := tenantRig(t, "acme", "other")
	r.mustExec(`acme:arm("a", 1) acme:arm("later", 20) other:arm("x", 20)`)
	r.expect("what is held", fmt.Sprint(r.m.HoldOverdue(r.clock+5000)), "{1 0}")
	return r
}

// Nothing but a retry of the hold releases an object's timers: no new timer, restart, deploy, migration or discard.
func TestHoldOutlastsEverythingButItsRetry(t *testing.T) {
	r := newHeldTenant(t)
	r.mustExec(`acme:arm("new", 10)`)
	r.m = restored(t, r.m)
	r.expectLog(30_000, "/x")
	r.mustDeploy("shop.lua", tenantScript("version = 2, stepwise = true", "return not cursor"))
	r.finishMigrations()
	r.expect("discard all", r.resolveAll(command.DiscardTimers), "[0]")
	r.mustApply(command.AppendTimers(nil, command.DiscardTimers, 0))
	r.mustRefuse(command.AppendTimers(nil, command.DiscardTimers, r.holdID("acme")), command.OnlyRetryEndsHold)
	advice := fmt.Sprintf("until 'syncsh timers retry %d'", r.holdID("acme"))
	r.mustRefuse(command.AppendTimers(nil, command.RetryTimers, 1), advice)
	r.m.UnparkTimers()
	r.expectLog(1000, "/x")

	list := r.timerList().Timers
	r.expect("the list", fmt.Sprint(len(list), list[0].Missing, list[0].IsHold(), list[3].IsHold()), "4 false false true")
	r.expectPart("a held timer", list[0].Error, advice)
	r.expect("what needs an operator", fmt.Sprint(r.m.StuckTimers(), r.m.StuckDeadlines()), "0 1")
	r.expect("is_held", r.mustExec("return table.is_held(acme), table.is_held(other)"), "true false")
	r.expectPart("is_held of a row", r.exec("return table.is_held(acme.rows)"), "an object expected")

	r.expect("the hold and its timers", r.endHold("acme"), "4")
	r.expectLog(0, "anewlater/x")
	r.expect("at the end", r.timerCounts()+" "+r.mustExec("return table.is_held(acme)"), "0 pending, 0 failed, 0 evicted false")
}

func TestHeldTimerCanBeRemoved(t *testing.T) {
	for name, remove := range map[string][]byte{
		"discard": command.AppendTimers(nil, command.DiscardTimers, 1),
		"cancel":  command.AppendCall(nil, 0, 0, "acme", "disarm", args("a")),
	} {
		r := newHeldTenant(t)
		r.mustApply(remove)
		r.expectLog(30_000, "/x")
		r.expect("retry all after a "+name, r.resolveAll(command.RetryTimers), "[2]")
		r.expectLog(0, "later/x")
	}
}

// More timers are held than a page has, at a full quota.
func TestRetryAllReleasesManyTimers(t *testing.T) {
	r := tenantRig(t, "acme", "other")
	r.mustExec(`for i = 1, 2500 do acme:arm("a", 1) end`)
	r.fillQuota()
	r.m.HoldOverdue(r.clock + 1000)
	r.runFor(2000)
	r.expect("discard all", r.resolveAll(command.DiscardTimers), "[0 0 0]")
	r.expect("retry all", r.resolveAll(command.RetryTimers), "[2501 0]")
	r.expect("the calls", r.mustExec("return #acme.log"), "2500")
}

func TestHoldEndsWithItsObject(t *testing.T) {
	r := newHeldTenant(t)
	r.mustApply(command.AppendDrop(nil, 0, 0, "acme"))
	r.mustApply(command.AppendCreate(nil, 0, 0, "acme", "shop"))
	r.mustExec(`acme:arm("b", 1)`)
	r.expectLog(30_000, "b/x")
	r.expect("the timers", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
}

func TestLoadHoldsOnlyObjectsWithOverdueWork(t *testing.T) {
	r := tenantRig(t, "acme", "other")
	r.mustExec(`acme:arm("a", 1) other:arm("x", 20)`)
	early := r.extract("acme", "other")
	r.expectLog(2000, "a/")
	late := r.extract("acme")
	r.expectPart("the report", r.loadAll(early), command.HoldsObjects+"1 (overdue timers: 1, rows: 0)")
	r.expect("the objects that a further backup holds", fmt.Sprint(r.extract("acme", "other").plan.Held), "[acme]")
	r.expectLog(30_000, "/x")

	r.expect("the report of a load without overdue work", r.loadAll(late), "")
	r.mustExec(`acme:arm("b", 1)`)
	r.expectLog(1000, "ab/x")
}

// A load of an earlier version is held during its stepwise migration, and afterwards only if that leaves overdue rows.
func TestProvisionalHold(t *testing.T) {
	for due, want := range map[int]string{5: "", 1030: "a"} {
		r := newRig(t)
		r.mustApply(deployOfBell(""))
		r.mustExec(`bell.rows.a = {}`)
		backup := r.extract("bell")
		next := bell("version = 2, stepwise = true, " + firesRing)
		next.Source = strings.Replace(next.Source, "function Bell:migrate(from, cursor)",
			fmt.Sprintf("function Bell:migrate(from, cursor) if cursor == 3 and self.rows.a then self.rows.a.due = %d end", due), 1)
		r.mustExec(`bell.rows.a = nil`)
		r.deployScripts(next)
		r.finishMigrations()
		if report := r.loadAll(backup); strings.Contains(report, command.HoldsObjects) {
			t.Errorf("the load warns before the migration has ended: %s", report)
		}
		r.expect("during the migration", fmt.Sprint(r.holdID("bell") != 0, r.m.StuckDeadlines()), "true 0")
		r.finishMigrations()
		r.expectRung(60_000, want)
		if want == "" {
			r.expect("what needs an operator", fmt.Sprint(r.m.StuckDeadlines()), "1")
			r.endHold("bell")
			r.expectRung(0, "a")
		}
		r.expect("at the end", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
	}
}

// Ordinary calls don't do the work that is held, and what clients were lent still expires.
func TestHeldBuiltInObjects(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"queue.lua", "kv.lua", "scheduler.lua", "lock.lua"} {
		r.mustDeploy(name, script(t, name))
	}
	r.mustDeploy("doors.lua", `object("doors", "lock")`)
	r.mustExec(`queue:add("harm", {delay = 1}) kv:put("old", 1, 1) scheduler:set("purge", 2)
for i = 1, 3 do queue:put(i) queue:reserve(1) doors:try_acquire("d" .. i, "a", 1) end`)
	r.clock += 20_000
	r.expect("what is held", fmt.Sprint(r.m.HoldOverdue(r.clock)), "{3 0}")
	r.mustExec(`queue:add("tomorrow", {delay = 86400}) kv:put("new", 1, 3600) scheduler:set("purge", 2)`)
	const status = `return queue:qsize(), kv.data.old, scheduler:get("purge").runs, table.size(doors.held)`
	r.runFor(1000)
	r.expect("while held", r.mustExec(status), "3 1 0 0")
	r.resolveAll(command.RetryTimers)
	r.expect("after the retry", r.mustExec(status), "4 nil 1 0")
}

// The hold of a state with an earlier machine version works before the upgrade, but no earlier release may open that state.
func TestHoldRequiresANewRelease(t *testing.T) {
	r := rigAt(t, 14)
	r.mustDeploy("shop.lua", tenantScript("", ""))
	required := func() string {
		r.m = restored(t, r.m)
		var dump bytes.Buffer
		v := r.m.Publish()
		defer v.Release()
		must(v.Dump(&dump))
		measured, _, err := Measure(bytes.NewReader(dump.Bytes()), 0)
		r.expect("the measured size", fmt.Sprint(measured, err), fmt.Sprint(r.m.Usage().Bytes, nil))
		return fmt.Sprint(numberOf(r.m.store.Section(sectionMachine), nil, "version"), r.m.Version(), VersionOfDump(&dump))
	}
	r.mustExec(`shop:arm("a", 10)`)
	r.m.HoldOverdue(r.clock)
	r.expect("the versions without a hold", required(), "14 14 14")
	r.m.HoldOverdue(r.clock + 10_000)
	r.expect("with a hold", required(), "18 14 14")
	r.mustApply(command.AppendUpgrade(nil, 17))
	r.expect("after an upgrade to an earlier version", required(), "18 17 17")
	r.mustExec(`shop:arm("b", 20)`)
	r.runFor(30_000)
	r.resolveAll(command.DiscardTimers)
	r.mustApply(command.AppendUpgrade(nil, MachineVersion))
	r.expect("after the last upgrade", required(), fmt.Sprint(MachineVersion, MachineVersion, MachineVersion))
	r.runFor(1000)
	r.expect("before the retry", r.field("shop", "log"), "")
	r.resolveAll(command.RetryTimers)
	r.expect("after the retry", r.field("shop", "log"), "ab")
}

// holdRowsAsRelease19 stores what a restore by that release did for the rows of bell.
func (r *rig) holdRowsAsRelease19(untilMs int64) {
	m, o := r.m, r.m.roots.named("bell")
	key, s := m.prog.indexes(o)[0].key(o), m.deadlines()
	m.begin()
	id, hold := s.newObstacle()
	must(hold.SetString("index", lua.LString(key)), hold.SetString("until", lua.LNumber(untilMs)),
		s.recordOf(s.open(key)).SetString(fieldHold, lua.LNumber(id)))
	m.armIndex(key)
	m.commit()
}

// The holds of release 0.19 keep their meaning: they cover only the timers and rows that were overdue.
func TestHoldsOfRelease19(t *testing.T) {
	r := rigAt(t, 17)
	r.mustApply(deployOfBell(firesRing))
	r.mustDeploy("shop.lua", tenantScript("", ""))
	r.mustExec(`shop:arm("a", 1) shop:arm("later", 6)
bell.rows = {a = {due = 1001}, b = {due = 1005}, later = {due = 1005.001}, bad = {due = 1006, broken = true}}`)
	r.holdRowsAsRelease19(1_005_000)
	r.m.begin()
	timer := r.m.timers.take(1)
	r.m.commit()
	r.m.timers.keepFailed(timer.id, timer.due, timer.record, "held by a restore, because it was overdue; 'syncsh timers retry' runs it", "", false)

	r.m = restored(t, r.m)
	r.mustApply(command.AppendUpgrade(nil, MachineVersion))
	r.expectRung(10_000, "later")
	r.mustApply(deployOfBell("version = 2, stepwise = true, " + firesRing))
	r.applyTicks(5)
	r.expect("discard all", r.resolveAll(command.DiscardTimers), "[0]")
	r.expectRung(100_000, "")
	r.expect("the timers that have fired", r.field("shop", "log"), "later")
	r.expect("the objects that a backup holds", fmt.Sprint(r.extract("bell").plan.Held), "[bell]")
	list := r.timerList().Timers
	r.expect("the list", fmt.Sprintln(len(list), list[1].Missing, list[1].Error), "3 false overdue rows that a restore has held: 2; 'syncsh timers retry' fires them\n")
	r.mustApply(command.AppendTimers(nil, command.RetryTimers, list[2].ID))
	r.expectRung(0, "")
	r.mustApply(command.AppendTimers(nil, command.RetryTimers, list[1].ID))
	r.mustApply(command.AppendTimers(nil, command.RetryTimers, list[0].ID))
	r.expectRung(0, "a b")
	r.expect("the timers that have fired", r.field("shop", "log"), "latera")

	r.mustExec(`bell.rows = {c = {due = 1}}`)
	r.holdRowsAsRelease19(r.clock)
	r.mustExec(`bell.rows.c.due = now() + 1`)
	r.expect("once no row is held", r.timerCounts(), "1 pending, 0 failed, 0 evicted")
	r.expectRung(1000, "c")
}

func TestRehearsalLeavesHeldTimersAlone(t *testing.T) {
	r := newHeldTenant(t)
	var fired []string
	err := r.m.Advance(r.clock+30_000, r.clock+30_000, func(set command.TimerSet, _ []byte) error {
		fired = append(fired, set.Object)
		return nil
	})
	r.expect("the calls", fmt.Sprint(fired, err), "[other] <nil>")
}

func TestTracerMatchesHolds(t *testing.T) {
	actual, repaired := newHeldTenant(t), newHeldTenant(t)
	for _, want := range []string{"true", "false"} {
		NewTracer(repaired.m).MatchHolds(NewTracer(actual.m))
		repaired.expect("is_held", repaired.mustExec("return table.is_held(acme)"), want)
		actual.resolveAll(command.RetryTimers)
	}
}

// failScheduler lets the timer of a schedule fail, and returns the timer's id.
func (r *rig) failScheduler() uint64 {
	r.mustDeploy("scheduler.lua", script(r.t, "scheduler.lua"))
	r.mustExec(`scheduler:set("report", 10) scheduler.jobs.report.runs = "many"`)
	r.runFor(10_000)
	return r.timerList().Timers[0].ID
}

func TestDiscardSparesBuiltInObjects(t *testing.T) {
	r := newRig(t)
	id := r.failScheduler()
	r.mustRefuse(command.AppendTimers(nil, command.DiscardTimers, id), command.BuiltInsNeedTimers)
	r.expect("discard all", r.resolveAll(command.DiscardTimers)+r.mustApply(command.AppendTimers(nil, command.DiscardTimers, 0)), "[0]0")
	r.mustExec(`scheduler:remove("report")`)
	r.expect("once the job is removed", r.timerCounts(), "0 pending, 0 failed, 0 evicted")

	// No retry could resolve a timer whose method has been removed from an edited copy.
	r.mustDeploy("scheduler.lua", script(t, "scheduler.lua")+"\nfunction Scheduler.replicated:extra() after(1, 'extra') end")
	r.call("scheduler", "extra")
	r.mustDeploy("scheduler.lua", script(t, "scheduler.lua"))
	r.runFor(1000)
	r.expect("without its method", r.resolveAll(command.DiscardTimers), "[1]")
}

// roundsUntil keeps five timers due at all times, from the moment at which some things expire. It returns how often
// each has fired before a condition holds.
func (r *rig) roundsUntil(condition string) string {
	r.mustDeploy("spin.lua", `local S = object "spin"
function S:init() self.calls = 0 end
function S.replicated:step()
  if not (`+condition+`) then
    self.calls = self.calls + 1
    after(0, "step")
  end
end
function S.replicated:start() for _ = 1, 5 do after(2.5, "step") end end`)
	r.call("spin", "start")
	r.clock += 3000
	r.tick()
	return r.mustExec("return math.ceil(spin.calls / 5)")
}

func (r *rig) roundsOfReservations() string {
	r.mustDeploy("queue.lua", script(r.t, "queue.lua"))
	r.mustExec(`for i = 1, 30 do queue:put(i) queue:reserve(2) end`)
	return r.roundsUntil("next(queue.taken) == nil")
}

func TestReleasesKeepTheirPlace(t *testing.T) {
	r := newRig(t)
	r.expect("the rounds for reservations", r.roundsOfReservations(), "0")

	r = newRig(t)
	r.mustDeploy("lock.lua", script(t, "lock.lua"))
	r.mustExec(`for i = 1, 30 do lock:try_acquire("l" .. i, "a", 2) end`)
	r.expect("the rounds for locks", r.roundsUntil("next(lock.held) == nil"), "0")

	r = newRig(t)
	r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
	r.mustExec(`ledger:open("a") ledger:open("b") ledger:deposit("a", 30, "in")
for i = 1, 30 do ledger:hold("a", "b", 1, "h" .. i, {timeout = 2}) end`)
	r.expect("the rounds for a ledger's holds", r.roundsUntil("next(ledger.holds) == nil"), "0")
}

// A job that catches up takes turns with the other timers, even if its method has the name of a release.
func TestLateTimersStarveNoOther(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("job.lua", `local J = object "job"
function J:init() self.left = 30 end
function J.replicated:expire()
  self.left = self.left - 1
  if self.left > 0 then after(-100, "expire") end
end
function J.replicated:start() after(2, "expire") end`)
	r.call("job", "start")
	r.expect("the rounds", r.roundsUntil("job.left == 0"), "29")
}

// Logs replay with these lists, so a change needs a new machine version.
func TestReleasesAreFrozen(t *testing.T) {
	var got []string
	for _, name := range strings.Fields("barrier counter dict election kv leaderboard lease ledger list lock pqueue queue ratelimiter registry rwlock scheduler semaphore set value") {
		if releases := builtin.Named(name).Releases; len(releases) > 0 {
			got = append(got, fmt.Sprint(name, releases))
		}
	}
	want := []string{
		"barrier[expire forget]", "election[expire]", "lease[expire]", "ledger[expire_hold]", "lock[expire expire_due]", "pqueue[expire expire_due]",
		"queue[expire expire_due]", "ratelimiter[refill sweep]", "registry[expire]", "rwlock[expire]", "semaphore[expire]",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the releases %q, want %q", got, want)
	}
}
