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

// matchups are the pairs whose ratio is reported.
var matchups = [][2]system{{syncsh3, etcd3}, {syncsh1, redis1}, {syncsh3, redis1}, {syncshPython, pySyncObj3}}

// The generated part of the page lies between these lines.
const (
	beginMark = "<!-- begin: written by make compare -->\n"
	endMark   = "<!-- end: written by make compare -->\n"
	chartFile = "compare.svg"
)

type cell struct {
	system   system
	workload workload
	inFlight int
}

type report struct {
	options
	host      string
	versions  []string
	skipped   []string
	completed int                    // number of completed rounds
	samples   map[cell][]sample      // one sample per round
	lua       map[string][]luaSample // by method, one per round
}

// skip reports whether err means that a system is not installed, and records that in the
// report.
func (r *report) skip(err error) bool {
	if !errors.Is(err, errMissing) {
		return false
	}
	log.Print(err)
	r.skipped = append(r.skipped, err.Error())
	return true
}

func (r *report) measured(s system) bool { return r.samples[cell{s, counter, 1}] != nil }

func (r *report) rate(c cell) float64 { return median(each(r.samples[c], sample.rate)) }

// ratio computes the pair's ratio in each round and returns the median. Comparing within a
// round cancels drift in the host's speed.
func (r *report) ratio(pair [2]system, w workload, n int) float64 {
	ratios := each(r.samples[cell{pair[0], w, n}], sample.rate)
	for i, peer := range r.samples[cell{pair[1], w, n}] {
		ratios[i] /= peer.rate()
	}
	return median(ratios)
}

func (r *report) markdown() string {
	var b strings.Builder
	var versions []string
	for _, v := range r.versions {
		if !slices.Contains(versions, v) {
			versions = append(versions, v)
		}
	}
	var spreads []float64
	for _, samples := range r.samples {
		rates := each(samples, sample.rate)
		spreads = append(spreads, 100*(slices.Max(rates)-slices.Min(rates))/median(rates))
	}
	fmt.Fprintf(&b, "- Host: %s.\n- Versions: %s.\n", r.host, strings.Join(versions, ", "))
	fmt.Fprintf(&b, "- Run: %s, %s accounts, median of %d × %v. A cell's fastest and slowest rounds typically differ by %.0f %%, at most by %.0f %%.\n",
		time.Now().Format(time.DateOnly), number(float64(r.accounts)), r.completed, r.duration, median(spreads), slices.Max(spreads))
	for _, line := range r.skipped {
		fmt.Fprintf(&b, "- %s.\n", line)
	}
	fmt.Fprintf(&b, "\n![Operations per second by workload and requests in flight](%s)\n", chartFile)
	r.writeRates(&b)
	r.writeRatios(&b)
	r.writeLua(&b)
	return b.String()
}

func (r *report) writeRates(b *strings.Builder) {
	columns := slices.DeleteFunc(slices.Clone(systems), func(s system) bool { return !r.measured(s) })
	b.WriteString("\nOperations per second, with the 99th percentile of latency in milliseconds:\n\n")
	writeGrid(b, each(columns, func(s system) string { return string(s) }), func(i int, w workload, n int) string {
		c := cell{columns[i], w, n}
		if !c.system.has(w) {
			return ""
		}
		return fmt.Sprintf("%s (%s)", number(r.rate(c)), number(median(each(r.samples[c], func(s sample) float64 { return s.P99 * 1e3 }))))
	})
}

func (r *report) writeRatios(b *strings.Builder) {
	pairs := slices.DeleteFunc(slices.Clone(matchups), func(p [2]system) bool { return !r.measured(p[0]) || !r.measured(p[1]) })
	if len(pairs) == 0 {
		return
	}
	b.WriteString("\nThroughput of syncsh relative to each peer. **Bold** marks where syncsh loses:\n\n")
	writeGrid(b, each(pairs, func(p [2]system) string { return string(p[0] + " ÷ " + p[1]) }), func(i int, w workload, n int) string {
		if !pairs[i][0].has(w) || !pairs[i][1].has(w) {
			return ""
		}
		ratio := r.ratio(pairs[i], w, n)
		if ratio < 1 {
			return "**" + number(ratio) + "**"
		}
		return number(ratio)
	})
}

// writeGrid writes a table with a row for each workload and number of requests in flight.
func writeGrid(b *strings.Builder, columns []string, value func(column int, w workload, n int) string) {
	fmt.Fprintf(b, "| workload | in flight | %s |\n|---|%s\n", strings.Join(columns, " | "), strings.Repeat("--:|", 1+len(columns)))
	for _, w := range workloads {
		for _, n := range inFlight {
			fmt.Fprintf(b, "| %s | %s |", w, thousands(n))
			for i := range columns {
				fmt.Fprintf(b, " %s |", value(i, w, n))
			}
			b.WriteString("\n")
		}
	}
}

func (r *report) writeLua(b *strings.Builder) {
	if r.lua == nil {
		return
	}
	b.WriteString("\nCPU time of a Lua method in milliseconds. A ratio above 1 means that syncsh is slower:\n\n")
	b.WriteString("| method | syncsh | lua5.1 | ratio |\n|---|--:|--:|--:|\n")
	logSum := 0.0
	for _, method := range luaMethods {
		of := func(f func(luaSample) float64) float64 { return median(each(r.lua[method], f)) }
		ratio := of(func(s luaSample) float64 { return s.syncsh / s.reference })
		logSum += math.Log(ratio)
		fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", method,
			number(of(func(s luaSample) float64 { return s.syncsh * 1e3 })), number(of(func(s luaSample) float64 { return s.reference * 1e3 })), number(ratio))
	}
	fmt.Fprintf(b, "| geometric mean | | | %s |\n", number(math.Exp(logSum/float64(len(luaMethods)))))
}

// write replaces the generated part of a page, and writes the chart next to it.
func (r *report) write(page string) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(text), beginMark)
	_, after, ok := strings.Cut(rest, endMark)
	if !ok {
		return fmt.Errorf("%s lacks the lines %q and %q", page, beginMark, endMark)
	}
	if err := os.WriteFile(filepath.Join(filepath.Dir(page), chartFile), []byte(r.chart()), 0o644); err != nil {
		return err
	}
	return os.WriteFile(page, []byte(before+beginMark+"\n"+r.markdown()+"\n"+endMark+after), 0o644)
}

// number formats v > 0 with two significant digits, or with three if v >= 100.
func number(v float64) string {
	exponent := int(math.Floor(math.Log10(v)))
	if exponent < 2 {
		return strconv.FormatFloat(v, 'f', 1-exponent, 64)
	}
	unit := math.Pow10(exponent - 2)
	return thousands(int(math.Round(v/unit) * unit))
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
