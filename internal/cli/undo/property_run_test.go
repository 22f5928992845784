package undo

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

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
	p.real.callAs("job", "market:claim", "a", 1, "job")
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

// declinedCall sometimes makes a customer's call that is done already, because the job has used its id.
func (p *pair) declinedCall() {
	if p.rng.IntN(2) == 0 {
		call := p.real.encodeCall("market:claim", "b", 1+p.rng.IntN(20), "job")
		p.real.mustSend(call)
		p.clean.mustSend(call)
	}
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
// those calls, unless it reports calls that stay without effect. So does a later undo that replays it, with
// the arguments that it is told to add. Some also undo an import, and rerun calls by index.
func TestUndoOfARunEqualsACleanCluster(t *testing.T) {
	effort.Long(t)
	reached := map[string]int{}
	for seed := range effort.EachSeed[int](t, 12, 20, 150) {
		memnet.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			p := &pair{real: newScene(t, 1), clean: newScene(t, 1), rng: rand.New(rand.NewPCG(uint64(seed), 1))}
			p.nextSecond()
			for _, s := range []*scene{p.real, p.clean} {
				s.deploy("market.lua", market(1, "0", "1"))
				s.exec(`market.cents = {a = 400, b = 400} market:order("a", 1, "p", 6.95) market:order("b", 2, "q", 9.95) market:order("a", 4, "r", 14.95)`)
			}
			replayed := seed%4 >= 2
			older := p.real.options()
			if replayed {
				older.Indexes = []uint64{p.real.call("market:add", "a", 3)}
			}
			var imported Options
			if seed%3 == 0 {
				p.badImport(&imported)
			}
			o := p.runaway(seed%2 == 0)
			o.Indexes, o.Imports = imported.Indexes, imported.Imports
			p.declinedCall()
			p.traffic(3, false)
			o = p.rerunDeclined(o)
			first := p.tryUndo(o)
			last := first
			if first != nil && first.Index != 0 && replayed {
				p.traffic(6, false)
				older.Confirm, older.Rerun, older.Skip = accept, o.Rerun, o.Skip
				if len(o.Rerun)+len(o.Skip)+len(o.RerunIndexes) > 0 {
					older = p.real.adding(older, p.real.advised(older, "to this one: "))
				}
				last = p.tryUndo(p.rerunDeclined(older))
			} else if replayed {
				return
			}
			if last == nil || isIncomplete(last) {
				return
			}
			for what, n := range map[string]int{
				"reruns": first.Reruns - len(o.RerunIndexes), "reruns by index": len(o.RerunIndexes), "imports": len(o.Imports),
				"duplicates": first.Duplicates, "restored timers": len(first.Restored),
			} {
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
	if !effort.SeedsChosen() && len(reached) < 10 {
		t.Errorf("the seeds reached %v, expected both kinds of reruns, imports, duplicates and restored timers, each with and without a later undo", reached)
	}
}
