package luafsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm/state"
)

const firesRing = `indexes = {rows = {by_due = {"due", fire = "ring"}}}`

// bell returns a script whose rows are deleted when they ring, unless they are broken or have a period.
func bell(options string) command.Script {
	return command.Script{Name: "bell.lua", Source: `local Bell = object("bell", {` + options + `})
function Bell:init() self.rows, self.rung = {}, {} end
function Bell:migrate(from, cursor) return (cursor or 0) < 3 and (cursor or 0) + 1 or nil end
---@private
function Bell.replicated:ring(key)
  local row = self.rows[key]
  assert(now() >= row.due, "early")
  table.insert(self.rung, key)
  assert(not row.broken, "cracked")
  if row.uses then slow:touch() end
  if row.period then row.due = row.due + row.period else self.rows[key] = nil end
end`}
}

// newBell returns a rig whose clock is at 1,000 seconds.
func newBell(t testing.TB) *rig {
	r := newRig(t)
	r.mustApply(deployOfBell(firesRing))
	return r
}

func deployOfBell(options string) []byte {
	return command.AppendDeploy(nil, 0, 0, []command.Script{bell(options)})
}

// expectRung fires what is due within some milliseconds, and checks the keys that have rung since the last check.
func (r *rig) expectRung(ms int64, want string) {
	r.t.Helper()
	r.runFor(ms)
	r.expect("the keys that have rung", r.mustExec(`local rung = table.concat(bell.rung, " ") bell.rung = {} return rung`), want)
	r.checkDeadlines()
}

// checkDeadlines checks the invariants of deadline_store.go, for objects that are not migrating.
func (r *rig) checkDeadlines() {
	r.t.Helper()
	m := r.m
	wakes, records, obstacles := 0, 0, m.store.Section(sectionHolds).Count(nil)
	m.roots.each(func(o *object) {
		m.prog.eachFiringIndex(o, func(ix *index) {
			d := m.deadlines().open(ix.key(o))
			_, due, needed := d.next()
			needed = needed && !d.isHeld(m.prog, o, ix.fire)
			woken, armed := wakeTime(d.text("wake"))
			if !o.migrating && (needed != armed || (armed && max(due, m.clock) != max(woken, m.clock))) {
				r.t.Errorf("%s is due at %d (%v), and wakes at %d (%v)", d.key, due, needed, woken, armed)
			}
			for _, count := range []struct {
				n      *int
				exists bool
			}{{&wakes, armed}, {&records, d.record != nil}, {&obstacles, d.failure != nil}, {&obstacles, d.hold != nil}} {
				if count.exists {
					*count.n++
				}
			}
		})
	})
	stored, _ := m.deadlines().countObstacles()
	r.expect("the stored wake-ups, records and obstacles",
		fmt.Sprint(m.store.Section(sectionWakes).Count(nil), m.store.Section(sectionDeadlines).Count(nil), stored), fmt.Sprint(wakes, records, obstacles))
}

func TestRowsFireOnceAndInOrder(t *testing.T) {
	r := newBell(t)
	r.mustExec(`local rows = bell.rows
rows.b, rows.a, rows[7], rows.c, rows.past = {due = 1002}, {due = 1002}, {due = 1002.2501}, {due = 1003}, {due = -5}
rows.moved, rows.gone, rows.off, rows.far = {due = 1}, {due = 1}, {due = false}, {due = math.huge}
rows.moved.due, rows.gone = 1002.5, nil
pcall(function() rows.undone = {due = 0} rows.c.due = 0 table.with_index(bell, "by_due"):count() error("no") end)`)
	r.exec(`bell.rows.refused = {due = 0} error("no")`)
	r.expectRung(1999, "past")
	r.m = restored(t, r.m)
	r.expectRung(251, "a b")
	r.expectRung(1, "7")
	r.expectRung(1e9, "moved c")
	r.mustExec(`bell.rows = {other = {due = 0}}`)
	r.expectRung(0, "other")
	if due, ok := r.m.NextTimer(); ok {
		t.Errorf("an empty index needs a tick at %d", due)
	}
}

func TestRowCatchesUp(t *testing.T) {
	r := newBell(t)
	r.mustExec(`bell.rows.a, bell.rows.b = {due = 980, period = 10}, {due = 995}`)
	r.expectRung(0, "a a b a")
	r.expectRung(10_000, "a")
}

func TestCallMustMoveItsRow(t *testing.T) {
	for body, fails := range map[string]bool{
		"":                              true,
		"row.at.due = row.at.due - 1":   true,
		"self.rows[key] = copy(row)":    true,
		"row.at.due = now()":            true,
		"row.at.due = row.at.due + 1e6": false,
		"row.at.due = false":            false,
		"row.at = nil":                  false,
		"self.rows = nil":               false,
		"self.rows = {[key] = {at = {due = 2e9}}}": false,
	} {
		r := newRig(t)
		r.mustDeploy("t.lua", `local T = object("t", {indexes = {rows = {by_due = {"at.due", fire = "ring"}}}})
function T:init() self.rows, self.calls = {k = {at = {due = now()}}}, 0 end
---@private
function T.replicated:ring(key) local row = self.rows[key] self.calls = self.calls + 1 `+body+` end`)
		r.tick()
		got := r.field("t", "calls")
		for _, f := range r.timerList().Timers {
			got += " " + f.Error
		}
		want := "1"
		if fails {
			want = `0 t:ring must delete row "k" of rows, clear its at.due, or move that later (index by_due)`
		}
		r.expect(body, got, want)
	}
}

func TestDeclarationsOfDeadlines(t *testing.T) {
	const methods = `
---@private
function T.replicated:hidden(key) end
function T.replicated:open(key) end
---@private
function T.query:look(key) end`
	for options, want := range map[string]string{
		`indexes = {rows = {i = {"due", fire = "open"}}}`:                   "write ---@private above it",
		`indexes = {rows = {i = {"due", fire = "look"}}}`:                   "not a replicated method",
		`indexes = {rows = {i = {"due", fire = "missing"}}}`:                "not a replicated method",
		`strict = false, indexes = {rows = {i = {"due", fire = "hidden"}}}`: "add strict = true",
		`indexes = {rows = {i = {"due", fire = true}}}`:                     "fire takes the name",
		`indexes = {rows = {i = {"due", "n", fire = "hidden"}}}`:            "has one field",
		`indexes = {rows = {i = {"due desc", fire = "hidden"}}}`:            "has one field",
		`indexes = {rows = {i = {"due folded", fire = "hidden"}}}`:          "has one field",
		`indexes = {rows = {i = {"due[]", fire = "hidden"}}}`:               "has one field",
		`indexes = {rows = {i = {"due", fires = "hidden"}}}`:                `fire = "METHOD"`,
		`indexes = {rows = {i = {"due", unique = true, fire = "hidden"}}}`:  "t: new",
	} {
		r := newRig(t)
		r.expectPart(options, show(r.deploy("t.lua", `local T = object("t", {`+options+`})`+methods)), want)
	}
	r := newRigV1(t)
	r.mustApply(command.AppendUpgrade(nil, 16))
	r.expectPart("during a rolling upgrade", r.tryDeploy("bell.lua", bell(firesRing).Source), "the option fire requires machine version 17")
}

// A backlog takes turns with another object's rows, and with a timer that keeps setting itself.
func TestOverdueIndexesTakeTurns(t *testing.T) {
	r := newBell(t)
	r.mustDeploy("loop.lua", `local L = object "loop"
function L.replicated:spin() self.spins = (self.spins or 0) + 1 after(0, "spin") end`)
	r.mustExec(`for i = 1, 100 do bell.rows[i] = {due = i} end`)
	r.mustApply(command.AppendCreate(nil, 0, 0, "other", "bell"))
	r.mustExec(`for i = 1, 100 do other.rows[i] = {due = 500 + i} end loop:spin()`)
	r.apply(slices.Repeat([][]byte{command.AppendTick(nil)}, 30)...)
	r.expect("the calls of each", r.mustExec("return #bell.rung, #other.rung, loop.spins - 1"), "10 10 10")
}

func TestFailingRowStopsNoOther(t *testing.T) {
	r := newBell(t)
	var failures []int64
	r.m.opts.TimerFailure = func(f Failure) { failures = append(failures, f.Clock-1_000_000) }
	r.mustExec(`bell.rows = {bad = {due = 990, broken = true}, a = {due = 995}, b = {due = 1000.5}, c = {due = 1100}}`)
	r.expectRung(500, "a b")
	failed := r.timerList().Timers[0]
	r.expect("the failure", fmt.Sprintln(failed.IsDeadline(), failed.Method, showValues(failed.Args), failed.Error, failed.Missing), "true ring bad cracked true\n")
	r.expect("the counts", fmt.Sprint(r.timerCounts(), r.m.FailedTimers(), r.m.StuckTimers(), r.m.StuckDeadlines()), "1 pending, 1 failed, 0 evicted1 0 1")
	r.expectRung(200_000, "c")
	r.expect("the times of the failures", fmt.Sprint(failures), "[0 1010 2030 4070 8150 16310 32630 65270 125280 185290]")

	r.mustRefuse(command.AppendTimers(nil, command.DiscardTimers, failed.ID), "delete the row, or clear or move its time")
	r.expect("discard all", r.resolveAll(command.DiscardTimers), "[0]")
	for name, retry := range map[string][]byte{
		"retry ID":  command.AppendTimers(nil, command.RetryTimers, failed.ID),
		"retry all": command.AppendTimersAfter(nil, command.RetryTimers, 0),
		"retry 0":   command.AppendTimers(nil, command.RetryTimers, 0),
		"a deploy":  deployOfBell(firesRing),
	} {
		failures = nil
		r.mustApply(retry)
		r.tick()
		r.expect("the calls after "+name, fmt.Sprint(len(failures)), "1")
	}
	r.m = restored(t, r.m)
	r.mustExec("bell.rows.bad.broken = nil")
	r.expectRung(61_000, "bad")
	r.expect("at the end", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
}

// However many rows fail, they take a constant space, and their failure ends when they are deleted.
func TestFailingRowsTakeNoMemory(t *testing.T) {
	r := newBell(t)
	r.mustExec(`for i = 1, 300 do bell.rows[i] = {due = i, broken = true} end`)
	before := r.m.Usage().Bytes
	r.expectRung(0, "")
	if grown := r.m.Usage().Bytes - before; grown <= 0 || grown > 1000 {
		t.Errorf("300 failures have taken %d bytes of the quota, expected 1 to 1000", grown)
	}
	due, _ := r.m.NextTimer()
	r.expect("the pause", fmt.Sprint(due-r.clock), "4000")
	r.mustExec(`for i = 1, 300 do bell.rows[i] = nil end`)
	r.expect("after their deletion", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
}

func TestDeadlinesAtAFullQuota(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", `local T = object("t", {indexes = {rows = {by_due = {"due", fire = "ring"}}}})
function T:init() self.rows, self.filler = {}, ("x"):rep(100000) end
---@private
function T.replicated:ring(key)
  if key == "grows" then self.text = ("x"):rep(5000) end
  self.rows[key] = nil
end`)
	r.mustExec(`t.rows.grows, t.rows.shrinks = {due = false}, {due = false}`)
	r.fillQuota()
	r.mustExec(`t.rows.grows.due, t.rows.shrinks.due = 1, 2`) // it adds no data, so its wake-up is excused like its entries
	r.tick()
	r.expect("the rows left", r.mustExec("return (next(t.rows)), table.size(t.rows)"), "grows 1")
	r.expectPart("the failure", r.timerList().Timers[0].Error, "state quota exceeded")
	r.mustExec("t.filler = nil")
	r.runFor(2000)
	r.expect("with room", r.mustExec("return table.size(t.rows)"), "0")
}

func TestWakeUpsCountAgainstTheQuota(t *testing.T) {
	usage := func(options string) int64 {
		r := newRig(t)
		r.mustApply(deployOfBell(options))
		r.mustExec("bell.rows.a = {due = 2000}")
		return r.m.Usage().Bytes
	}
	if with, without := usage(firesRing), usage(`indexes = {rows = {by_due = {"due"}}}`); with <= without {
		t.Errorf("the state counts %d bytes with a wake-up, and %d without", with, without)
	}
}

// An index on an empty table is deployed at a full quota, but not once calls have filled it.
func TestOnlyAnEmptyIndexNeedsNoRoom(t *testing.T) {
	defer func(steps int) { buildSteps = steps }(buildSteps)
	buildSteps = 1
	r := newRig(t)
	r.mustApply(deployOfBell(""))
	r.mustExec(`bell.filler = ("x"):rep(100000)`)
	r.fillQuota()
	r.buildFor(deployOfBell(firesRing))
	r.mustExec(`bell.filler, bell.rows.a = ("x"):rep(99000), {due = 2000}`)
	r.failsForGood(deployOfBell(firesRing), "leave a sixteenth of the quota free")
	r.mustExec(`bell.rows.a = nil`)
	r.buildFor(deployOfBell(firesRing))
	r.mustApply(deployOfBell(firesRing))
}

func TestDeadlinesFollowDeploys(t *testing.T) {
	const plain = `indexes = {rows = {by_due = {"due"}}}`
	r := newRig(t)
	r.mustApply(deployOfBell(plain))
	r.mustApply(command.AppendCreate(nil, 0, 0, "doomed", "bell"))
	r.mustExec(`bell.rows.a, doomed.rows.b = {due = 1}, {due = 1, broken = true}`)
	r.expectRung(1000, "")
	r.mustApply(deployOfBell(firesRing))
	r.expectRung(0, "a")
	r.mustApply(command.AppendDrop(nil, 0, 0, "doomed"))
	r.expect("after the drop", r.timerCounts(), "0 pending, 0 failed, 0 evicted")

	r.mustExec(`bell.rows.c = {due = 1}`)
	r.mustApply(deployOfBell(plain))
	r.expectRung(1000, "")
	r.mustApply(deployOfBell("version = 2, stepwise = true, " + firesRing))
	r.apply(command.AppendTick(nil), command.AppendTick(nil))
	if !r.m.Migrating("bell") {
		t.Fatal("the migration has ended too soon")
	}
	r.expect("during the migration", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
	r.finishMigrations()
	r.expectRung(0, "c")
}

// A row that uses a migrating object raises no alarm, and fires as soon as that migration has ended.
func TestRowWaitsForAMigration(t *testing.T) {
	r := newBell(t)
	other := func(options string) string {
		return `local O = object("slow", {` + options + `})
function O:migrate(from, cursor) return (cursor or 0) < 9 and (cursor or 0) + 1 or nil end
function O.replicated:touch() end`
	}
	r.mustDeploy("slow.lua", other(""))
	r.mustDeploy("slow.lua", other("version = 2, stepwise = true"))
	r.mustExec(`bell.rows.a, bell.rows.b = {due = 1, uses = true}, {due = 2}`)
	r.apply(slices.Repeat([][]byte{command.AppendTick(nil)}, 4)...)
	r.expect("meanwhile", fmt.Sprintln(r.field("bell", "rung"), r.m.FailedTimers(), r.m.StuckDeadlines()), "{b} 1 0\n")
	r.applyTicks(9)
	r.expectRung(0, "b a")
}

func TestHeldRowsWaitForARetry(t *testing.T) {
	r := newBell(t)
	r.mustApply(command.AppendCreate(nil, 0, 0, "other", "bell"))
	r.mustExec(`bell.rows = {a = {due = 1001}, b = {due = 1005}, later = {due = 1006}} other.rows.a = {due = 1005.001}`)
	r.expect("held", fmt.Sprint(r.m.HoldOverdue(1_005_000)), "{0 2}")
	r.m = restored(t, r.m)
	r.mustExec(`bell.rows.new, bell.rows.a = {due = 1007}, nil`)
	r.expectRung(10_000, "")
	r.expect("the object without overdue rows", r.field("other", "rung"), "{a}")
	r.mustApply(deployOfBell("version = 2, stepwise = true, " + firesRing))
	r.finishMigrations()
	r.m.ResetClock(r.clock, nil)
	r.expectRung(100_000, "")
	r.expect("the timers", r.timerCounts(), "0 pending, 1 failed, 0 evicted")
	r.endHold("bell")
	r.expectRung(0, "b later new")
}

// A state from the middle of a migration has no wake-up yet, and its rows are held all the same.
func TestRowsOfAMigratingObjectAreHeld(t *testing.T) {
	r := newBell(t)
	r.mustExec(`bell.rows.a = {due = 1}`)
	r.mustApply(deployOfBell("version = 2, stepwise = true, " + firesRing))
	r.m.HoldOverdue(r.clock)
	r.applyTicks(9)
	r.expectRung(1000, "")
	r.expect("retry all", r.resolveAll(command.RetryTimers), "[1]")
	r.expectRung(0, "a")
}

func TestLoadedRowsFireAfterARetry(t *testing.T) {
	r := newBell(t)
	r.mustExec(`bell.rows = {a = {due = 1001}, later = {due = 5000}}`)
	backup := r.extract("bell")
	backup.plan.Replace = true
	r.mustExec(`bell.rows = {bad = {due = 1002, broken = true}}`)
	r.expectRung(3000, "")
	r.expectPart("the report", r.loadAll(backup), "(overdue timers: 0, rows: 1)")
	r.expectRung(1000, "")
	r.endHold("bell")
	r.expectRung(0, "a")
	r.expect("after the load", r.timerCounts(), "1 pending, 0 failed, 0 evicted")
}

// A reset of the clock leaves the rows' times alone, but no wake-up, retry or hold stays in the future.
func TestDeadlinesAfterAResetOfTheClock(t *testing.T) {
	r := newBell(t)
	r.clock = 9_000_000
	r.mustExec(`bell.rows.bad = {due = 1, broken = true}`)
	r.tick()
	r.mustExec(`bell.rows.bad.broken, bell.rows.later = nil, {due = 2000}`)
	r.holdRowsAsRelease19(r.clock)
	r.clock = 1_000_000
	r.m.ResetClock(r.clock, nil)
	r.expectRung(999_999, "")
	r.expectRung(1, "later")
	r.resolveAll(command.RetryTimers)
	r.expectRung(0, "bad")
}

func TestPendingRowsAreListedAmongTimers(t *testing.T) {
	r := newBell(t)
	r.mustDeploy("t.lua", `local T = object "t" function T.replicated:arm(seconds) after(seconds, "arm", seconds) end`)
	for _, name := range []string{"b1", "b2"} {
		r.mustApply(command.AppendCreate(nil, 0, 0, name, "bell"))
	}
	r.mustExec(`t:arm(5) t:arm(15) b1.rows.x = {due = 1010} b2.rows.y = {due = 1010} bell.rows = {z = {due = 1020}, next = {due = 1030}}`)
	list := func(object string) string {
		var listed []string
		for q := (command.PendingQuery{Object: object, Limit: 1}); ; {
			d := codec.NewDecoder(r.query(command.AppendPendingTimers(nil, q)).Values[1:])
			page, err := command.DecodePendingPage(&d)
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range page.Timers {
				listed = append(listed, fmt.Sprintf("%d %s:%s(%s) %d", p.ID, p.Object, p.Method, showValues(p.Args), p.DueAt/1000))
			}
			if q.After = page.Next; q.After == "" {
				return strings.Join(listed, ", ")
			}
		}
	}
	r.expect("all", list(""), "1 t:arm(5) 1005, 0 b1:ring(x) 1010, 0 b2:ring(y) 1010, 2 t:arm(15) 1015, 0 bell:ring(z) 1020")
	r.expect("one object", list("b2"), "0 b2:ring(y) 1010")
}

// A preview of a call that sets a deadline changes no wake-up.
func TestPreviewLeavesDeadlinesAlone(t *testing.T) {
	r := newBell(t)
	r.mustExec(`bell.rows.a = {due = 1005}`)
	digest := r.m.Digest()
	res := decodeResult(t, r.dryRunChunk(NewQuerier(), `bell.rows.b = {due = 1}`))
	if res.Code != command.CodeOK || restored(t, r.m).Digest() != digest {
		t.Errorf("the preview gave %s, or has changed the state", show(res))
	}
	r.expectRung(5000, "a")
}

func TestRehearsalFiresEachStoredRowOnce(t *testing.T) {
	r := newBell(t)
	r.mustDeploy("t.lua", `local T = object "t" function T.replicated:arm(seconds) after(seconds, "arm", seconds) end`)
	r.mustExec(`t:arm(15) bell.rows = {a = {due = 1010, period = 1}, bad = {due = 1020, broken = true}, never = {due = false}}`)
	var fired []string
	_, err := r.m.FireTimers(func(set command.TimerSet, failure []byte) error {
		fired = append(fired, fmt.Sprint(showValues(set.Args), " ", r.m.Clock()/1000, " ", failure != nil))
		return nil
	})
	r.expect("the calls", fmt.Sprint(fired, err), "[a 1010 false 15 1015 false bad 1020 true] <nil>")
}

// Random writes, failures, retries and restarts fire the same rows as a model, also in a packed and in a spilled state.
func TestDeadlinesAgainstAModel(t *testing.T) {
	for seed := range effort.EachSeed[int](t, 2, 10, 60) {
		rng := rand.New(rand.NewPCG(uint64(seed), 9))
		rigs := []*rig{newRig(t), newRig(t)}
		rigs[1].m = NewCurrent(Options{Room: LeastRoom, Spill: state.NewMemorySpill(new(state.MemoryScratch))})
		for _, r := range rigs {
			r.mustApply(deployOfBell(firesRing))
			r.mustExec(`for i = 1, 2000 do bell.rows["idle" .. i] = {due = 1e6 + i, text = ("x"):rep(100)} end`)
		}
		type row struct {
			due    int64
			broken bool
		}
		rows := map[string]row{}
		for step := range 150 {
			key, now := fmt.Sprint("k", rng.IntN(20)), rigs[0].clock/1000
			source := fmt.Sprintf("bell.rows.%s = nil", key)
			delete(rows, key)
			if rng.IntN(5) > 0 {
				rows[key] = row{now - 30 + rng.Int64N(400), rng.IntN(6) == 0}
				source = fmt.Sprintf("bell.rows.%s = {due = %d, broken = %v}", key, rows[key].due, rows[key].broken)
			}
			var want []string
			for key, row := range rows {
				if !row.broken && row.due <= now+62 {
					want = append(want, key)
					delete(rows, key)
				}
			}
			slices.Sort(want)
			for _, r := range rigs {
				r.mustExec(source)
				r.runFor(62_000) // longer than the pause of a retry
				r.mustExec("table.sort(bell.rung)")
				r.expectRung(0, strings.Join(want, " "))
				if step%50 == 49 {
					r.m = restored(t, r.m)
				}
			}
			if t.Failed() || rigs[0].m.Digest() != rigs[1].m.Digest() {
				t.Fatalf("seed %d, step %d: %s", seed, step, source)
			}
		}
		if !rigs[1].m.store.Spills() {
			t.Error("the second machine has spilled nothing")
		}
	}
}

// BenchmarkDeadlines fires a million rows that are due at once, with a method that deletes them.
func BenchmarkDeadlines(b *testing.B) {
	const rows, perEntry = 1_000_000, 250
	ticks := slices.Repeat([][]byte{command.AppendTick(nil)}, perEntry)
	for b.Loop() {
		r := newRig(b)
		r.mustDeploy("t.lua", `local T = object("t", {indexes = {rows = {by_due = {"due", fire = "expire"}}}})
function T:init() self.rows = {} end
---@private
function T.replicated:expire(key) self.rows[key] = nil end`)
		for first := 0; first < rows; first += 5000 {
			r.mustExec(fmt.Sprintf(`for i = %d, %d do t.rows["key" .. i] = {due = 1} end`, first+1, first+5000))
		}
		began := cpuTime()
		for range rows / perEntry {
			r.clock++
			r.apply(ticks...)
		}
		b.ReportMetric(float64((cpuTime()-began).Microseconds())/rows, "cpu-µs/row")
		r.expect("the rows left", r.mustExec("return table.size(t.rows)"), "0")
	}
}

// A method of an object without indexes starts their upkeep only when it uses another object. Its charges, and its
// effects on that object's rows, are those of the general path.
func TestUpkeepStartsWithTheFirstIndexedObject(t *testing.T) {
	var outcomes []string
	for _, general := range []bool{false, true} {
		r := newBell(t)
		r.m.store.NoFastPaths = general
		r.mustDeploy("t.lua", `local T = object "t"
function T:init() self.spare = {row = {due = 1}} end
function T.replicated:run()
  local row = self.spare.row
  self.spare.row, row.due = nil, 2
  pcall(function() bell.rows.undone = {due = 0} error("no") end)
  bell.rung = {}
  bell.rows.moved = row
  row.due = 1001
  return table.with_index(bell, "by_due"):count()
end`)
		results, charges := r.applyCharged(command.AppendCall(nil, 0, 0, "t", "run", args()))
		outcomes = append(outcomes, fmt.Sprint(show(results[0]), charges, r.m.Digest()))
		if err := checkIndexes(r.m); err != nil {
			t.Error(err)
		}
		r.expectRung(999, "")
		r.expectRung(1, "moved")
	}
	newRig(t).expect("the fast path", outcomes[0], outcomes[1])
}

// BenchmarkBesideDeadlines has the calls whose instructions the ledger's deadlines must not raise. Count those with
// callgrind, as the difference between two values of -benchtime.
func BenchmarkBesideDeadlines(b *testing.B) {
	const perEntry = 250
	increments := slices.Repeat([][]byte{command.AppendCall(nil, 0, 0, "counter", "inc", args())}, perEntry)
	for _, ledger := range []struct{ name, source string }{{"0.18", releasedScript(b, "d3f7f583", "ledger.lua")}, {"now", script(b, "ledger.lua")}} {
		b.Run("counter/ledger="+ledger.name, func(b *testing.B) {
			r := newLedger(b, ledger.source, false)
			r.mustDeploy("counter.lua", script(b, "counter.lua"))
			for b.Loop() {
				r.apply(increments...)
			}
		})
		b.Run("transfer/ledger="+ledger.name, func(b *testing.B) {
			r := newLedger(b, ledger.source, false)
			for first := 0; b.Loop(); first += perEntry {
				r.apply(transfers(first, perEntry)...)
			}
		})
	}
}
