package bench

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// BenchmarkLoadMemory puts back an object of b.N rows, which is a node's whole state, from between two
// snapshots. It compares the memory of the node and the command with the advised six times the state.
// Run it with -benchtime 400000x.
func BenchmarkLoadMemory(b *testing.B) {
	b.Setenv("GOGC", "")
	b.Run("records", func(b *testing.B) {
		measureLoadMemory(b, `{id = i, owner = "user" .. i, cents = 5000, opened = now(), currency = "EUR"}`)
	})
	b.Run("strings", func(b *testing.B) { measureLoadMemory(b, `("x"):rep(340) .. i`) })
}

func measureLoadMemory(b *testing.B, row string) {
	const batch, advisedFactor = 2000, 6
	n := startScaled(b, 1, 0, `local A = object "accounts"
function A:init() self.rows = {} end
function A.replicated:set(from, to) for i = from, to do self.rows["acct" .. i] = `+row+` end end`)
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	for _, rows := range []int{b.N, b.N/10 + 2*batch} {
		for from := 1; from <= rows; from += batch {
			_, err := n.client.Call(b.Context(), "accounts", "set", from, from+batch-1)
			must(err)
		}
		must(n.runCommand("snapshot"))
	}
	status, err := n.client.NodeStatus(b.Context())
	must(err)

	var command, together int64
	for _, dryRun := range []string{"--dry-run=true", "--dry-run=false"} {
		load := exec.Command(nodetest.Binary, "load", n.Data, "--at", fmt.Sprint(status.SnapshotIndex-1), "accounts", "--replace", dryRun,
			"-c", n.Addr, "--timeout", wiretest.Patience.String())
		load.Stderr = os.Stderr
		must(load.Start())
		ended := make(chan error, 1)
		go func() { ended <- load.Wait() }()
		for ; len(ended) == 0; time.Sleep(10 * time.Millisecond) {
			own := residentBytes(load.Process.Pid)
			command = max(command, own)
			together = max(together, own+residentBytes(n.Pid()))
		}
		must(<-ended)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(status.State.Bytes>>20), "state-MiB")
	b.ReportMetric(float64(command>>20), "command-MiB")
	b.ReportMetric(float64(together>>20), "together-MiB")
	b.ReportMetric(float64(together)/float64(advisedFactor*status.State.Bytes), "of-advised")
}

// residentBytes returns the resident memory of a process, or 0 if it has ended.
func residentBytes(pid int) int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, line, _ := strings.Cut(string(status), "VmRSS:")
	var kib int64
	fmt.Sscan(line, &kib)
	return kib << 10
}
