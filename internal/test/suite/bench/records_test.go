//go:build linux

package bench

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

var (
	records     = flag.Int("records", 1_000_000, "the number of records in TestRecords")
	recordNodes = flag.Int("records.nodes", 3, "durable nodes of TestRecords")
	recordsLoad = flag.Duration("records.load", 30*time.Second, "how long TestRecords updates records")
)

// TestRecords prints the time and memory that each operation on a large table takes. It
// checks results, not speed. Run it with make bench ONLY=records.
func TestRecords(t *testing.T) {
	const batch, inFlight = 2000, 4
	n, ctx := *records, context.Background()
	effort.OnRequest(t)
	c := nodetest.NewCluster(t, *recordNodes)
	c.StartAll()
	p := c.Node(c.AwaitHealthy(*recordNodes).Leader)
	cl := c.Dial(ctx)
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
		start, before, pid := time.Now(), p.CPUTime(t), p.Pid()
		f()
		if p.Pid() != pid {
			before = 0
		}
		cpu := p.CPUTime(t) - before
		fmt.Printf("%9d  %-28s %10.3f s %8.2f s CPU %7d MiB peak\n", n, what, time.Since(start).Seconds(), cpu.Seconds(), p.PeakMiB(t))
		return cpu
	}

	_, _, err := cl.Deploy(ctx, []client.Script{{Name: "accounts.lua", Source: nodetest.AccountsScript}})
	must(nil, err)
	measure("insert", func() { callInBatches(all, "add") })
	fmt.Printf("%9d  counted against the quota: %d MiB\n", n, c.Status().State.Bytes>>20)
	measure("read one field", func() { must(cl.Get(ctx, "accounts", "rows", "acct5", "owner")) })
	measure("read a page of 100", func() { expect(100, "page", "acct5") })
	measure("sum", func() { expect(5000*n, "sum") })
	must(nil, cl.Use(ctx, p.Addr))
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
		p.MustStart(t)
		c.Await("the restart", func() bool { return c.Command("status", "--ready", "-c", p.Addr).Run() == nil })
	})
	expect(5000*n+1+credits, "sum")
	measure("delete half", func() { callInBatches(all, "halve") })
	expect(n/2, "size")
}
