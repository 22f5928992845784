package undo

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/undo"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// jobMethods lists the methods that a runaway job calls. Each shows in the object whether it had an effect.
var jobMethods = []string{"market:add", "market:book", "market:once", "market:reset", "market:try", "market:withdraw"}

// runaway makes a job's calls on the real cluster, among other traffic. The job then repeats some of them. The
// clean cluster gets those as a corrected run or, if they are duplicates, only the ones that changed something.
func (p *pair) runaway(duplicates bool) Options {
	var calls [][]byte
	last := p.real.callAs("job", "market:withdraw", "a", 0, "r") // this cancels a timer
	for range 4 {
		who, id := string(rune('a'+p.rng.IntN(2))), string(rune('p'+p.rng.IntN(3)))
		call := p.real.encodeCall(jobMethods[p.rng.IntN(len(jobMethods))], who, 1+p.rng.IntN(20), id)
		index, err := p.real.sendAs("job", call)
		p.real.must(err)
		calls = append(calls, call)
		last = index
		p.traffic(1, false)
	}
	for _, call := range calls {
		before := p.real.read("market")
		p.real.sendAs("job", call)
		if !duplicates || p.real.read("market") != before {
			p.clean.send(call)
		}
	}
	o := p.real.selecting(1, last, "job", "")
	o.Confirm = accept
	o.AllChanges = true
	o.Rerun = jobMethods
	if duplicates {
		o.Skip = jobMethods
	}
	return o
}

// tryUndo returns the report of an undo, or nil if it was blocked and has changed nothing.
func (p *pair) tryUndo(o Options) *Report {
	defer p.nextSecond()
	before := p.real.read("market")
	report, err := p.real.undo(o)
	if len(report.Blocks) > 0 {
		p.real.expect("market", before)
		return nil
	}
	p.real.must(err)
	return report
}

// An undo of a range, with --yes and the right answer, gives the objects and timers of a cluster that never got
// those calls, unless it reports calls that stay without effect. So does a later undo that replays it.
func TestUndoOfARunEqualsACleanCluster(t *testing.T) {
	reached := map[string]int{}
	for seed := range max(effort.Pick(12, 40, 1000), *onlySeed+1) {
		if *onlySeed >= 0 && seed != *onlySeed {
			continue
		}
		memnet.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			p := &pair{real: newScene(t, 1), clean: newScene(t, 1), rng: rand.New(rand.NewPCG(uint64(seed), 1))}
			p.nextSecond()
			for _, s := range []*scene{p.real, p.clean} {
				s.deploy("market.lua", market(1, "0", "1"))
				s.exec(`market.cents = {a = 400, b = 400} market:order("a", 1, "p", 6.95) market:order("b", 2, "q", 9.95) market:order("a", 4, "r", 14.95)`)
			}
			replayed := seed%4 >= 2
			var older uint64
			if replayed {
				older = p.real.call("market:add", "a", 3)
			}
			o := p.runaway(seed%2 == 0)
			p.traffic(3, false)
			first := p.tryUndo(o)
			last := first
			if first != nil && replayed {
				p.traffic(6, false)
				o.Indexes = []uint64{older}
				last = p.tryUndo(o)
			}
			if last == nil || slices.ContainsFunc(last.Differences, func(f Finding) bool { return f.Kind == undo.Declined || f.Kind == undo.Failed }) {
				return
			}
			for what, n := range map[string]int{"reruns": first.Reruns, "duplicates": first.Duplicates, "restored timers": len(first.Restored)} {
				if n > 0 {
					reached[fmt.Sprintf("%s (replayed: %v)", what, replayed)]++
				}
			}
			for range 8 {
				p.real.expect("market:all()", p.clean.read("market:all()"))
				time.Sleep(2 * time.Second)
			}
		})
	}
	if *onlySeed < 0 && len(reached) < 6 {
		t.Errorf("the seeds reached %v, expected reruns, duplicates and restored timers, each with and without a later undo", reached)
	}
}
