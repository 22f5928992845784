//go:build linux

package main

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
)

// A headline is a row of the README's table. Its cell lacks a system.
type headline struct {
	label string
	cell
}

var (
	headlineRows = []headline{
		{"counter, one request at a time", cell{row: row{counter, 1}}},
		{"transfers from 50 clients", cell{setup: ownConns, row: row{transfer, 50}}},
		{"transfers, 1,024 in flight", cell{row: row{transfer, 1024}}},
		{"90 % reads, 1,024 in flight", cell{row: row{mostReads, 1024}}},
		{"only reads, 1,024 in flight", cell{row: row{read, 1024}}},
	}
	headlineSystems = []system{syncshDeployed, etcdDeployed, syncsh1, redis1}
)

// isHeadline reports whether the README shows the cell.
func (c cell) isHeadline() bool {
	sameLoad := func(h headline) bool { return h.of(c.system) == c }
	return slices.Contains(headlineSystems, c.system) && slices.ContainsFunc(headlineRows, sameLoad)
}

// headlineRatios returns those of the README's ratios that were measured.
func (r *report) headlineRatios() (ratios []estimate) {
	for _, h := range headlineRows {
		for pair := range slices.Chunk(headlineSystems, 2) {
			if e := r.divide(sample.rate, h.of(pair[0]), h.of(pair[1])); e.rounds > 0 {
				ratios = append(ratios, e)
			}
		}
	}
	return ratios
}

// headlines returns the README's figures. It omits the single node's rates, because that node has
// other connections and another disk than the cluster, so the two don't compare.
func (r *report) headlines() string {
	var b strings.Builder
	caption := fmt.Sprintf("Writes are durable, there are %s accounts, and all servers and clients share %d cores. The clusters use encryption, and disks\n"+
		"with a simulated delay of %d ms. A ratio above 1 means that syncsh is faster.", thousands(r.accounts), runtime.NumCPU(), syncDelay.Milliseconds())
	if ratios := r.headlineRatios(); len(ratios) > 0 && ratios[0].rounds > 1 {
		caption += fmt.Sprintf(" Its standard error is typically %.0f %%.", typicalError(ratios))
	}
	head := []string{"workload", "three nodes, per second", "three nodes ÷ etcd", "one node ÷ Redis"}
	writeTable(&b, caption, 1, head, each(headlineRows, func(h headline) []string {
		times := func(ours, theirs system) string {
			e := r.divide(sample.rate, h.of(ours), h.of(theirs))
			if e.rounds == 0 {
				return ""
			}
			return number(e.ratio)
		}
		return []string{h.label, r.figure(r.rate, h.of(syncshDeployed)), times(syncshDeployed, etcdDeployed), times(syncsh1, redis1)}
	}))
	b.WriteString("\n")
	r.writeLosses(&b)
	return strings.TrimSpace(b.String()) + "\n"
}

// writeLosses writes the comparisons that rates don't show.
func (r *report) writeLosses(b *strings.Builder) {
	if r.objects != nil {
		ratios := each(r.objects, func(c objectCost) float64 { return ratio(c.ours, c.theirs) })
		fmt.Fprintf(b, "A call to a built-in object, such as a lock or a queue, typically takes %s times the CPU of its counterpart in Redis.\n", number(median(ratios)))
	}
	if r.records != nil {
		var ratios []float64
		for _, results := range r.records {
			for _, s := range []system{syncsh1, packedSyncsh} {
				ratios = append(ratios, ratio(results[s].atRest, results[redis1].atRest))
			}
		}
		fmt.Fprintf(b, "Records take %s to %s times as much memory as in Redis, depending on their shape and on how full the node is.\n",
			number(slices.Min(ratios)), number(slices.Max(ratios)))
	}
	if c := r.indexedCapacity; c != (capacity{}) {
		fmt.Fprintf(b, "In %d MiB, Tarantool holds %s times as many indexed rows as syncsh at its default quota. Using the disk, syncsh holds %s times as many as Tarantool.\n",
			capacityMiB, number(ratio(c.inMemory[1], c.inMemory[0])), number(ratio(c.usingDisk[0], c.usingDisk[1])))
	}
}
