//go:build linux

package main

import (
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// system is the name of a benchmarked system, as shown in a column heading.
type system string

const (
	syncsh3      system = "syncsh, 3 nodes"
	etcd3        system = "etcd, 3 nodes"
	syncsh1      system = "syncsh, 1 node"
	redis1       system = "Redis, 1 node"
	syncshPython system = "syncsh from Python, 3 nodes"
	pySyncObj3   system = "PySyncObj, 3 nodes"
)

// systems lists each syncsh configuration, followed by the most similar other system.
var systems = []system{syncsh3, etcd3, syncsh1, redis1, syncshPython, pySyncObj3}

const chartFile = "compare.svg"

// marks returns the lines that enclose the part of a page that a make target writes.
func marks(target string) (begin, end string) {
	return "<!-- begin: written by make " + target + " -->\n", "<!-- end: written by make " + target + " -->\n"
}

type report struct {
	options
	host     string
	versions []string
	skipped  []string
	orders   []ordersResult // of syncsh and Tarantool
	indexes  [][]string     // lines of their table
	records  map[*dataset]map[system]recordsResult
	tails    map[system]tails
	objects  []objectCost
	clients  []clientCosts
	samples  map[cell][]sample      // one sample per round
	lua      map[string][]luaSample // by method, one per round

	capacities      [][]string // lines of their table
	indexedCapacity capacity
}

// skip reports whether err means that a system is not installed, and records that in the
// report.
func (r *report) skip(err error) bool {
	if !errors.Is(err, errMissing) {
		return false
	}
	if !slices.Contains(r.skipped, err.Error()) {
		log.Print(err)
		r.skipped = append(r.skipped, err.Error())
	}
	return true
}

// measured reports whether a system has a figure in the main table.
func (r *report) measured(s system) bool {
	return slices.ContainsFunc(rows, func(at row) bool { return r.samples[cell{system: s, row: at}] != nil })
}

// total adds up a cell's rounds. A median would hide the rounds with a snapshot or a garbage
// collection, which users do pay for.
func (r *report) total(c cell) (sum sample) {
	for _, s := range r.samples[c] {
		sum.Ops = sum.Ops + s.Ops
		sum.Seconds = sum.Seconds + s.Seconds
		sum.CPU = sum.CPU + s.CPU
	}
	return sum
}

func (r *report) rate(c cell) float64 { return r.total(c).rate() }

func (r *report) cpu(c cell) float64 { return r.total(c).cpu() }

func (r *report) markdown() string {
	var b strings.Builder
	var versions []string
	for _, v := range r.versions {
		if !slices.Contains(versions, v) {
			versions = append(versions, v)
		}
	}
	fmt.Fprintf(&b, "- Host: %s.\n- Versions: %s.\n", r.host, strings.Join(versions, ", "))
	fmt.Fprintf(&b, "- Run: %s, %s accounts, rounds: %d.", time.Now().Format(time.DateOnly), thousands(r.accounts), r.rounds)
	b.WriteString("\n")
	if ratios := r.headlineRatios(); len(ratios) > 0 && ratios[0].rounds > 1 {
		fmt.Fprintf(&b, "- The README's ratios had %d rounds. Their standard error is typically %.1f %%.\n", ratios[0].rounds, typicalError(ratios))
	}
	for _, line := range r.skipped {
		fmt.Fprintf(&b, "- %s.\n", line)
	}
	r.writeDeployed(&b)
	if r.page != "" {
		fmt.Fprintf(&b, "\n![Operations per second by workload and system](%s)\n", chartFile)
	}
	r.writeRates(&b)
	r.writeConnections(&b)
	r.writeClients(&b)
	r.writeObservers(&b)
	r.writeOrders(&b)
	r.writeIndexes(&b)
	r.writeCapacities(&b)
	r.writeRecords(&b)
	r.writeTails(&b)
	r.writeObjects(&b)
	r.writeLua(&b)
	return b.String()
}

// writeTable writes a caption and a table of figures. It omits lines in which all but the
// given number of label columns are empty, and writes nothing if no line is left.
func writeTable(b *strings.Builder, caption string, labels int, head []string, lines [][]string) {
	lines = slices.DeleteFunc(lines, func(line []string) bool { return strings.Join(line[labels:], "") == "" })
	if len(lines) == 0 {
		return
	}
	if caption != "" {
		fmt.Fprintf(b, "\n%s\n", caption)
	}
	fmt.Fprintf(b, "\n| %s |\n|---|%s\n", strings.Join(head, " | "), strings.Repeat("--:|", len(head)-1))
	for _, line := range lines {
		fmt.Fprintf(b, "| %s |\n", strings.Join(line, " | "))
	}
}

// figure formats a figure of a cell, or returns "" if the cell was not measured.
func (r *report) figure(of func(cell) float64, c cell) string {
	if r.samples[c] == nil {
		return ""
	}
	return number(of(c))
}

// rateAndLatency formats a cell's throughput with its 99th percentile of latency.
func (r *report) rateAndLatency(c cell) string {
	if r.samples[c] == nil {
		return ""
	}
	return fmt.Sprintf("%s (%s)", number(r.rate(c)), number(median(each(r.samples[c], func(s sample) float64 { return s.P99 * 1e3 }))))
}

// ratio divides two figures as they are printed, so that a reader gets the same result.
func ratio(a, b float64) float64 { return printed(a) / printed(b) }

// compared returns a line of a table: the labels, two figures and their ratio.
func compared(ours, theirs float64, labels ...string) []string {
	return append(labels, number(ours), number(theirs), number(ratio(ours, theirs)))
}

func printed(v float64) float64 {
	f, _ := strconv.ParseFloat(strings.ReplaceAll(number(v), ",", ""), 64) // number's result is valid
	return f
}

// writeRates writes a table for each configuration of syncsh, beside the system that it is compared with.
func (r *report) writeRates(b *strings.Builder) {
	caption := "On the host's own disk, without encryption. Operations per second, with the 99th percentile of latency in milliseconds:"
	for pair := range slices.Chunk(systems, 2) {
		if !slices.ContainsFunc(pair, r.measured) {
			continue
		}
		head := []string{"workload", "in flight", string(pair[0]), string(pair[1]), "ratio"}
		writeTable(b, caption, 2, head, each(rows, func(at row) []string {
			ours, theirs := cell{system: pair[0], row: at}, cell{system: pair[1], row: at}
			return []string{string(at.workload), thousands(at.inFlight),
				r.rateAndLatency(ours), r.rateAndLatency(theirs), r.relative(sample.rate, ours, theirs)}
		}))
		caption = ""
	}
}

func (r *report) writeConnections(b *strings.Builder) {
	native, redis := connectionsTrial[0], connectionsTrial[1]
	writeTable(b, fmt.Sprintf("Transfers from %d connections, with one request in flight on each:", native.inFlight), 1,
		[]string{"server", "per second (p99 in ms)", "÷ Redis", "server CPU per transfer, µs", "÷ syncsh's native protocol"},
		each(connectionsTrial, func(c cell) []string {
			return []string{fmt.Sprint(c.system, ", ", c.setup), r.rateAndLatency(c), r.relative(sample.rate, c, redis), r.figure(r.cpu, c), r.relative(sample.cpu, c, native)}
		}))
}

func (r *report) writeObservers(b *strings.Builder) {
	writeTable(b, "The transfers on one syncsh node while another client follows a value that they don't change, relative to those without one:", 1,
		[]string{"transfers", "per second", "server CPU per transfer"},
		each(observed, func(c cell) []string {
			return []string{string(c.setup), r.relative(sample.rate, c, unobserved), r.relative(sample.cpu, c, unobserved)}
		}))
}

func (r *report) writeRecords(b *strings.Builder) {
	if r.records == nil {
		return
	}
	title := func(d *dataset) string { return thousands(d.size(r.accounts)) + " " + d.title }
	ours, theirs := r.records[datasets[0]][syncsh1], r.records[datasets[0]][redis1]
	writeTable(b, fmt.Sprintf("Restart of one node with %s. A ratio above 1 means that syncsh needs more:", title(datasets[0])), 1,
		[]string{"records", "syncsh", "Redis", "ratio"}, [][]string{
			compared(median(ours.elapsed), median(theirs.elapsed), "restart just after a snapshot, s"),
			compared(median(ours.cpu), median(theirs.cpu), "CPU time of that restart, s"),
			compared(ours.withLog, theirs.withLog, "restart just before the next snapshot, s"),
		})
	var lines [][]string
	for _, d := range datasets {
		if r.records[d] == nil {
			continue
		}
		unpacked, packed, redis := r.records[d][syncsh1], r.records[d][packedSyncsh], r.records[d][redis1]
		line := func(data, figure string, of func(recordsResult) float64) []string {
			return []string{data, figure, number(of(unpacked)), number(of(packed)), number(of(redis))}
		}
		lines = append(lines,
			line(title(d), "at rest after updates", func(r recordsResult) float64 { return r.atRest }),
			line("", "peak during updates", func(r recordsResult) float64 { return r.updating }),
			line("", "peak while inserting", func(r recordsResult) float64 { return r.inserting }),
			line("", "after a restart", func(r recordsResult) float64 { return median(r.resident) }),
			line("", "CPU per update, µs", func(r recordsResult) float64 { return r.updateCPU }))
	}
	writeTable(b, "Resident memory of one node in MiB, and what an update costs:", 2,
		[]string{"data", "figure", "syncsh, unpacked", "packed", "Redis"}, lines)
}

// luaTimes returns the mean times of a method in milliseconds.
func (r *report) luaTimes(method string) (ours, theirs float64) {
	rounds := r.lua[method]
	for _, s := range rounds {
		ours += 1e3 * s.syncsh / float64(len(rounds))
		theirs += 1e3 * s.reference / float64(len(rounds))
	}
	return ours, theirs
}

// luaRatio returns the geometric mean of the methods' ratios.
func (r *report) luaRatio() float64 {
	logSum := 0.0
	for _, method := range luaMethods {
		logSum += math.Log(ratio(r.luaTimes(method)))
	}
	return math.Exp(logSum / float64(len(luaMethods)))
}

func (r *report) writeLua(b *strings.Builder) {
	if r.lua == nil {
		return
	}
	lines := each(luaMethods, func(method string) []string {
		ours, theirs := r.luaTimes(method)
		return compared(ours, theirs, "`"+method+"`")
	})
	writeTable(b, "CPU time of a Lua method in milliseconds. A ratio above 1 means that syncsh is slower:", 1,
		[]string{"method", "syncsh", "lua5.1", "ratio"}, append(lines, []string{"geometric mean", "", "", number(r.luaRatio())}))
}

// write updates the page, the chart next to it and the README, if the options name them.
func (r *report) write() error {
	if r.page != "" {
		if err := replaceGenerated(r.page, "compare", r.markdown()); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(filepath.Dir(r.page), chartFile), []byte(r.chart()), 0o644); err != nil {
			return err
		}
	}
	if r.readme == "" {
		return nil
	}
	return replaceGenerated(r.readme, "compare", r.headlines())
}

// replaceGenerated replaces the part of a page that a make target writes.
func replaceGenerated(page, target, part string) error {
	beginMark, endMark := marks(target)
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(text), beginMark)
	_, after, ok := strings.Cut(rest, endMark)
	if !ok {
		return fmt.Errorf("%s lacks the lines %q and %q", page, beginMark, endMark)
	}
	return os.WriteFile(page, []byte(before+beginMark+"\n"+part+"\n"+endMark+after), 0o644)
}

// number formats v > 0 with two significant digits. The noise of a measurement hides a third.
func number(v float64) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'e', 1, 64), 64) // FormatFloat's result is valid
	if rounded >= 10 {
		return thousands(int(rounded))
	}
	exponent := int(math.Floor(math.Log10(rounded)))
	return strconv.FormatFloat(rounded, 'f', 1-exponent, 64)
}

func thousands(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
}

func each[T, U any](values []T, f func(T) U) []U {
	out := make([]U, len(values))
	for i, v := range values {
		out[i] = f(v)
	}
	return out
}
