package main

import (
	"math/rand/v2"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/raft"
)

// scout precedes works[0]. At random, it has the member try some of its queued entries, as a node does that waits for
// its disk. Only members with a spilled state run anything, and their digests must still agree with the others'.
//
// What a scout finds depends on the cache of pages, so scouting must not affect the seed's random choices.
func (m *member) scout(works []replica.Work) {
	const worksMax = 4
	if works[0].Kind != replica.WorkApply {
		return
	}
	random := rand.New(rand.NewPCG(m.w.seed, uint64(works[0].Entry.Index)<<16^uint64(m.id)))
	if random.IntN(2) == 0 {
		return
	}
	var entries []raft.Entry
	for _, w := range works[:1+random.IntN(min(len(works), worksMax))] {
		if w.Kind == replica.WorkApply {
			entries = append(entries, w.Entry)
		}
	}
	if m.Applier.Scout(entries) {
		m.w.stats.Scoutings++
	}
}
