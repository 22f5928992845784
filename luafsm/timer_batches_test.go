package luafsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/zeebo/xxh3"
)

// crowdScript returns a script whose timers can fail, and wait for their method, a migration or the quota.
func crowdScript(version int, stepwise, withOptional bool, migrate string) command.Script {
	source := fmt.Sprintf(`local C = object("crowd", {version = %d, stepwise = %t})
function C:init() self.a, self.b, self.flags = {job = {}}, {}, {on = true} end
function C:migrate(from, cursor) %s end
function C.replicated:plan(n, seconds, method) for i = 1, n do self.last = after(seconds, method, ("a"):rep(i %% 20)) end end
function C.replicated:fail() error("bug", 0) end
function C.replicated:grow() self.filler = (self.filler or "") .. ("x"):rep(700) end
function C.replicated:visit() crowd:plan(0) end
`, version, stepwise, migrate)
	if withOptional {
		source += "function C.replicated:optional() end"
	}
	return command.Script{Name: "crowd.lua", Source: source}
}

func deployCommand(s command.Script) []byte {
	return command.AppendDeploy(nil, 0, 0, []command.Script{s})
}

// transactionWork runs f, and returns the work of its largest transaction and of all together. Work is at
// least the length of the undo log.
func (r *rig) transactionWork(f func()) (largest, total uint64) {
	store := r.m.store
	store.Work = 0
	store.Admit = func() error {
		largest = max(largest, store.Work)
		total += store.Work
		store.Work = 0
		return r.m.admit()
	}
	f()
	store.Admit = r.m.admit
	return largest, total
}

// The largest transaction of a command doesn't grow with the number of timers that it changes. That also
// holds under version 8, so a node can replay a log entry that killed release 0.9.
func TestTimersChangeInSmallTransactions(t *testing.T) {
	effort.Long(t)
	with, without := deployCommand(crowdScript(1, false, true, "")), deployCommand(crowdScript(1, false, false, ""))
	commands := map[string][]byte{
		"retry all":   command.AppendTimers(nil, command.RetryTimers, 0),
		"discard all": command.AppendTimers(nil, command.DiscardTimers, 0),
		"drop":        command.AppendDrop(nil, 0, 0, "crowd"),
		"deploy":      with,
	}
	actions := map[string]func(*rig){
		"reset of the clock": func(r *rig) { r.m.ResetClock(500_000, nil) },
		"rehearsal":          func(r *rig) { r.m.UnparkTimers() },
		"load":               func(r *rig) { r.loadAll(r.extract("crowd")) },
		"extract": func(r *rig) {
			_, err := r.m.Extract([]string{"crowd"}, new(PageList))
			must(err)
		},
		"end of a migration": func(r *rig) {
			r.mustApply(deployCommand(crowdScript(2, true, true, "return now() < 1050")))
			r.applyTicks(2 * r.m.store.Section(sectionTimers).Count(nil))
			r.clock += 50_000
			r.applyTicks(1)
		},
	}
	for name, cmd := range commands {
		actions[name] = func(r *rig) { r.mustApply(cmd) }
	}
	largest := map[string][]uint64{}
	for _, n := range []int{600, 1800} {
		base := rigAt(t, 8)
		base.mustApply(with)
		base.call("crowd", "plan", n, 0, "fail")
		base.call("crowd", "plan", n, 0, "optional")
		base.call("crowd", "plan", n, 1000, "fail")
		base.mustApply(without)
		base.fireAll()
		base.expect("at the start", base.timerCounts(), fmt.Sprintf("%d pending, %d failed, 0 evicted", n, 2*n))
		for name, cmd := range commands {
			if _, total := base.transactionWork(func() { base.m.DryRun(cmd, base.clock, nil) }); total > 100 {
				t.Errorf("%s: the dry run has kept an undo log for %d units of work", name, total)
			}
		}
		for name, act := range actions {
			r := &rig{t: t, m: restored(t, base.m), clock: base.clock}
			work, _ := r.transactionWork(func() { act(r) })
			largest[name] = append(largest[name], work)
		}
	}
	for name, work := range largest {
		if work[0] < 500 || work[1] > work[0]*3/2 {
			t.Errorf("%s: the largest transaction has %d units of work, and %d with three times the timers", name, work[0], work[1])
		}
	}
}

// Small transactions give the results, charges and states that release 0.9 got from a single one, also
// at the edge of the quota and when a load fails in migrate. The sums were recorded with that release.
func TestBatchesReplayLikeOneTransaction(t *testing.T) {
	effort.Long(t)
	for version, want := range map[int]string{2: "1b1c9f46321bc44b", 6: "21a034189bb7c4fd", 7: "edf380f212b531a0", 8: "eb3c77588ec61f87"} {
		if version < 8 && effort.Quick() {
			continue
		}
		var log strings.Builder
		for seed := range uint64(12) {
			crowdRun(rigAt(t, version), rand.New(rand.NewPCG(seed, uint64(version))), &log)
		}
		if got := fmt.Sprintf("%016x", xxh3.HashString(log.String())); got != want {
			t.Errorf("version %d: the runs have the sum %s, want %s", version, got, want)
		}
	}
}

// crowdRun applies random commands that change many timers, and logs their outcomes.
func crowdRun(r *rig, random *rand.Rand, log *strings.Builder) {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	apply := func(cmd []byte) {
		result := r.apply(cmd)[0]
		fmt.Fprintln(log, show(result), r.m.Digest(), r.m.Charged())
	}
	applyNearQuota := func(cmd []byte) {
		r.set(settingQuota, float64(r.m.meter.used()+random.Int64N(1<<random.IntN(14))))
		apply(cmd)
		r.set(settingQuota, 1e7)
	}
	apply(deployCommand(crowdScript(1, false, true, "")))
	backup := r.extract("crowd")
	for version := 2; version < 150; version++ {
		switch random.IntN(10) {
		case 0, 1, 2:
			plan := args(1+random.IntN(6), random.IntN(3), pick("fail", "grow", "visit", "optional"))
			apply(command.AppendCall(nil, 0, 0, pick("crowd", "guest"), "plan", plan))
		case 3, 4:
			r.clock += 1000
			for range 8 {
				applyNearQuota(command.AppendTick(nil))
			}
		case 5:
			applyNearQuota(command.AppendTimers(nil, command.RetryTimers, 0))
		case 6:
			migrate := fmt.Sprintf(`self.pad = ("p"):rep(%d) `, random.IntN(3000)) + pick("", "cancel(self.last or 0)", "self.flags.on = 1",
				"self.a.job, self.b.job = self.b.job, self.a.job", "assert(random(3) > 1)", "cursor = (cursor or 0) + 1 return cursor < 9 and cursor")
			applyNearQuota(deployCommand(crowdScript(version, strings.Contains(migrate, "cursor"), random.IntN(2) == 0, migrate)))
		case 7:
			if e, err := r.tryExtract(pick("crowd", "*")); err == nil {
				backup = e
			}
		case 8:
			backup.plan.Bytes = 0 // leaves the quota to the commit
			apply(backup.begin())
			r.skipTo(r.m.IndexFloor())
			for i := range backup.pages {
				apply(backup.page(i))
			}
			applyNearQuota(backup.commit())
		case 9:
			apply(command.AppendDrop(nil, 0, 0, "guest"))
			apply(command.AppendCreate(nil, 0, 0, "guest", "crowd"))
		}
	}
	r.m.ResetClock(900_000, nil)
	apply(command.AppendUpgrade(nil, 8))
}
