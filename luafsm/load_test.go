package luafsm

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// An extract is what a client has read from a backup.
type extract struct {
	plan  command.LoadPlan
	pages PageList
}

func (r *rig) tryExtract(patterns ...string) (e extract, err error) {
	var dump bytes.Buffer
	v := r.m.Publish()
	defer v.Release()
	must(v.Dump(&dump))
	e.plan, err = Extract(&dump, patterns, Options{}, &e.pages)
	e.plan.Replace = true
	return e, err
}

func (r *rig) extract(patterns ...string) extract {
	r.t.Helper()
	e, err := r.tryExtract(patterns...)
	if err != nil {
		r.t.Fatal(err)
	}
	return e
}

func (e extract) begin() []byte     { return command.AppendLoadBegin(nil, 1, e.plan) }
func (e extract) page(i int) []byte { return command.AppendLoadPage(nil, 1, uint64(i+1), e.pages[i]) }
func (e extract) commit() []byte    { return command.AppendLoadCommit(nil, 1, e.plan.Names()) }

func (r *rig) mustApply(cmd []byte) string {
	r.t.Helper()
	res := r.apply(cmd)[0]
	if res.Code != command.CodeOK {
		r.t.Fatal(show(res))
	}
	return show(res)
}

func (r *rig) mustExec(source string) string {
	r.t.Helper()
	return r.mustApply(command.AppendExec(nil, source, args()))
}

// mustRefuse applies a command, whose error must contain the given text.
func (r *rig) mustRefuse(cmd []byte, want string) {
	r.t.Helper()
	if res := r.apply(cmd)[0]; res.Code == command.CodeOK || !strings.Contains(show(res), want) {
		r.t.Errorf("got %s, want an error with %q", show(res), want)
	}
}

func (r *rig) skipTo(index raft.Index) {
	for r.m.Index() < index {
		span := min(index-r.m.Index(), math.MaxUint32)
		r.m.Apply(raft.Entry{Index: r.m.Index() + span, Span: uint32(span), Kind: raft.EntryNoop}, &Results{})
	}
}

// stage does all of a load but its commit.
func (r *rig) stage(e extract) {
	r.t.Helper()
	r.mustApply(e.begin())
	r.skipTo(r.m.IndexFloor())
	for i := range e.pages {
		r.mustApply(e.page(i))
	}
}

func (r *rig) loadAll(e extract) string {
	r.t.Helper()
	r.stage(e)
	return r.mustApply(e.commit())
}

func tenantScript(options, migrate string) string {
	return `local S = object("shop", {` + options + `})
function S:init() self.rows, self.timers, self.log = {}, {}, "" end
function S:migrate(from, cursor) ` + migrate + ` end
function S.replicated:keep(key, value) self[key] = value end
function S.replicated:fill(n) for _ = 1, n do self.rows[#self.rows + 1] = {n = #self.rows, name = "row"} end end
function S.replicated:arm(name, seconds, method) self.timers[name] = after(seconds, method or "ring", name) end
function S.replicated:disarm(name) return cancel(self.timers[name]) end
function S.replicated:ring(name) assert(not self.broken, "broken") self.log = self.log .. name end
function S.replicated:tell(name) acme:ring(name) end
function S.replicated:grow(name) self.filler = ("x"):rep(5000) self:ring(name) end`
}

func tenantRig(t testing.TB, tenants ...string) *rig {
	r := newRig(t)
	r.mustDeploy("shop.lua", tenantScript("", ""))
	for _, name := range tenants {
		r.mustApply(command.AppendCreate(nil, 0, 0, name, "shop"))
	}
	return r
}

// Pages arrive in any order and more than once, on machines that restart in between. Every key, table
// form and level of nesting survives.
func TestLoadCopiesStateExactly(t *testing.T) {
	from, to := tenantRig(t, "acme"), tenantRig(t)
	from.call("acme", "keep", "list", []byte{0x90})
	from.call("acme", "keep", "rows", []byte{0x81, 1, 7}) // a map with the key 1, which then grows over several pages
	from.call("acme", "keep", "emptied", []byte{0x90})
	from.mustExec(`acme:fill(5000) acme.emptied[1] = 1
acme.odd = {[true] = false, [-1.5] = 1/0, [3] = "\255", [("k"):rep(300000)] = {("v"):rep(300000), 2}}
local t = acme for _ = 1, 99 do t.deep = {} t = t.deep end`)
	e := from.extract("acme")
	if len(e.pages) < 5 {
		t.Fatalf("only %d pages", len(e.pages))
	}
	to.mustApply(e.begin())
	for i := range slices.Backward(e.pages) {
		to.mustApply(e.page(i))
		to.m = restored(t, to.m)
	}
	to.mustApply(e.page(1))
	to.mustRefuse(e.commit(), "overloaded: the log has yet to pass")
	to.expect("before the commit", to.field("acme"), `not_found: no object "acme"`)
	to.skipTo(to.m.IndexFloor())
	to.mustApply(e.commit())
	to.m = restored(t, to.m)
	var states [2]command.Result
	for i, r := range []*rig{from, to} {
		r.mustExec("acme.emptied[1] = nil")
		states[i] = r.query(command.AppendGet(nil, "acme", nil))
	}
	if states[0].Code != command.CodeOK || !bytes.Equal(states[0].Values, states[1].Values) {
		t.Errorf("the states differ: %.200s and %.200s", show(states[0]), show(states[1]))
	}
}

// Both clusters have issued the same timer ids. Each object's ids reach only its own timers, even if
// they are spent, and after a second move.
func TestLoadKeepsTimerIDsApart(t *testing.T) {
	r := tenantRig(t, "acme")
	r.mustExec(`acme:arm("spent", 0) acme:arm("a", 100) acme:arm("b", 100) acme:arm("c", 100) acme:arm("d", 100)`)
	r.fireAll()
	for _, name := range []string{"a", "b"} {
		to := tenantRig(t, "globex")
		to.mustExec(`for i = 1, 4 do globex:arm(i, 100) end globex:disarm(4)`)
		to.loadAll(r.extract("acme"))
		r = to
		r.m = restored(t, r.m)
		r.expect("spent ids", r.mustExec(`return acme:disarm("spent"), globex:disarm(4)`), "false false")
		r.expect("an old id, twice", r.mustExec(fmt.Sprintf(`return acme:disarm(%q), acme:disarm(%[1]q)`, name)), "true false")
		r.call("acme", "arm", "new "+name, 100)
	}
	r.expect("later ids", r.mustExec(`return acme:disarm("new a"), acme:disarm("new b"), globex:disarm(2)`), "true true true")
	r.clock += 100_000
	r.fireAll()
	r.expect("fired", r.mustExec("return acme.log, globex.log"), "spentcd 13")
	r.expect("aliases left", fmt.Sprint(r.m.store.Section(sectionAliases).Count(nil)), "0")
}

func TestLoadBringsFailedAndWaitingTimers(t *testing.T) {
	from, to := tenantRig(t, "acme"), tenantRig(t, "acme")
	from.mustExec(`acme.broken = true acme:arm("a", 0) acme:arm("b", 0) acme:arm("c", 0) acme:arm("waits", 2, "grow")`)
	from.fireAll()
	from.mustExec("acme.broken = nil")
	from.fillQuota()
	from.fireAll()
	from.expect("in the backup", from.timerCounts(), "0 pending, 4 failed, 0 evicted")

	to.call("acme", "arm", "replaced", 0)
	to.clock = from.clock
	to.loadAll(from.extract("acme"))
	to.endHold("acme") // the timer that was waiting is overdue
	to.fireAll()
	to.expect("with room", to.field("acme", "log")+"; "+to.timerCounts(), "waits; 0 pending, 3 failed, 0 evicted")
	to.expect("the error", to.timerList().Timers[0].Error, from.timerList().Timers[0].Error)

	// The old ids still work after a retry, and after another failure.
	retry := command.AppendTimers(nil, command.RetryTimers, 0)
	to.mustApply(retry)
	to.expect("retried", to.mustExec(`acme.broken = true return acme:disarm("a")`), "true")
	to.fireAll()
	to.mustExec(`acme.broken = nil acme:disarm("b")`)
	to.mustApply(retry)
	to.fireAll()
	to.expect("fired", to.field("acme", "log"), "waitsc")
}

// Each cause is found by the first step. If it arises later, the commit finds it and discards the pages.
func TestLoadRefusals(t *testing.T) {
	from := tenantRig(t, "acme", "acme_2")
	from.mustDeploy("shop.lua", tenantScript("version = 2", ""))
	from.mustExec(`acme.broken = true acme:arm("a", 0)`)
	from.fireAll()
	dropShop := command.AppendDrop(nil, 0, 0, "shop")
	for want, cause := range map[string]func(r *rig){
		"acme needs the script that defines shop": func(r *rig) { r.mustApply(dropShop) },
		"acme has version 2 in the backup": func(r *rig) {
			r.mustApply(dropShop)
			r.mustDeploy("shop.lua", tenantScript("", ""))
		},
		"acme_2 exists already":       func(r *rig) { r.mustApply(command.AppendCreate(nil, 0, 0, "acme_2", "shop")) },
		"without the methods of shop": func(r *rig) { r.mustDeploy("other.lua", `object "acme_2"`) },
		"1001 failed timers": func(r *rig) {
			r.mustExec(`shop.broken = true for _ = 1, 1000 do shop:arm("a", 0) end`)
			r.fireAll()
			r.loadAll(r.extract("shop")) // the timers that a load replaces don't count
		},
	} {
		e := from.extract("acme*")
		e.plan.Replace = !strings.Contains(want, "exists already")
		r := rigAt(t, 7) // the last version that limits the number of failed timers
		r.mustDeploy("shop.lua", tenantScript("version = 2", ""))
		r.stage(e)
		cause(r)
		if r.m.IndexFloor() > 0 {
			r.mustRefuse(e.commit(), want)
		}
		r.mustRefuse(e.begin(), want)
		if r.m.Has("acme") || r.m.sizeOf(sectionLoad, sectionStaged) != 0 {
			t.Errorf("%s: the load left something behind", want)
		}
	}
	e := from.extract("acme")
	rigAt(t, 6).mustRefuse(e.begin(), "needs machine version 7")
	e.plan.Timers.Pending = timersMax + 1
	from.mustRefuse(e.begin(), "1000001 timers")
	e.plan.Index = 1 << 52
	from.mustRefuse(e.begin(), "the backup's index")
}

// A load succeeds with just the room that it announces, and uses nearly all of it.
func TestLoadAnnouncesItsSize(t *testing.T) {
	for _, version := range []int{1, 6, MachineVersion} {
		for _, timers := range []int{0, 100} {
			from, to := rigAt(t, version), tenantRig(t)
			from.mustDeploy("shop.lua", tenantScript("", ""))
			from.mustApply(command.AppendCreate(nil, 0, 0, "acme", "shop"))
			from.call("acme", "fill", 2000)
			for i := range timers {
				from.call("acme", "arm", i, 100)
			}
			e := from.extract("acme")
			quota := to.m.Usage().Bytes + int64(e.plan.Bytes)
			to.set(settingQuota, float64(quota-1))
			to.mustRefuse(e.begin(), "budget: state quota exceeded: the load needs")
			to.set(settingQuota, float64(quota))
			to.stage(e) // an abandoned attempt doesn't take the room
			to.loadAll(e)
			if to.m.meter.room() > 1000 || len(to.m.TimerIDs()) != timers {
				t.Errorf("version %d: %d bytes are left, and %d of %d timers arrived", version, to.m.meter.room(), len(to.m.TimerIDs()), timers)
			}
		}
	}
}

func TestUnfinishedLoadIsDiscarded(t *testing.T) {
	from := tenantRig(t, "acme")
	from.call("acme", "fill", 3000)
	e := from.extract("acme")
	for name, end := range map[string]func(r *rig){
		"abort":   func(r *rig) { r.mustApply(command.AppendLoadAbort(nil, 1)) },
		"restore": func(r *rig) { must(r.m.Rebase(100)) },
		"idle": func(r *rig) {
			for range 2 { // a slow load is not idle
				r.clock += loadIdleMs - 1
				r.applyTicks(1)
				r.mustApply(e.page(1))
			}
			r.clock += loadIdleMs
			r.fireAll()
		},
		"full quota": func(r *rig) {
			r.fillQuota()
			r.mustRefuse(e.page(1), "quota exceeded")
		},
		"missing page":   func(r *rig) { r.mustRefuse(e.commit(), "incomplete") },
		"malformed page": func(r *rig) { r.mustRefuse(command.AppendLoadPage(nil, 1, 2, []byte{0xc0}), "malformed") },
		"another load": func(r *rig) {
			r.mustApply(command.AppendLoadBegin(nil, 2, e.plan))
			r.mustRefuse(e.page(1), "another load began")
			r.mustRefuse(command.AppendLoadAbort(nil, 1), "another load began")
			r.mustApply(command.AppendLoadAbort(nil, 2))
		},
	} {
		r := tenantRig(t)
		before := r.m.Usage().Bytes
		r.mustApply(e.begin())
		r.mustApply(e.page(0))
		end(r)
		r.expect(name, fmt.Sprint(r.m.Usage().Bytes, r.m.IndexFloor()), fmt.Sprint(before, 0))
		r.mustRefuse(e.commit(), "discarded")
	}
}

// The commit migrates to the version that is deployed by then. If that fails, no object changes.
func TestLoadMigrates(t *testing.T) {
	r := tenantRig(t, "acme", "acme_2")
	r.mustExec(`acme:arm("old", 100) acme_2.bad = true`)
	e := r.extract("acme*")
	r.mustExec(`acme_2.bad = nil acme.log = "later " acme:arm("new", 100)`)
	r.stage(e)
	r.mustDeploy("shop.lua", tenantScript("version = 2", `assert(not self.bad, "bad row") self.log = self.log .. from`))
	r.mustRefuse(e.commit(), "bad row")
	r.expect("after the failure", r.mustExec("return acme.log, acme_2.bad")+"; "+r.timerCounts(), "later 1 nil; 2 pending, 0 failed, 0 evicted")

	r.stage(e)
	r.mustDeploy("shop.lua", tenantScript("version = 3", `self.log = from .. tostring(cancel(self.timers.old or 0))`))
	r.call("shop", "tell", "x")
	r.expect("report", r.mustApply(e.commit()), "acme: version 1 to 3 acme_2: version 1 to 3")
	r.call("shop", "tell", "!")
	r.expect("migrated", r.field("acme", "log")+"; "+r.timerCounts(), "1true!; 0 pending, 0 failed, 0 evicted")
}

// A load replaces an object whose migration has halted, and starts over. Timers wait for that, and a
// watch sees only the result.
func TestLoadReplacesHaltedMigration(t *testing.T) {
	r := tenantRig(t, "acme")
	r.mustExec(`acme:arm("a", 0) shop:arm("b", 0.5, "tell")`)
	e := r.extract("acme")
	r.mustExec("acme.bad = true")
	r.m.WatchPlace("acme", nil)
	r.mustDeploy("shop.lua", tenantScript("version = 2, stepwise = true",
		`assert(not (cursor and self.bad)) self.log = self.log .. "step " return not cursor or nil`))
	r.applyTicks(8)
	r.fireAll()
	r.expect("running and halted", fmt.Sprint(r.m.Migrations()), "0 1")
	if _, err := r.tryExtract("acme"); err == nil || !strings.Contains(err.Error(), "partly migrated") {
		t.Errorf("extracting a partly migrated object: %v", err)
	}
	r.loadAll(e)
	changes := len(r.m.Changes())
	for i := 0; i < 10 && r.m.Migrating("acme"); i++ {
		r.applyTicks(1)
		changes += len(r.m.Changes())
	}
	r.fireAll()
	r.endHold("acme")
	r.fireAll()
	r.expect("log and changes", fmt.Sprint(r.field("acme", "log"), "; ", changes), "step step ba; 1")
}

// A queue that is put back issues no id again, even if its counter was ahead of the log.
func TestLoadSkipsIssuedIDs(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("queue.lua", script(t, "queue.lua"))
	const putMany = "for _ = 1, 100 do queue:put(1) end return queue.last_id"
	r.mustExec(putMany)
	e := r.extract("queue")
	for range 2 {
		issued := r.mustExec(putMany)
		r.loadAll(e)
		r.expect("a new id", r.mustExec("queue:put(1) return queue.last_id > "+issued), "true")
	}
}

// Whatever the steps contain, the machine neither panics nor keeps a state that it can't restore.
func TestLoadOfMangledSteps(t *testing.T) {
	r := tenantRig(t, "acme")
	r.mustExec(`acme:fill(2) acme:arm("a", 0)`)
	e, random := r.extract("acme"), rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		steps := [][]byte{e.begin(), e.page(0), e.commit()}
		step := steps[random.IntN(2)]
		step[random.IntN(len(step))] = byte(random.Uint32())
		for _, step := range steps {
			if res := r.apply(step)[0]; res.Code == command.CodeScript {
				t.Fatalf("% x: %s", steps, show(res))
			}
			r.skipTo(r.m.IndexFloor())
		}
		r.fireAll()
	}
	restored(t, r.m)
}

func TestDropAll(t *testing.T) {
	r := tenantRig(t, "acme", "globex")
	r.mustDeploy("pair.lua", `object "a" object "b"`)
	r.mustExec(`acme:arm("a", 1) globex:arm("a", 1)`)
	drop := func(names ...string) []byte { return command.AppendDropAll(nil, names) }
	r.mustRefuse(drop("acme", "typo"), `no object "typo"`)
	r.mustRefuse(drop("acme", "shop"), "globex has the methods of shop")
	r.mustRefuse(drop("acme", "a"), "together with other objects")
	r.mustRefuse(drop(), "0 objects")
	r.mustApply(drop("b", "acme", "a", "acme"))
	r.expect("objects, scripts and timers", fmt.Sprint(r.m.roots.names(), len(r.m.code.scripts), r.m.TimerIDs()), "[globex shop] 1 [2]")
	r.mustApply(drop("shop", "globex"))
	r.expect("usage", fmt.Sprint(restored(t, r.m).Usage().Bytes), "0")
}

// BenchmarkLoadTimers measures the pause of a commit for each timer.
// Run it with -benchtime 5x.
func BenchmarkLoadTimers(b *testing.B) {
	for _, timers := range []int{1000, 10_000, 100_000} {
		for _, kind := range []string{"new", "replace"} {
			b.Run(fmt.Sprintf("%d/%s", timers, kind), func(b *testing.B) {
				r := tenantRig(b, "acme")
				for range timers / 1000 {
					r.mustExec(`for i = 1, 1000 do acme:arm(i, random(86400)) end`)
				}
				e := r.extract("acme")
				for b.Loop() {
					b.StopTimer()
					if kind == "new" {
						r.mustApply(command.AppendDrop(nil, 0, 0, "acme"))
					}
					r.stage(e)
					b.StartTimer()
					r.mustApply(e.commit())
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*timers), "µs/timer")
			})
		}
	}
}
