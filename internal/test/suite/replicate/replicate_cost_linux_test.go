package replicate

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

var replicateRows = flag.Int("replicate.rows", 1_000_000, "the number of rows in TestReplicateCost")

const costScript = `---@class Data: syncsh.Object<Data>
---@field rows table<string, {id: integer, owner: string, cents: integer, opened: number, currency: string}>
local Data = object("data", {schema = "Data"})
function Data:init() self.rows = {} end
function Data.replicated:add(first)
  for i = first, first + 999 do
    self.rows["acct" .. i] = {id = i, owner = "user" .. i, cents = 5000, opened = 1798274640.123, currency = "EUR"}
  end
end
function Data.replicated:credit(i)
  local row = self.rows["acct" .. i]
  row.cents = row.cents + 1
end
`

// TestReplicateCost compares the first copy with export | psql \copy, and then measures the lag at 5,000 writes a second.
func TestReplicateCost(t *testing.T) {
	effort.OnRequest(t)
	w := newWarehouse(t, 1).start(costScript)
	for first := 1; first <= *replicateRows; first += 1000 {
		_, _, err := w.call("data", "add", first)
		nodetest.NoError(t, err)
	}
	w.Syncsh("snapshot")
	url := w.pg.url + "?sslmode=disable"
	var ratios []float64
	for range 3 {
		w.pg.must(`drop table if exists piped, data.rows;
			create table piped (_key text, cents bigint, currency text, id bigint, opened double precision, owner text)`)
		pipe := w.Command()
		pipe.Path, _ = exec.LookPath("sh")
		pipe.Args = []string{"sh", "-c", `"$0" export data.rows --format csv | psql -X "$1" -c '\copy piped from pstdin csv header' -c 'alter table piped add primary key (_key)'`, nodetest.Binary, url}
		piped := w.totalCPU(pipe)
		replicated := w.totalCPU(w.Command("replicate", "--once", "--to", url, "data.rows"))
		w.pg.expect("select (select count(*) from piped), count(*) from data.rows", fmt.Sprintf("%d|%[1]d", *replicateRows))
		ratios = append(ratios, replicated/piped)
		t.Logf("CPU of command, node and PostgreSQL: replicate %.2f s, export | psql %.2f s", replicated, piped)
	}
	slices.Sort(ratios)
	t.Logf("median ratio: %.2f", ratios[1])

	w.pg.must("drop table data.rows")
	follower := w.follow("data.rows")
	w.awaitRows("select count(*) from syncsh.replication where relation = to_regclass('data.rows')", "1")
	t.Logf("peak memory of the first copy: %s", statusField(t, follower.Pid(), "VmHWM"))
	w.measureLag(5000, 20*time.Second)
}

// totalCPU runs a command, and returns the CPU seconds that it, the node and PostgreSQL have taken.
func (w *warehouse) totalCPU(cmd *exec.Cmd) float64 {
	servers := func() float64 {
		time.Sleep(time.Second) // PostgreSQL counts a session's time once that has ended
		return nodetest.CPUWithChildren(w.T, w.Nodes[0].Pid()) + nodetest.CPUWithChildren(w.T, w.pg.server.Process.Pid)
	}
	before := servers()
	if out, err := cmd.CombinedOutput(); err != nil {
		w.T.Fatalf("%v: %s", err, out)
	}
	return servers() - before + (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
}

func statusField(t *testing.T, pid int, name string) string {
	_, rest, _ := strings.Cut(nodetest.MustReadFile(t, fmt.Sprintf("/proc/%d/status", pid)), name+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}

// measureLag writes different rows at a steady rate, and samples the lag that the status table shows.
func (w *warehouse) measureLag(perSecond int, duration time.Duration) {
	ctx, cancel := context.WithTimeout(w.T.Context(), duration)
	defer cancel()
	var written atomic.Int64
	go func() {
		began := time.Now()
		for sent := 0; ctx.Err() == nil; time.Sleep(2 * time.Millisecond) {
			for ; float64(sent) < time.Since(began).Seconds()*float64(perSecond); sent++ {
				call, _ := client.EncodeCall("data", "credit", 1+sent*7919%*replicateRows)
				w.admin.Do(client.OpPropose, client.Linearizable, 0, call, func(_ client.Result, err error) {
					if err == nil {
						written.Add(1)
					}
				})
			}
		}
	}()
	var lags []float64
	for time.Sleep(time.Second); ctx.Err() == nil; time.Sleep(130 * time.Millisecond) {
		lag, err := strconv.ParseFloat(w.pg.must("select extract(epoch from now() - current_at) from syncsh.replication"), 64)
		nodetest.NoError(w.T, err)
		lags = append(lags, lag)
	}
	slices.Sort(lags)
	w.T.Logf("lag at %.0f writes a second: median %.2f s, highest %.2f s", float64(written.Load())/duration.Seconds(), lags[len(lags)/2], lags[len(lags)-1])
}
