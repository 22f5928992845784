//go:build linux

package main

import (
	"fmt"
	"maps"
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

// headlineCells returns those of the README's cells that were measured.
func (r *report) headlineCells() []cell {
	cells := slices.Collect(maps.Keys(r.samples))
	return slices.DeleteFunc(cells, func(c cell) bool { return !c.isHeadline() })
}

// headlines returns the README's figures. Clusters and single nodes have a table each, because they
// have different numbers of connections, and so don't compare with each other.
func (r *report) headlines() string {
	var b strings.Builder
	fmt.Fprintf(&b, "These are operations per second, with durable writes and %s accounts. All servers and their Go clients share %d cores.\n",
		thousands(r.accounts), runtime.NumCPU())
	if noise := each(r.headlineCells(), r.noise); len(noise) > 0 && r.rounds > 1 {
		fmt.Fprintf(&b, "The standard error is typically %.0f %%, and %s marks a tie.\n", 100*median(noise), tieMark)
	}
	deployed := fmt.Sprintf("Three nodes as deployed, with encryption and a simulated disk delay of %d ms for each sync.\n"+
		"The 1,024 requests come from three clients, one at each node:", syncDelay.Milliseconds())
	r.writeHeadlineRates(&b, deployed, syncshDeployed, etcdDeployed)
	r.writeHeadlineRates(&b, "One node on a local disk, without encryption. The 1,024 requests come from one client:", syncsh1, redis1)
	b.WriteString("\n")
	r.writeHeadlineMemory(&b)
	return strings.TrimSpace(b.String()) + "\n"
}

func (r *report) writeHeadlineRates(b *strings.Builder, caption string, ours, theirs system) {
	writeTable(b, caption, 1, []string{"workload", string(ours), string(theirs)}, each(headlineRows, func(h headline) []string {
		rate := r.figure(r.rate, h.of(ours))
		if r.against(h.of(ours), h.of(theirs)) == tie {
			rate = tieMark + " " + rate
		}
		return []string{h.label, rate, r.figure(r.rate, h.of(theirs))}
	}))
}

func (r *report) writeHeadlineMemory(b *strings.Builder) {
	if r.records == nil {
		return
	}
	flat, nested := r.records[datasets[0]], r.records[datasets[len(datasets)-1]]
	atRest := func(results map[system]recordsResult, s system) string {
		return number(ratio(results[s].atRest, results[redis1].atRest))
	}
	cpu := func(results map[system]recordsResult) string {
		return number(ratio(results[packedSyncsh].updateCPU, results[syncsh1].updateCPU))
	}
	fmt.Fprintf(b, "At rest after updates, unpacked flat records take %s times the resident memory that Redis needs, and nested ones %s times.\n",
		atRest(flat, syncsh1), atRest(nested, syncsh1))
	fmt.Fprintf(b, "Packed, they take %s and %s times, and an update takes %s and %s times the CPU of an unpacked one.\n",
		atRest(flat, packedSyncsh), atRest(nested, packedSyncsh), cpu(flat), cpu(nested))
}
