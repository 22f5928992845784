package history

import (
	"cmp"

	"github.com/syncsh/syncsh/raft"
)

// progressEveryDefault is the number of indexes between two calls of Past.Progress.
const progressEveryDefault = 1 << 12

// progress is the state behind Past.Progress.
type progress struct {
	done, total uint64
	countsItems bool // done and total are not log indexes
}

// CountIndexes makes Progress follow each replay, as it does at first.
func (p *Past) CountIndexes() { p.countsItems = false }

// CountItems makes Progress follow some items, such as sampled calls, instead of the replays.
func (p *Past) CountItems(items int) {
	p.done = 0
	p.total = uint64(items)
	p.countsItems = true
	p.reportProgress()
}

// FinishItem reports that one of the items of CountItems is done.
func (p *Past) FinishItem() {
	p.done++
	p.reportProgress()
}

// Expect starts a replay of n indexes.
func (p *Past) Expect(n uint64) {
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
