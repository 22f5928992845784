//go:build linux

package main

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
)

// A headline is a row of the README's tables. Its cell lacks a system.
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

// headlines returns the README's figures. Clusters and single nodes have a table each, because they
// have different numbers of connections, and so don't compare with each other.
func (r *report) headlines() string {
	var b strings.Builder
	fmt.Fprintf(&b, "These are operations per second, with durable writes and %s accounts. All servers and their Go clients share %d cores.\n",
		thousands(r.accounts), runtime.NumCPU())
	deployed := fmt.Sprintf("Three nodes as deployed, with encryption and a simulated disk delay of %d ms for each sync.\n"+
		"The 1,024 requests come from three clients, one at each node:", syncDelay.Milliseconds())
	r.writeHeadlineRates(&b, deployed, syncshDeployed, etcdDeployed)
	r.writeHeadlineRates(&b, "One node on a local disk, without encryption. The 1,024 requests come from one client:", syncsh1, redis1)
	b.WriteString("\n")
	r.writeHeadlineTails(&b)
	r.writeHeadlineRatios(&b)
	return strings.TrimSpace(b.String()) + "\n"
}

func (r *report) writeHeadlineRates(b *strings.Builder, caption string, ours, theirs system) {
	writeTable(b, caption, 1, []string{"workload", string(ours), string(theirs)}, each(headlineRows, func(h headline) []string {
		return []string{h.label, r.figure(r.rate, h.of(ours)), r.figure(r.rate, h.of(theirs))}
	}))
}

// multiple puts the ratio of two figures into the words that precede a noun: "1.9 times the" or "the same".
func multiple(ours, theirs float64) string {
	factor := ratio(ours, theirs)
	if printed(factor) == 1 {
		return "the same"
	}
	return number(factor) + " times the"
}

// writeHeadlineTails quotes each system's slowest write. A percentile of all rows together would
// depend on how long each event happened to last.
func (r *report) writeHeadlineTails(b *strings.Builder) {
	if r.tails == nil {
		return
	}
	slowest := func(s system) string { return number(slices.Max(r.tails[s][r.tails[s].worst()])) }
	fmt.Fprintf(b, "- Under a steady load with snapshots and backups, one node's slowest write takes %s ms, and that of Redis %s ms.\n",
		slowest(syncsh1), slowest(redis1))
}

// writeHeadlineRatios sums up each of the other tables in an item of a list.
func (r *report) writeHeadlineRatios(b *strings.Builder) {
	if r.orders != nil {
		ours, theirs := r.orders[0], r.orders[1]
		fmt.Fprintf(b, "- Compared with %s on [order entry](examples/orders/), one node has %s rate, and needs %s CPU time and %s memory.\n",
			theirs.version, multiple(ours.rate, theirs.rate), multiple(ours.cpu, theirs.cpu), multiple(ours.resident, theirs.resident))
		b.WriteString("  The workload is derived from TPC-C, but these are not TPC-C results.\n")
	}
	if r.objects != nil {
		ratios := each(r.objects, func(c objectCost) float64 { return ratio(c.ours, c.theirs) })
		fmt.Fprintf(b, "- A call of a built-in object takes %s to %s times the CPU time of its counterpart in Redis.\n",
			number(slices.Min(ratios)), number(slices.Max(ratios)))
	}
	if r.records != nil {
		atRest := func(d *dataset) string {
			return number(ratio(r.records[d][syncsh1].atRest, r.records[d][redis1].atRest))
		}
		fmt.Fprintf(b, "- At rest after updates, flat records take %s times the memory that Redis needs, and nested ones %s times.\n",
			atRest(datasets[0]), atRest(datasets[len(datasets)-1]))
	}
	if r.lua != nil {
		fmt.Fprintf(b, "- Lua methods take about %s times as long as in lua5.1.\n", number(r.luaRatio()))
	}
}
