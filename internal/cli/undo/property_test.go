package undo

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// market returns a script whose methods depend on the state in many ways, but not on the index, the time or
// random numbers, which differ between two clusters. So do the timer ids, which it keeps apart.
func market(version int, fee, scale string) string {
	return fmt.Sprintf(`
local Market = object("market", {version = %d})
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

// mistake makes a random one, and returns the options that undo it.
func (p *pair) mistake() Options {
	defer p.nextSecond()
	chunks := []string{"market.orders = {}", "market.cents = {}", "market.cents.a, market.seen = 0, {}", "market.log = {'x', 'y'}", "market.cents = {a = 900, b = 900}"}
	switch p.rng.IntN(3) {
	case 0:
		return p.real.options(p.real.exec(chunks[p.rng.IntN(len(chunks))]))
	case 1:
		p.version += p.rng.IntN(2)
		corrected := market(p.version, "1", "2")
		o := p.real.options(p.real.deploy("market.lua", market(p.version, "7", "3")))
		p.clean.deploy("market.lua", corrected)
		p.nextSecond()
		p.traffic(4, false)
		o.Fix = p.real.deploy("market.lua", corrected)
		return o
	}
	for {
		if index, err := p.real.send(p.randomCall()); err == nil {
			return p.real.options(index)
		}
	}
}

var onlySeed = flag.Int("seed", -1, "run the property tests with this seed only")

// Whenever an undo succeeds without a difference, the objects equal those of a cluster that never got the
// mistake, also after all timers have fired. Whenever it refuses, nothing has changed.
func TestUndoEqualsACleanCluster(t *testing.T) {
	seeds, repaired, refused := effort.Pick(25, 100, 1000), 0, 0
	for seed := range max(seeds, *onlySeed+1) {
		if *onlySeed >= 0 && seed != *onlySeed {
			continue
		}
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
				return
			}
			if report.Duplicates > 0 { // the other cluster has run them
				return
			}
			if report.Index != 0 {
				repaired++
			}
			p.real.expect("market:all()", p.clean.read("market:all()"))
			time.Sleep(9 * time.Second)
			p.real.expect("market:all()", p.clean.read("market:all()"))
		})
	}
	t.Logf("of %d undos, %d repaired something and %d were refused", seeds, repaired, refused)
	if *onlySeed < 0 && (repaired < seeds/5 || refused < seeds/5) {
		t.Errorf("expected at least a fifth of each")
	}
}
