//go:build linux

package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
)

var (
	records     = flag.Int("records", 0, "run TestRecords, a benchmark, with so many records")
	recordNodes = flag.Int("records.nodes", 3, "durable nodes of TestRecords")
	recordsLoad = flag.Duration("records.load", 30*time.Second, "how long TestRecords updates records")
)

const accounts = `local A = object "accounts"
function A:init() self.rows = {} end
function A.replicated:add(from, to)
  for i = from, to do
    self.rows["acct" .. i] = {id = i, owner = "user" .. i, cents = 5000, opened = now(), currency = "EUR"}
  end
end
function A.replicated:credit(from, to, n)
  for i = from, to do local r = self.rows["acct" .. (i * 7919 % n + 1)] r.cents = r.cents + 1 end
end
function A.replicated:halve(from, to) for i = from, to, 2 do self.rows["acct" .. i] = nil end end
function A.query:page(from)
  local page = {}
  for _, r in table.range(self.rows, {from = from}) do page[#page + 1] = r if #page == 100 then break end end
  return #page
end
function A.query:sum() local s = 0 for _, r in pairs(self.rows) do s = s + r.cents end return s end
function A.query:size() return table.size(self.rows) end`

// cpuTime returns the CPU time that a node has used, at the kernel's resolution of 10 ms.
func (p *process) cpuTime(t *testing.T) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')'):]))
	user, _ := strconv.Atoi(fields[12])
	system, _ := strconv.Atoi(fields[13])
	return time.Duration(user+system) * 10 * time.Millisecond
}

// peakMiB returns a node's peak resident memory.
func (p *process) peakMiB(t *testing.T) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	kib, _ := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s+(\d+)`).FindSubmatch(status)[1]))
	return kib >> 10
}

// TestRecords prints the time and memory that each operation on a large table takes. It
// checks results, not speed. Run it with make bench-records.
func TestRecords(t *testing.T) {
	const batch, inFlight = 2000, 4
	n, ctx := *records, context.Background()
	if n == 0 {
		t.Skip("a benchmark: give -records")
	}
	c := newCluster(t, *recordNodes)
	c.startAll()
	p := c.node(c.awaitHealthy(*recordNodes).Leader)
	cl := c.dial(ctx)
	defer func() { cl.Close() }()
	must := func(_ any, err error) {
		if err != nil {
			t.Error(err)
		}
	}
	expect := func(want int, method string, args ...any) {
		if got, err := cl.Query(ctx, "accounts", method, args...); err != nil || fmt.Sprint(got) != fmt.Sprint([]int{want}) {
			t.Fatalf("%s: %v, %v, want %d", method, got, err, want)
		}
	}
	// callInBatches calls the given method once per batch of records, passing the numbers of the
	// batch's first and last record. The numbers start at 1. It continues for as long as
	// shouldContinue returns true, and returns the number of the last record.
	callInBatches := func(shouldContinue func(from int) bool, method string, args ...any) (last int) {
		var wg sync.WaitGroup
		defer wg.Wait()
		slots := make(chan struct{}, inFlight)
		for ; shouldContinue(last+1) && !t.Failed(); last += batch {
			slots <- struct{}{}
			from := last + 1
			wg.Go(func() {
				must(cl.Call(ctx, "accounts", method, append([]any{from, from + batch - 1}, args...)...))
				<-slots
			})
		}
		return last
	}
	all := func(from int) bool { return from <= n }
	measure := func(what string, f func()) time.Duration {
		start, before, pid := time.Now(), p.cpuTime(t), p.Pid()
		f()
		if p.Pid() != pid {
			before = 0
		}
		cpu := p.cpuTime(t) - before
		fmt.Printf("%9d  %-28s %10.3f s %8.2f s CPU %7d MiB peak\n", n, what, time.Since(start).Seconds(), cpu.Seconds(), p.peakMiB(t))
		return cpu
	}

	_, _, err := cl.Deploy(ctx, []client.Script{{Name: "accounts.lua", Source: accounts}})
	must(nil, err)
	measure("insert", func() { callInBatches(all, "add") })
	fmt.Printf("%9d  counted against the quota: %d MiB\n", n, c.status().State.Bytes>>20)
	measure("read one field", func() { must(cl.Get(ctx, "accounts", "rows", "acct5", "owner")) })
	measure("read a page of 100", func() { expect(100, "page", "acct5") })
	measure("sum", func() { expect(5000*n, "sum") })
	must(nil, cl.Use(ctx, p.addr))
	// Take an untimed snapshot first. Otherwise an automatic snapshot might still be in progress,
	// and would distort the measurement below.
	must(cl.Snapshot(ctx))
	must(cl.Call(ctx, "accounts", "credit", 1, 1, n))
	snapshot := measure("snapshot", func() { must(cl.Snapshot(ctx)) })

	written := func() int { return strings.Count(p.Log(), "snapshot written") }
	before, credits, end := written(), 0, time.Now().Add(*recordsLoad)
	load := measure("update at random", func() { credits = callInBatches(func(int) bool { return time.Now().Before(end) }, "credit", n) })
	snapshots := written() - before
	fmt.Printf("%9d  %d updates, %d snapshots, which took about %.0f %% of the CPU time\n", n, credits, snapshots, 100*float64(snapshots)*snapshot.Seconds()/load.Seconds())

	measure("restart after kill -9", func() {
		p.Kill()
		p.start(t)
		c.await("the restart", func() bool { return c.command("status", "--ready", "-c", p.addr).Run() == nil })
	})
	expect(5000*n+1+credits, "sum")
	measure("delete half", func() { callInBatches(all, "halve") })
	expect(n/2, "size")
}
