//go:build linux

package main

import (
	"context"
	"encoding/xml"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// memoryBank is an in-memory fake of a benchmarked system. It acknowledges every write, but if
// loseWriteOf names a workload, it silently discards that workload's first write.
type memoryBank struct {
	mu          sync.Mutex
	counter     int64
	reads       int64
	balances    map[string]int64
	loseWriteOf workload
}

func (b *memoryBank) write(w workload, apply func()) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.loseWriteOf == w {
		b.loseWriteOf = ""
	} else {
		apply()
	}
	return nil
}

func (b *memoryBank) increment(context.Context) error {
	return b.write(counter, func() { b.counter++ })
}

func (b *memoryBank) transfer(_ context.Context, from, to string, amount int64) error {
	return b.write(transfer, func() { b.balances[from] -= amount; b.balances[to] += amount })
}

func (b *memoryBank) balance(_ context.Context, account string) (int64, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reads++
	return b.balances[account], nil
}

func (b *memoryBank) count(context.Context) (int64, error) { return b.counter, nil }

func (b *memoryBank) open(_ context.Context, first, end int) error {
	for i := first; i < end; i++ {
		b.balances[accountName(i)] = openingBalance
	}
	return nil
}

func (b *memoryBank) audit(_ context.Context, first, end int) (sum int64, _ error) {
	for i := first; i < end; i++ {
		sum += b.balances[accountName(i)] * weight(i)
	}
	return sum, nil
}

func TestVerifyDetectsOneLostWrite(t *testing.T) {
	const accounts = 100
	for lose, want := range map[workload]string{"": "", counter: "the counter is", transfer: "the checksum"} {
		b := &memoryBank{balances: map[string]int64{}, loseWriteOf: lose}
		c := &cluster{ledger: b}
		if err := c.openAccounts(t.Context(), accounts); err != nil {
			t.Fatal(err)
		}
		for _, w := range []workload{counter, transfer, halfReads, read} {
			s, err := goDriver(syncsh1, "", b).run(t.Context(), load{Workload: w, InFlight: 16, Seconds: 0.01, Accounts: accounts})
			if err != nil {
				t.Fatal(err)
			}
			c.record(w, s)
		}
		if err := c.verify(t.Context(), accounts); (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("losing %q: got %v, want %q", lose, err, want)
		}
	}
}

func TestWorkloadsReadTheirShare(t *testing.T) {
	// With this many requests, the tolerance below is ten standard deviations, so the test does not
	// fail by chance.
	const requests = 10_000
	for w, percent := range map[workload]int64{transfer: 0, halfReads: 50, mostReads: 90, read: 100} {
		b := &memoryBank{balances: map[string]int64{}}
		b.open(t.Context(), 0, 10)
		for range requests {
			if _, err := request(t.Context(), b, load{Workload: w, Accounts: 10}); err != nil {
				t.Fatal(err)
			}
		}
		if got := 100 * b.reads / requests; got < percent-5 || got > percent+5 {
			t.Errorf("%s: %d %% reads", w, got)
		}
	}
}

func TestSelectTrials(t *testing.T) {
	for _, c := range []struct {
		rows, systems string
		want          []trial
	}{
		{"count.*/16$", "1 node", []trial{{{system: syncsh1, row: row{counter, 16}}, {system: redis1, row: row{counter, 16}}}}},
		{"^read/1$", "Py", []trial{{{system: syncshPython, row: row{read, 1}}}}},
		{"connections", "", []trial{connectionsTrial}},
		{"transfer", "syncsh, 1", []trial{{unobserved, observed[0], observed[1]}}},
		{"records", "", nil},
	} {
		o := options{rows: regexp.MustCompile(c.rows), systems: regexp.MustCompile(c.systems)}
		if got := o.selectTrials(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("rows %q, systems %q: %v", c.rows, c.systems, got)
		}
	}
}

func TestNumbersHaveTwoDigits(t *testing.T) {
	for v, want := range map[float64]string{0.0123: "0.012", 0.1: "0.10", 0.996: "1.0", 9.96: "10", 99.6: "100", 352: "350", 88_400: "88,000"} {
		if got := number(v); got != want {
			t.Errorf("%v is printed as %q, want %q", v, got, want)
		}
	}
}

// A ratio without an error must agree with the figures shown next to it.
func TestRatiosAgreeWithTheFigures(t *testing.T) {
	r := &report{options: options{accounts: 100}, lua: map[string][]luaSample{}}
	for _, method := range luaMethods {
		r.lua[method] = []luaSample{{0.00104, 0.00090}, {0.00104, 0.00102}}
	}
	if want := "| `sort` | 1.0 | 0.96 | 1.0 |"; !strings.Contains(r.markdown(), want) {
		t.Errorf("no %q in\n%s", want, r.markdown())
	}
}

func TestWriteReplacesOnlyItsPart(t *testing.T) {
	beginMark, endMark := marks("compare")
	dir := t.TempDir()
	page, readme := filepath.Join(dir, "page.md"), filepath.Join(dir, "readme.md")
	r := &report{options: options{accounts: 100, rounds: 3, page: page, readme: readme}, samples: map[cell][]sample{}}
	r.skip(missing("etcd", "build it"))
	for s, ops := range map[system]int64{syncshDeployed: 500, syncsh3: 1000, syncsh1: 123456, redis1: 200_000} {
		for _, at := range rows {
			r.samples[cell{system: s, row: at}] = []sample{{Ops: ops, Seconds: 1, P99: 0.00025, CPU: 1.23456}}
		}
	}
	for i, c := range slices.Concat(connectionsTrial, observed) {
		r.samples[c] = []sample{{Ops: 1000, Seconds: 1, P99: 0.00025, CPU: 0.01 * float64(i+1)}}
	}
	for _, file := range []string{page, readme} {
		if err := os.WriteFile(file, []byte("before\n"+beginMark+"stale\n"+endMark+"after\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.write(); err != nil {
		t.Fatal(err)
	}
	for file, lines := range map[string][]string{
		page: {
			"- etcd skipped",
			"| read | 1,024 | 3 | 500 (0.25) |  |  |",
			"| read | 1,024 | 120,000 (0.25) | 200,000 (0.25) | 0.62 |",
			"| syncsh, 1 node, HTTP | 1,000 (0.25) | 1.0 | 30 | 3.0 |",
			"| beside a mirror | 0.0081 | 5.0 |",
		},
		readme: {"| only reads, 1,024 in flight | 500 |  | 0.62 |\n"},
	} {
		data, _ := os.ReadFile(file)
		text := string(data)
		for _, want := range append(lines, "before\n"+beginMark, endMark+"after\n") {
			if !strings.Contains(text, want) {
				t.Errorf("no %q in\n%s", want, text)
			}
		}
		if strings.Contains(text, "stale") || strings.Contains(text, string(pySyncObj3)) {
			t.Errorf("old text or an empty table in\n%s", text)
		}
	}
	svg, _ := os.ReadFile(filepath.Join(dir, chartFile))
	if err := xml.Unmarshal(svg, new(struct{})); err != nil || !strings.Contains(string(svg), string(redis1)) || strings.Contains(string(svg), "NaN") {
		t.Errorf("chart: %v\n%s", err, svg)
	}
}

// A write that stalls must not hold up the later ones, or their wait would be missing from the figures.
func TestSteadyLoadKeepsItsSchedule(t *testing.T) {
	const stalled = 20
	started, resume := make(chan struct{}, stalled), make(chan struct{})
	write := func(context.Context) error {
		select {
		case started <- struct{}{}:
			<-resume
		case <-resume:
		}
		return nil
	}
	latencies, err := steadyLoad(t.Context(), write, func(context.Context) error { return nil }, func(context.Context) error {
		for range stalled {
			<-started
		}
		time.Sleep(stalled * tailsInterval)
		close(resume)
		return nil
	})
	if err != nil || len(latencies) < stalled || slices.Max(latencies) < stalled {
		t.Errorf("got the latencies %v and the error %v, want at least %d of which one is %[3]d ms", latencies, err, stalled)
	}
}

func TestTablesOfTailsAndObjects(t *testing.T) {
	r := &report{
		options: options{accounts: 100},
		tails: map[system]tails{
			syncsh1: {noEvent: {1}, snapshotted: {2}, logFilled: {5}},
			redis1:  {noEvent: {1}, snapshotted: {20}},
		},
		objects: []objectCost{{"`lock:release`", "a script", 12, 4}},
	}
	for _, want := range []string{
		"| a snapshot | 2.0 | 20 |\n",
		"| large calls that fill log files | 5.0 |  |\n",
		"| `lock:release` | a script | 12 | 4.0 | 3.0 |",
	} {
		if !strings.Contains(r.markdown(), want) {
			t.Errorf("no %q in\n%s", want, r.markdown())
		}
	}
}

func TestHeadlinesNameTheLosses(t *testing.T) {
	r := &report{
		options: options{accounts: 100},
		records: map[*dataset]map[system]recordsResult{
			datasets[0]:               {syncsh1: {atRest: 200, updateCPU: 10}, packedSyncsh: {atRest: 150, updateCPU: 13}, redis1: {atRest: 100}},
			datasets[len(datasets)-1]: {syncsh1: {atRest: 410, updateCPU: 10}, packedSyncsh: {atRest: 170, updateCPU: 18}, redis1: {atRest: 100}},
		},
		objects:         []objectCost{{ours: 10, theirs: 10}, {ours: 30, theirs: 10}, {ours: 90, theirs: 10}},
		indexedCapacity: capacity{inMemory: pair{200_000, 900_000}, usingDisk: pair{1_800_000, 900_000}},
	}
	for _, want := range []string{"3.0 times the CPU", "1.5 to 4.1 times as much memory as in Redis", "Tarantool holds 4.5 times as many", "syncsh holds 2.0 times as many"} {
		if !strings.Contains(r.headlines(), want) {
			t.Errorf("no %q in\n%s", want, r.headlines())
		}
	}
}
