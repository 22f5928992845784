package bench

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// BenchmarkLoadAgainstImport compares the two ways to fill an object. It puts the same b.N records into
// two new durable clusters of three nodes, with import and with load, while a neighbour makes calls.
// Run it with -benchtime 1000000x.
func BenchmarkLoadAgainstImport(b *testing.B) {
	const script = `local Users, Neighbour = object "users", object "neighbour"
function Users:init() self.rows = {} end
function Users.replicated:set(id, row) self.rows[id] = row end
function Users.query:count() return table.size(self.rows) end
function Neighbour.replicated:touch() self.at = index() end`
	rows := bytes.NewBufferString("id,name,email,age\n")
	for i := range b.N {
		fmt.Fprintf(rows, "u%08d,User %[1]d,user%[1]d@example.com,%d\n", i, 20+i%60)
	}
	csv, backup := filepath.Join(b.TempDir(), "users.csv"), filepath.Join(b.TempDir(), "users.snap")
	if err := os.WriteFile(csv, rows.Bytes(), 0o600); err != nil {
		b.Fatal(err)
	}
	source := startScaled(b, 3, 0, script)
	importTime, importDelay := source.besideNeighbour("import", "users", "set", csv, "--key", "id", "--type", "age=integer")
	if err := source.runCommand("backup", backup); err != nil {
		b.Fatal(err)
	}
	target := startScaled(b, 3, 0, script)
	loadTime, loadDelay := target.besideNeighbour("load", backup, "users", "--replace")
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(loadTime.Seconds()/importTime.Seconds(), "time-ratio")
	b.ReportMetric(loadDelay.Seconds()/importDelay.Seconds(), "p99-ratio")
}

func (n scaledNode) runCommand(args ...string) error {
	if out, err := exec.Command(nodetest.Binary, append(args, "-c", n.Addr, "--timeout", wiretest.Patience.String())...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", args[0], err, out)
	}
	return nil
}

// besideNeighbour runs a command that stores the records. It returns how long that took, and the 99th
// percentile of the calls that a neighbour made meanwhile, one at a time.
func (n scaledNode) besideNeighbour(args ...string) (took, p99 time.Duration) {
	b, began := n.b, time.Now()
	ended := make(chan error, 1)
	go func() { ended <- n.runCommand(args...) }()
	var delays []time.Duration
	for len(ended) == 0 || len(delays) == 0 {
		sent := time.Now()
		if _, err := n.client.Call(b.Context(), "neighbour", "touch"); err != nil {
			b.Fatal(err)
		}
		delays = append(delays, time.Since(sent))
		time.Sleep(10*time.Millisecond - time.Since(sent)) // so that a quiet phase doesn't supply most samples
	}
	took = time.Since(began)
	if err := <-ended; err != nil {
		b.Fatal(err)
	}
	if count, err := n.client.Query(b.Context(), "users", "count"); err != nil || fmt.Sprint(count...) != fmt.Sprint(b.N) {
		b.Fatalf("%s stored %v records, want %d: %v", args[0], count, b.N, err)
	}
	slices.Sort(delays)
	p99 = delays[len(delays)*99/100]
	b.ReportMetric(took.Seconds(), args[0]+"-s")
	b.ReportMetric(1000*delays[len(delays)/2].Seconds(), args[0]+"-p50-ms")
	b.ReportMetric(1000*p99.Seconds(), args[0]+"-p99-ms")
	b.ReportMetric(1000*slices.Max(delays).Seconds(), args[0]+"-max-ms")
	return took, p99
}
