package bench

import (
	"context"
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var convertedRows = flag.Int("convert.rows", 1_000_000, "the number of rows in TestConvertCost")

// conversionCallEvery gives 1,000 calls a second.
const conversionCallEvery = time.Millisecond

// wallets returns a version of the script, from the fields of a row, the object's further options, and its methods.
func wallets(fields, options, methods string) []client.Script {
	return []client.Script{{Name: "wallets.lua", Source: fmt.Sprintf(`local function cents_of(row) return row.cents or math.floor(row.euros * 100 + 0.5) end
local function to_cents(row)
  row.cents, row.euros = cents_of(row), nil
  return row
end
---@class Wallets
---@field rows table<integer, {owner: string, %s}>
local Wallets = object("wallets", {schema = "Wallets", strict = false, %s})
function Wallets:init() self.rows = {} end
%s`, fields, options, methods)}}
}

const addCents = `function Wallets.replicated:add(id) local row = self.rows[id] row.cents = row.cents + 100 end`

var (
	oldWallets = wallets("euros: number", "", `function Wallets.replicated:add(id) local row = self.rows[id] row.euros = row.euros + 1 end
function Wallets.replicated:fill(from, to) for id = from, to do self.rows[id] = {owner = "user" .. id, euros = 1.5} end end`)
	convertedWallets = wallets("cents: integer", "version = 2, convert = {rows = {[2] = to_cents}}", addCents)

	// These are the two deploys of examples/batches.
	mixedWallets = wallets("euros?: number, cents?: integer", "version = 2", `function Wallets:migrate() after(0, "convert", 1, #self.rows) end
function Wallets.replicated:convert(first, last)
  for id = first, first + 499 do
    local row = self.rows[id]
    if row and row.euros then to_cents(row) end
  end
  if first + 500 <= last then after(0.01, "convert", first + 500, last) end
end
function Wallets.replicated:add(id) local row = to_cents(self.rows[id]) row.cents = row.cents + 100 end`)
	tightenedWallets = wallets("cents: integer", "version = 2", addCents)
)

// TestConvertCost changes a table's rows under load, once with the option convert and once with a timer. It reports the
// node's CPU time from the first deploy to the end of the last, which includes the calls, and the longest wait of a call.
func TestConvertCost(t *testing.T) {
	effort.OnRequest(t)
	timer := measureConversion(t, "a timer", func(cl *client.Client) {
		deployWallets(t, cl, mixedWallets)
		for ; ; time.Sleep(100 * time.Millisecond) {
			left, err := cl.Get(t.Context(), "wallets", "rows", *convertedRows, "euros")
			if err != nil && client.CodeOf(err) != client.CodeNotFound {
				t.Fatal(err)
			}
			if left == nil {
				break
			}
		}
		deployWallets(t, cl, tightenedWallets)
	})
	convert := measureConversion(t, "convert", func(cl *client.Client) { deployWallets(t, cl, convertedWallets) })
	t.Logf("convert takes %.2f of the timer's CPU time (limit 1.3), and its longest wait is %v (limit 250ms)", convert.cpu.Seconds()/timer.cpu.Seconds(), convert.longestWait)
}

func deployWallets(t *testing.T, cl *client.Client, scripts []client.Script) {
	_, _, err := cl.Deploy(t.Context(), scripts)
	nodetest.NoError(t, err)
}

type conversionCost struct {
	cpu, longestWait time.Duration
}

// measureConversion fills a new node, and measures a way to convert its rows.
func measureConversion(t *testing.T, way string, convert func(*client.Client)) (cost conversionCost) {
	const batch = 5000
	rows := *convertedRows
	c := &nodetest.Cluster{T: t, Dir: t.TempDir()}
	node := c.Add(wiretest.Addrs(t, 1)[0], "--expect", "1")
	node.MustStart(t)
	defer node.Kill()
	c.AwaitHealthy(1)
	cl := c.Dial(t.Context())
	defer cl.Close()
	nodetest.NoError(t, cl.SetSetting(t.Context(), "deploy_instructions", 1e8)) // for the scan after the timer, and for the sum
	deployWallets(t, cl, oldWallets)
	for from := 1; from <= rows; from += batch {
		_, err := cl.Call(t.Context(), "wallets", "fill", from, min(from+batch-1, rows))
		nodetest.NoError(t, err)
	}
	_, err := cl.Snapshot(t.Context()) // so that none is in progress
	nodetest.NoError(t, err)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var load sync.WaitGroup
	var calls int
	load.Go(func() { calls, cost.longestWait = callSteadily(ctx, c, rows) })
	began, before := time.Now(), node.CPUTime(t)
	convert(cl)
	cost.cpu = node.CPUTime(t) - before
	took := time.Since(began)
	time.Sleep(time.Second) // the old table is freed after the switch
	stop()
	load.Wait()
	t.Logf("%d rows with %s: %.1f s, %.2f s CPU, %d calls, longest wait %v, %d MiB peak", rows, way, took.Seconds(), cost.cpu.Seconds(), calls, cost.longestWait, node.PeakMiB(t))

	sum, err := cl.ExecLua(t.Context(), "local sum = 0 for _, row in pairs(wallets.rows) do sum = sum + row.cents end return sum")
	if want := fmt.Sprint([]int{150*rows + 100*calls}); err != nil || fmt.Sprint(sum) != want {
		t.Errorf("with %s, the wallets hold %v (%v), want %s", way, sum, err, want)
	}
	return cost
}

// callSteadily starts calls on a schedule, whatever the earlier ones take, until ctx ends. It leaves out the last row,
// which shows when the timer has finished.
func callSteadily(ctx context.Context, c *nodetest.Cluster, rows int) (calls int, longestWait time.Duration) {
	cl := c.Dial(c.T.Context())
	defer cl.Close()
	var mu sync.Mutex
	var inFlight sync.WaitGroup
	for due := time.Now(); ctx.Err() == nil; due = due.Add(conversionCallEvery) {
		time.Sleep(time.Until(due))
		calls++
		id, began := 1+calls*7919%(rows-1), time.Now()
		inFlight.Go(func() {
			if _, err := cl.Call(c.T.Context(), "wallets", "add", id); err != nil {
				c.T.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			longestWait = max(longestWait, time.Since(began).Round(time.Millisecond))
		})
	}
	inFlight.Wait()
	return calls, longestWait
}
