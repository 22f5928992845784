package node

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

// The snapshot of a spilled state pauses for an applier that has no rest, as far as the log and the old versions allow.
func TestSnapshotPausesForABusyApplier(t *testing.T) {
	const entryTime = 7301 * time.Microsecond // no entry ends at the instant of a poll
	ignore := func(bytes int) func(int) []any {
		return func(int) []any { return []any{"ignore", strings.Repeat("x", bytes)} }
	}
	churn := func(i int) []any { return []any{"churn", i * 7919, 200, "y"} }
	for i, c := range []struct {
		name        string
		rows        int
		call        func(i int) []any
		rest        time.Duration // between two calls
		least, most float64       // the snapshot's duration, relative to one without calls
		waitMax     time.Duration // of a call, besides its own entry
	}{
		{name: "without rest", rows: 4 * textsPerRoom, call: ignore(0), least: 3, most: pausePerWork + 1.1},
		{name: "with rest", rows: 4 * textsPerRoom, call: ignore(0), rest: 100 * time.Millisecond, least: 1, most: 1.1},
		{name: "a growing log", rows: 4 * textsPerRoom, call: ignore(1000), least: 1.2, most: 3},
		{name: "old versions at their limit", rows: 4 * textsPerRoom, call: churn, least: 1, most: pausePerWork + 1, waitMax: 100 * time.Millisecond},
		{name: "a state that fits", rows: textsPerRoom / 2, call: ignore(0), least: 1, most: 1},
	} {
		memnet.Run(t, c.name, func(t *testing.T) {
			if i > 0 {
				effort.Long(t)
			}
			if c.waitMax > 0 { // reaching that limit takes many writes
				effort.Release(t)
			}
			fs := &slowDumpFS{FS: persist.OSFS()}
			var slow atomic.Bool
			n := startNode(t, Config{
				Name: "n1", Single: true, Data: t.TempDir(), Durability: "async", Memory: spillMemory, FS: fs, SnapshotEntries: 1 << 30,
				onWork: func(w *replica.Work) {
					if slow.Load() && w.Kind == replica.WorkApply {
						time.Sleep(entryTime)
					}
				},
			})
			cl := deployTexts(t, n, 8)
			mustForTexts(t, cl, "add", 0, c.rows)
			durations := make(chan time.Duration, 1)
			snapshot := func() {
				began := time.Now()
				if _, err := dial(t, n).Snapshot(t.Context()); err != nil {
					t.Error(err)
				}
				durations <- time.Since(began)
			}
			fs.write.Store(int64(30 * time.Millisecond))
			snapshot()
			alone := <-durations

			mustForTexts(t, cl, "flip", 0, textsPerCall)
			go snapshot()
			time.Sleep(time.Microsecond) // so that the snapshot begins before the calls
			slow.Store(true)
			var longest time.Duration
			for i := 0; len(durations) == 0; i++ {
				call, called := c.call(i), time.Now()
				_, err := cl.Call(t.Context(), "texts", call[0].(string), call[1:]...)
				mustSucceed(t, err)
				longest = max(longest, time.Since(called))
				time.Sleep(c.rest)
			}
			ratio := float64(<-durations) / float64(alone)
			t.Logf("the snapshot took %.2f times its %v without calls, and the longest call %v", ratio, alone, longest)
			if ratio < c.least || ratio > c.most {
				t.Errorf("want %v to %v times", c.least, c.most)
			}
			if waited := longest - entryTime; waited > c.waitMax {
				t.Errorf("a call has waited %v, want at most %v", waited, c.waitMax)
			}
		})
	}
}
