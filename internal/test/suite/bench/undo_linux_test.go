package bench

import (
	"bytes"
	"fmt"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// BenchmarkUndo measures an undo and the calls beside it. In an object of b.N records, on three durable
// nodes, it undoes one bad call on a record that customers keep changing, and repeats that a few times.
//
// The pause is the longest call of the customers that is in flight when the repair enters the log. The other
// calls show what the replay costs them, and the quiet ones what they took before the command started.
// Run it with -benchtime 1000000x.
func BenchmarkUndo(b *testing.B) {
	const undos, batch = 5, 2000
	b.Setenv("GOGC", "")
	n := startScaled(b, 3, 0, `local A = object "accounts"
function A:init() self.rows = {} end
function A.replicated:open(from, to)
  for i = from, to do self.rows["acct" .. i] = {id = i, owner = "user" .. i, cents = 0, opened = now(), currency = "EUR"} end
end
function A.replicated:add(i, cents) local row = self.rows["acct" .. i] row.cents = row.cents + cents end`)
	for from := 1; from <= b.N; from += batch {
		n.mustCall("open", from, min(from+batch-1, b.N))
	}
	var pauses, others, quiet, durations []time.Duration
	var peakBytes, paid int64
	for range undos {
		if err := n.runCommand("snapshot"); err != nil {
			b.Fatal(err)
		}
		customers := n.startCustomers(b.N)
		bad := n.mustCall("add", 1, 1_000_000)
		time.Sleep(2 * time.Second)
		began := time.Now()
		repair, peak := n.undo(bad)
		durations, peakBytes = append(durations, time.Since(began)), max(peakBytes, peak)
		calls := customers.stop()
		paid += customers.paid.Load()
		pause, other, before := longestCalls(calls, began, repair)
		pauses, others, quiet = append(pauses, pause), append(others, other), append(quiet, before)
	}
	if cents, err := n.client.Get(b.Context(), "accounts", "rows", "acct1", "cents"); err != nil || cents != paid {
		b.Fatalf("the balance is %v, expected %d: %v", cents, paid, err)
	}
	status, err := n.client.NodeStatus(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	medianMs := func(all []time.Duration) float64 {
		return 1000 * slices.Sorted(slices.Values(all))[len(all)/2].Seconds()
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(medianMs(pauses), "pause-ms")
	b.ReportMetric(1000*slices.Max(pauses).Seconds(), "pause-max-ms")
	b.ReportMetric(medianMs(others), "longest-other-ms")
	b.ReportMetric(medianMs(quiet), "longest-quiet-ms")
	b.ReportMetric(medianMs(durations)/1000, "command-s")
	b.ReportMetric(float64(peakBytes>>20), "command-MiB")
	b.ReportMetric(float64(status.State.Bytes>>20), "state-MiB")
}

// mustCall calls a method of the accounts, and returns the call's index.
func (n scaledNode) mustCall(method string, args ...any) uint64 {
	index, err := n.callAccounts(method, args...)
	if err != nil {
		n.b.Fatal(err)
	}
	return index
}

func (n scaledNode) callAccounts(method string, args ...any) (index uint64, err error) {
	call, err := client.EncodeCall("accounts", method, args...)
	if err != nil {
		return 0, err
	}
	result, err := n.client.Exec(n.b.Context(), client.OpPropose, client.Linearizable, call)
	return result.Index, err
}

// undo runs the command, and returns the index of its repair and the peak of its resident memory.
func (n scaledNode) undo(index uint64) (repair uint64, peakBytes int64) {
	var out bytes.Buffer
	undo := exec.Command(nodetest.Binary, "undo", fmt.Sprint(index), "--data", n.Data, "-c", n.Addr, "--timeout", wiretest.Patience.String())
	undo.Stdout, undo.Stderr = &out, &out
	if err := undo.Start(); err != nil {
		n.b.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- undo.Wait() }()
	for ; len(ended) == 0; time.Sleep(10 * time.Millisecond) {
		peakBytes = max(peakBytes, residentBytes(undo.Process.Pid))
	}
	_, after, _ := bytes.Cut(out.Bytes(), []byte("repaired 1 value at index "))
	if _, err := fmt.Sscan(string(after), &repair); err != nil {
		n.b.Fatalf("undo: %v\n%s", <-ended, &out)
	}
	return repair, peakBytes
}

// A timedCall is a customer's call.
type timedCall struct {
	index uint64
	sent  time.Time
	took  time.Duration
}

// undoCustomers make about 1,000 calls a second, of which half change the first account.
type undoCustomers struct {
	paid    atomic.Int64 // into that account
	stopped atomic.Bool
	running sync.WaitGroup
	calls   [8][]timedCall // of each customer
}

func (n scaledNode) startCustomers(accounts int) *undoCustomers {
	c := new(undoCustomers)
	for customer := range c.calls {
		c.running.Go(func() {
			for i := 0; !c.stopped.Load(); i++ {
				account, sent := 1+i%2*(i*7919+customer)%accounts, time.Now()
				index, err := n.callAccounts("add", account, 1)
				if err != nil {
					n.b.Error(err)
					return
				}
				c.calls[customer] = append(c.calls[customer], timedCall{index, sent, time.Since(sent)})
				if account == 1 {
					c.paid.Add(1)
				}
				time.Sleep(8*time.Millisecond - time.Since(sent))
			}
		})
	}
	return c
}

func (c *undoCustomers) stop() [][]timedCall {
	c.stopped.Store(true)
	c.running.Wait()
	return c.calls[:]
}

// longestCalls returns the longest of each customer's first call after the repair, of their other calls since
// the command began, and of those before.
func longestCalls(customers [][]timedCall, began time.Time, repair uint64) (held, other, quiet time.Duration) {
	for _, calls := range customers {
		first := slices.IndexFunc(calls, func(c timedCall) bool { return c.index > repair })
		for i, call := range calls {
			switch {
			case i == first:
				held = max(held, call.took)
			case call.sent.Before(began):
				quiet = max(quiet, call.took)
			default:
				other = max(other, call.took)
			}
		}
	}
	return held, other, quiet
}
