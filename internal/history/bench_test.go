//go:build unix

package history_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/internal/history/rehearsal"
	"github.com/syncsh/syncsh/persist"
)

// BenchmarkPast runs history queries on a data directory that holds many calls, with the default of
// one snapshot per 100,000 calls. It also reports the CPU time per query as
// the metric cpu-ms/op, which is more reliable than wall time on a shared host.
func BenchmarkPast(b *testing.B) {
	const callsPerSnapshot, callsPerEntry = 100_000, 100
	for _, load := range []struct {
		name  string
		calls int
		path  []lua.LValue
		call  func(i int) []byte
	}{
		{"counter", 10_000_000, []lua.LValue{lua.LString("value")}, func(int) []byte { return historytest.Call("counter", "inc") }},
		{"kv", 1_000_000, []lua.LValue{lua.LString("data"), lua.LString("key 7")}, func(i int) []byte {
			return historytest.Call("kv", "set", fmt.Sprint("key ", i%10_000), strings.Repeat("v", 90)+fmt.Sprintf("%010d", i))
		}},
	} {
		b.Run(load.name, func(b *testing.B) {
			dir := b.TempDir()
			w := historytest.NewSizedNode(b, dir, nil, 0)
			script := historytest.BuiltIn(b, load.name)
			w.Deploy(script)
			for i := 0; i < load.calls; {
				cmds := make([][]byte, callsPerEntry)
				for j := range cmds {
					cmds[j] = load.call(i)
					i++
				}
				w.Commit(cmds...)
				if i%callsPerSnapshot == 0 {
					w.Snapshot()
				}
			}
			w.Must(w.Dir.Close())
			b.Logf("%s of history for %d calls", formatSizes(b, dir), load.calls)
			last := uint64(load.calls)
			measure := func(b *testing.B, query func(p *history.Past) error) {
				start := cpuTime(b)
				for b.Loop() {
					if err := query(history.OpenForTest(b, dir, nil)); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64((cpuTime(b)-start).Milliseconds())/float64(b.N), "cpu-ms/op")
			}
			ctx := context.Background()
			b.Run("at", func(b *testing.B) {
				measure(b, func(p *history.Past) error { _, err := p.At(ctx, rand.Uint64N(last)); return err })
			})
			b.Run("blame", func(b *testing.B) {
				measure(b, func(p *history.Past) error { _, err := p.Blame(ctx, load.name, load.path, last, 10); return err })
			})
			b.Run("rehearse1M", func(b *testing.B) {
				measure(b, func(p *history.Past) error {
					_, err := rehearsal.Of(p).Rehearse(ctx, []command.Script{script}, last-1_000_000, last)
					return err
				})
			})
		})
	}
}

// cpuTime returns the CPU time that the process has used.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// formatSizes formats the sizes of the log segments and snapshots.
func formatSizes(b *testing.B, dir string) string {
	p, err := persist.OpenPast(dir, nil)
	if err != nil {
		b.Fatal(err)
	}
	snapshots, log := uint64(0), int64(0)
	for _, s := range p.Snapshots {
		snapshots += s.Bytes
	}
	for _, d := range []string{dir, dir + "/history"} {
		entries, _ := os.ReadDir(d)
		for _, e := range entries {
			if st, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), ".wal") {
				log += st.Size()
			}
		}
	}
	return fmt.Sprintf("%d MB of log and %d snapshots of %d KB", log/1e6, len(p.Snapshots), snapshots/1e3)
}
