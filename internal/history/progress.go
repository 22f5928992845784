package history

import (
	"cmp"

	"github.com/syncsh/syncsh/raft"
)

// progressEveryDefault is the number of indexes between two calls of Past.Progress.
const progressEveryDefault = 1 << 12

// A Pass is a part of a rehearsal, for which Past.Progress starts from zero.
type Pass struct {
	Task string // such as "compare calls"
	// Script is the edited script that is being rehearsed alone, if any. It is the Number-th of so many Scripts.
	Script          string
	Number, Scripts int
}

// progress is the state behind Past.Progress.
type progress struct {
	pass        Pass
	done, total uint64
	countsItems bool // done and total are not log indexes
}

// beginPass starts a pass of a rehearsal that replays the log at most once.
func (p *Past) beginPass(task string) {
	p.pass.Task = task
	p.countsItems = false
	if p.BeginsPass != nil {
		p.BeginsPass(p.pass)
	}
}

// beginItems starts a pass whose time goes into some items, such as sampled calls. Its replays report no progress.
func (p *Past) beginItems(task string, items int) {
	p.beginPass(task)
	p.expect(uint64(items))
	p.countsItems = true
	p.reportProgress()
}

func (p *Past) finishItem() {
	p.done++
	p.reportProgress()
}

// expect starts a replay of n indexes.
func (p *Past) expect(n uint64) {
	if !p.countsItems {
		p.done = 0
		p.total = n
	}
}

func (p *Past) played(e raft.Entry) {
	if p.countsItems {
		return
	}
	n := uint64(e.Span)
	if e.Skips() { // it takes no time
		p.total -= min(n, p.total)
		return
	}
	step := cmp.Or(p.ProgressEvery, progressEveryDefault)
	before := p.done
	p.done += n
	if before/step != p.done/step {
		p.reportProgress()
	}
}

func (p *Past) reportProgress() {
	if p.Progress != nil {
		p.Progress(min(p.done, p.total), p.total)
	}
}
