//go:build linux

package main

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
)

// headlines returns the README's figures.
func (r *report) headlines() string {
	var b strings.Builder
	r.writeHeadlineRates(&b)
	b.WriteString("\n")
	r.writeHeadlineTails(&b)
	r.writeHeadlineRatios(&b)
	return strings.TrimSpace(b.String()) + "\n"
}

func (r *report) writeHeadlineRates(b *strings.Builder) {
	single := cell{row: row{counter, 1}}
	columns := slices.DeleteFunc([]system{syncshDeployed, etcdDeployed, syncsh1, redis1}, func(s system) bool { return r.samples[single.of(s)] == nil })
	line := func(label string, at cell) []string {
		return append([]string{label}, each(columns, func(s system) string { return r.figure(r.rate, at.of(s)) })...)
	}
	caption := fmt.Sprintf("Operations per second, with durable writes and %s accounts. *As deployed* means three nodes with encryption, clients at\n"+
		"every node, and a simulated disk delay of %d ms for each sync. The single nodes have a local disk and no encryption.\n"+
		"All servers and their Go clients share %d cores.", number(float64(r.accounts)), syncDelay.Milliseconds(), runtime.NumCPU())
	writeTable(b, caption, 1,
		append([]string{"workload"}, each(columns, func(s system) string { return string(s) })...), [][]string{
			line("counter, one request at a time", single),
			line("transfers from 50 clients", cell{setup: ownConns, row: row{transfer, 50}}),
			line("transfers, 1,024 in flight", cell{row: row{transfer, 1024}}),
			line("90 % reads, 1,024 in flight", cell{row: row{mostReads, 1024}}),
			line("only reads, 1,024 in flight", cell{row: row{read, 1024}}),
		})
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
		fmt.Fprintf(b, "- On [order entry](examples/orders/), one node has %s times the rate of %s, and needs %s times its CPU time and %s times its memory.\n",
			number(ratio(ours.rate, theirs.rate)), theirs.version, number(ratio(ours.cpu, theirs.cpu)), number(ratio(ours.resident, theirs.resident)))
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
