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
	"testing/synctest"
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

// In a default run, the four systems of each row of the README take their turns together, with the cluster
// next to the single node. No cell is measured twice.
func TestHeadlinesShareATrial(t *testing.T) {
	all := regexp.MustCompile("")
	trials := options{rows: all, systems: all}.selectTrials()
	for _, h := range headlineRows {
		found := slices.DeleteFunc(slices.Clone(trials), func(cells trial) bool {
			return !slices.ContainsFunc(cells, func(c cell) bool { return c.isHeadline() && c.row == h.row })
		})
		if len(found) != 1 {
			t.Fatalf("%s is in the trials %v, want one", h.label, found)
		}
		got := slices.DeleteFunc(found[0], func(c cell) bool { return !c.isHeadline() })
		if want := each([]system{etcdDeployed, syncshDeployed, syncsh1, redis1}, h.of); !slices.Equal(got, want) {
			t.Errorf("got the turns %v, want %v", got, want)
		}
	}
}

// The turns shrink so that the run ends on time. If even the shortest turns don't fit, the run takes
// longer rather than drop a round.
func TestRoundsShareTheTime(t *testing.T) {
	run := func(_ context.Context, l load) (sample, error) {
		time.Sleep(seconds(l.Seconds))
		return sample{Ops: 1, Seconds: l.Seconds}, nil
	}
	inReadme, other := cell{system: syncsh1, row: row{counter, 1}}, cell{system: syncsh1, row: row{transfer, 1}}
	for limit, want := range map[time.Duration][2]time.Duration{
		0:                          {turnMin, turnMin},
		36*time.Second + 6*turnGap: {9 * time.Second, 3 * time.Second},
		time.Hour:                  {turnMax, turnMax},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			r := &report{options: options{rounds: 3, duration: turnMax}, samples: map[cell][]sample{}}
			s := &schedule{report: r, clusters: []*cluster{{drivers: []driver{{system: syncsh1, run: run}}}},
				trials: []trial{{inReadme}, {other}}, end: start.Add(limit), awaitIdle: func(time.Duration) { time.Sleep(turnGap) }, progress: func(string) {}}
			if err := s.run(t.Context()); err != nil {
				t.Fatal(err)
			}
			for i, c := range []cell{inReadme, other} {
				got := each(r.samples[c], func(s sample) time.Duration { return seconds(s.Seconds) })
				if !slices.Equal(got, slices.Repeat(want[i:i+1], 3)) {
					t.Errorf("with a limit of %v, %v had the turns %v, want 3 of %v", limit, c, got, want[i])
				}
			}
		})
	}
}

func TestNumbersHaveTwoDigits(t *testing.T) {
	for v, want := range map[float64]string{0.0123: "0.012", 0.1: "0.10", 0.996: "1.0", 9.96: "10", 99.6: "100", 352: "350", 88_400: "88,000"} {
		if got := number(v); got != want {
			t.Errorf("%v is printed as %q, want %q", v, got, want)
		}
	}
}

// Ratios and the marks of losses must agree with the figures shown next to them. Both systems here print the
// same rate overall, so neither loses, although syncsh is slower in the last round and by a third digit.
func TestRatiosAgreeWithTheFigures(t *testing.T) {
	rounds := func(ops ...int64) []sample {
		return each(ops, func(n int64) sample { return sample{Ops: n, Seconds: 1, P99: 0.001} })
	}
	r := &report{options: options{accounts: 100}, samples: map[cell][]sample{
		{system: syncsh1, row: row{counter, 16}}: rounds(2000, 4000, 1000),
		{system: redis1, row: row{counter, 16}}:  rounds(1000, 2000, 4030),
	}, lua: map[string][]luaSample{}}
	for _, method := range luaMethods {
		r.lua[method] = []luaSample{{0.00104, 0.00090}, {0.00104, 0.00102}}
	}
	for _, want := range []string{"| counter | 16 | ≈ 2,300 (1.0) | 2,300 (1.0) |", "| `sort` | 1.0 | 0.96 | 1.0 |"} {
		if !strings.Contains(r.markdown(), want) {
			t.Errorf("no %q in\n%s", want, r.markdown())
		}
	}
}

// A difference within its standard error is a tie, on the page and in the README.
func TestTies(t *testing.T) {
	for _, c := range []struct {
		ours, theirs []int64
		page, readme string
	}{
		{[]int64{1300, 1700, 2100}, []int64{1500, 1900, 2300}, "≈ 1,700 (1.0)", "≈ 1,700"},
		{[]int64{1500, 1900, 2300}, []int64{1300, 1700, 2100}, "≈ 1,900 (1.0)", "≈ 1,900"},
		{[]int64{1690, 1700, 1710}, []int64{1890, 1900, 1910}, "**1,700 (1.0)**", "1,700"},
		{[]int64{1890, 1900, 1910}, []int64{1690, 1700, 1710}, "1,900 (1.0)", "1,900"},
	} {
		round := func(n int64) sample { return sample{Ops: n, Seconds: 1, P99: 0.001} }
		r := &report{options: options{accounts: 100, rounds: 3}, samples: map[cell][]sample{
			{system: syncsh1, row: row{counter, 1}}: each(c.ours, round),
			{system: redis1, row: row{counter, 1}}:  each(c.theirs, round),
		}}
		if want := "| counter | 1 | " + c.page + " |"; !strings.Contains(r.markdown(), want) {
			t.Errorf("no %q in\n%s", want, r.markdown())
		}
		if want := "at a time | " + c.readme + " |"; !strings.Contains(r.headlines(), want) {
			t.Errorf("no %q in\n%s", want, r.headlines())
		}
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
			"- The README's rates were each measured for about 1.0 s.",
			"| read | 1,024 | 1,000 (0.25) | **120,000 (0.25)** | 200,000 (0.25) |",
			"| syncsh, 1 node, HTTP | 1,000 (0.25) | 1.0 | 20 | 2.0 |",
			"| beside a mirror | 0.0083 | 5.0 |",
		},
		readme: {"| only reads, 1,024 in flight | 500 |  |\n", "| only reads, 1,024 in flight | 120,000 | 200,000 |\n"},
	} {
		data, _ := os.ReadFile(file)
		text := string(data)
		for _, want := range append(lines, "before\n"+beginMark, endMark+"after\n") {
			if !strings.Contains(text, want) {
				t.Errorf("no %q in\n%s", want, text)
			}
		}
		if strings.Contains(text, "stale") || strings.Contains(text, string(etcd3)) {
			t.Errorf("old text or a skipped system in\n%s", text)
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
	}
	const want = "flat records take 2.0 times the resident memory that Redis needs, and nested ones 4.1 times.\n" +
		"Packed, they take 1.5 and 1.7 times, and an update takes 1.3 and 1.8 times the CPU"
	if !strings.Contains(r.headlines(), want) {
		t.Errorf("no %q in\n%s", want, r.headlines())
	}
}
