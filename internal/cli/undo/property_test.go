package undo

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/history/undo"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// market returns a script whose methods depend on the state in many ways, but not on the index, the time or
// random numbers, which differ between two clusters. So do the timer ids, which it keeps apart.
func market(version int, fee, scale string) string {
	return fmt.Sprintf(`
local Market = object("market", {version = %d, strict = false}) -- every call has the same arguments
function Market:init() self.cents, self.orders, self.log, self.seen, self.timers = {a = 30, b = 30}, {}, {}, {}, {} end
function Market:migrate() for who, n in pairs(self.cents) do self.cents[who] = n * %s end end
function Market.replicated:add(who, n) self.cents[who] = (self.cents[who] or 0) + n - %s end
function Market.replicated:reset(who, n) self.cents[who] = n end
function Market.replicated:spend(who, n) assert(n <= self.cents[who]) self:add(who, -n) end
function Market.replicated:try(who, n)
  if n > (self.cents[who] or 0) then return false end
  self:add(who, -n)
  return true
end
function Market.replicated:quietly(who, n) self:try(who, n) end
function Market.replicated:once(who, n, id)
  if not self.seen[id] then self.seen[id] = true self:add(who, n) end
end
function Market.replicated:claim(who, n, id)
  if self.seen[id] then return "done already" end
  self:once(who, n, id)
end
function Market.replicated:note(who, n)
  table.insert(self.log, 1, who .. n)
  self.log[4] = nil
  emit("note", who)
end
function Market.replicated:book(who, n)
  self:add(who, n)
  self.journal = self.journal or {}
  table.insert(self.journal, n)
  return self.cents[who]
end
function Market.replicated:order(who, n, id, seconds)
  if self.timers[id] then cancel(self.timers[id]) end
  self.orders[id], self.timers[id] = {who = who, n = n}, after(seconds, "settle", id)
end
function Market.replicated:settle(id)
  local order = self.orders[id]
  self.orders[id], self.timers[id] = nil, nil
  if order then self:spend(order.who, order.n) end
end
function Market.replicated:withdraw(_, _, id)
  if self.timers[id] and cancel(self.timers[id]) then self.orders[id], self.timers[id] = nil, nil end
end
function Market.replicated:interest(who, n, _, seconds) after(seconds, "add", who, math.floor((self.cents[who] or 0) / n)) end
function Market.query:all() return {cents = self.cents, orders = self.orders, log = self.log, journal = self.journal, seen = self.seen, timers = table.size(self.timers)} end
`, version, scale, fee)
}

// A pair is two clusters that get the same commands at the same times, except that one never gets the mistake.
type pair struct {
	real, clean *scene
	rng         *rand.Rand
	second      int
	version     int
}

// randomCall returns a call for the current second. Timers fire between the seconds, each at another time.
func (p *pair) randomCall() []byte {
	methods := []string{"add", "add", "reset", "spend", "spend", "try", "try", "quietly", "once", "note", "order", "order", "withdraw", "interest"}
	who := string(rune('a' + p.rng.IntN(2)))
	id := string(rune('p' + p.rng.IntN(3)))
	seconds := float64(p.rng.IntN(8)) + 0.1 + 0.03*float64(p.second)
	return p.real.encodeCall("market:"+methods[p.rng.IntN(len(methods))], who, 1+p.rng.IntN(60), id, seconds)
}

func (p *pair) nextSecond() {
	p.second++
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
}

// traffic sends up to the given number of commands to both clusters. A call may fail on either.
func (p *pair) traffic(most int, deploys bool) {
	for range p.rng.IntN(most + 1) {
		if deploys && p.rng.IntN(10) == 0 {
			p.version++
			p.real.deploy("market.lua", market(p.version, "0", "2"))
			p.clean.deploy("market.lua", market(p.version, "0", "2"))
		} else {
			call := p.randomCall()
			p.real.send(call)
			p.clean.send(call)
		}
		p.nextSecond()
	}
}

// badImport imports wrong rows, and then good ones among which one is wrong. It adds the first import and that row to o.
func (p *pair) badImport(o *Options) {
	rows := func(least int) (rows [][]any) {
		for range least + p.rng.IntN(3) {
			rows = append(rows, []any{string(rune('a' + p.rng.IntN(2))), 1 + p.rng.IntN(20)})
		}
		return rows
	}
	bad := p.real.importRows([]string{"market:add", "market:reset"}[p.rng.IntN(2)], rows(1)...)
	o.Imports = append(o.Imports, bad[p.rng.IntN(len(bad))])
	good := rows(2)
	wrong := p.rng.IntN(len(good))
	o.Indexes = append(o.Indexes, p.real.importRows("market:add", good...)[wrong])
	p.clean.importRows("market:add", slices.Delete(good, wrong, wrong+1)...)
}

// rerunDeclined adds --rerun for each call that stays without effect, since the clean cluster has run them all.
// It takes them in order, because one that takes effect may decide the fate of the next.
func (p *pair) rerunDeclined(o Options) Options {
	for {
		dry := o
		dry.DryRun = true
		report, _ := p.real.undo(dry)
		offered := rerunnable(report)
		if len(offered) == 0 || len(report.Blocks) > 0 {
			return o
		}
		o.RerunIndexes = append(slices.Clip(o.RerunIndexes), offered[0])
	}
}

// isIncomplete reports whether an undo has left calls or timers without effect that the clean cluster has run.
func isIncomplete(report *Report) bool {
	return slices.ContainsFunc(report.Differences, func(f Finding) bool { return f.Kind == undo.Declined || f.Kind == undo.Failed })
}

// mistake makes a random one, and returns the options that undo it.
func (p *pair) mistake() Options {
	defer p.nextSecond()
	chunks := []string{"market.orders = {}", "market.cents = {}", "market.cents.a, market.seen = 0, {}", "market.log = {'x', 'y'}", "market.cents = {a = 900, b = 900}"}
	switch p.rng.IntN(5) {
	case 0:
		return p.real.options(p.real.exec(chunks[p.rng.IntN(len(chunks))]))
	case 1:
		p.version += p.rng.IntN(2)
		corrected := market(p.version, "1", "2")
		o := p.real.options(p.real.deploy("market.lua", market(p.version, "7", "3")))
		p.clean.deploy("market.lua", corrected)
		p.nextSecond()
		p.traffic(4, false)
		o = fixing(o, p.real.deploy("market.lua", corrected))
		return o
	case 2:
		o := p.real.options()
		p.badImport(&o)
		return o
	case 3:
		o := p.real.options(p.real.callAs("job", "market:claim", "a", 1, "job"))
		p.declinedCall()
		return o
	}
	for {
		if index, err := p.real.send(p.randomCall()); err == nil {
			return p.real.options(index)
		}
	}
}

// Whenever an undo succeeds without a difference, the objects equal those of a cluster that never got the
// mistake, also after all timers have fired. So they do with --yes, once --rerun names every call that the
// report offers. Whenever it refuses, nothing has changed.
func TestUndoEqualsACleanCluster(t *testing.T) {
	effort.Long(t)
	seeds, repaired, refused := effort.Seeds(25, 50, 150), 0, 0
	imports, reruns := 0, 0
	for seed := range effort.EachSeed[int](t, seeds, seeds, seeds) {
		memnet.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			p := &pair{real: newScene(t, 1), clean: newScene(t, 1), rng: rand.New(rand.NewPCG(uint64(seed), 0)), version: 1}
			p.real.deploy("market.lua", market(1, "0", "1"))
			p.clean.deploy("market.lua", market(1, "0", "1"))
			p.nextSecond()
			p.traffic(4, true)
			o := p.mistake()
			p.traffic(14, true)
			before := p.real.read("market")
			report, err := p.real.undo(o)
			if err != nil {
				refused++
				p.real.expect("market", before)
				if len(report.Blocks)+len(report.Differences) == 0 {
					t.Errorf("the undo was refused without a finding: %v", err)
				}
				if len(rerunnable(report)) == 0 {
					return
				}
				o.Confirm = accept
				o = p.rerunDeclined(o)
				if report = p.tryUndo(o); report == nil || isIncomplete(report) {
					return
				}
			}
			if report.Duplicates > 0 { // the other cluster has run them
				return
			}
			if report.Index != 0 {
				repaired++
				imports += len(o.Imports)
				reruns += len(o.RerunIndexes)
			}
			p.real.expect("market:all()", p.clean.read("market:all()"))
			time.Sleep(9 * time.Second)
			p.real.expect("market:all()", p.clean.read("market:all()"))
		})
	}
	t.Logf("of %d undos, %d repaired something and %d were refused", seeds, repaired, refused)
	if !effort.SeedsChosen() && (repaired < seeds/5 || refused < seeds/5) {
		t.Errorf("expected at least a fifth of each")
	}
	if !effort.SeedsChosen() && (imports == 0 || reruns == 0) {
		t.Errorf("the repairs had %d imports and %d calls rerun by index, expected both", imports, reruns)
	}
}
