package luafsm

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

const million = 1_000_000

// setBatches returns log entries that together set a million 12-byte keys. The values are
// consecutive numbers, starting at firstValue. Each entry holds 1000 calls of kv:set.
func setBatches(firstValue int) (entries [][]byte) {
	const n = 1000
	for i := 0; i < million; i += n {
		d := command.AppendBatchHead(nil, command.BatchHead{Clock: 1, Seed: 1, Count: n})
		for k := range n {
			d = codec.AppendBytes(d, command.AppendCall(nil, 0, 0, "kv", "set", args(fmt.Sprintf("key%09d", (i+k)*7919%million), firstValue+i+k)))
		}
		entries = append(entries, d)
	}
	return entries
}

// filledKV returns a test state machine whose object "kv" maps a million 12-byte keys to numbers.
// It also returns log entries that overwrite all those keys, and the number of heap bytes used per
// key.
func filledKV(b *testing.B) (r *rig, overwrites [][]byte, bytesPerKey float64) {
	b.Helper()
	r = newRig(b)
	r.mustDeploy("kv.lua", script(b, "kv.lua"))
	var before, after runtime.MemStats
	first := setBatches(million)
	runtime.GC()
	runtime.ReadMemStats(&before)
	r.applyBatches(first)
	runtime.GC()
	runtime.ReadMemStats(&after)
	return r, setBatches(2 * million), float64(after.HeapAlloc-before.HeapAlloc) / million
}

// applyBatches applies each batch of 1000 commands as one log entry, and returns the time that the
// slowest batch took.
func (r *rig) applyBatches(batches [][]byte) (longest time.Duration) {
	var res Results
	for _, d := range batches {
		res.Reset()
		start := time.Now()
		r.m.Apply(raft.Entry{Index: r.m.Index() + 1000, Span: 1000, Kind: raft.EntryBatch, Data: d}, &res)
		longest = max(longest, time.Since(start))
	}
	return longest
}

// cpuTime returns the process's CPU time, which is more reliable than wall time on a shared host.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkMillion uses a state with a million keys. It measures memory use, writes, taking and
// restoring a snapshot, and writes during a snapshot.
func BenchmarkMillion(b *testing.B) {
	r, overwrites, bytesPerKey := filledKV(b)
	b.Run("set", func(b *testing.B) {
		start := cpuTime()
		n := 0
		for b.Loop() {
			r.applyBatches(overwrites[:100])
			n += 100_000
		}
		b.ReportMetric(float64((cpuTime()-start).Nanoseconds())/float64(n), "cpu-ns/set")
		b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(n), "ns/set")
		b.ReportMetric(bytesPerKey, "B/entry")
	})
	var dump bytes.Buffer
	b.Run("dump", func(b *testing.B) {
		v := r.m.Publish()
		defer v.Release()
		for b.Loop() {
			dump.Reset()
			if err := v.Dump(&dump); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(million*float64(b.N)/b.Elapsed().Seconds(), "entries/s")
	})
	b.Run("restore", func(b *testing.B) {
		for b.Loop() {
			if _, err := Restore(bytes.NewReader(dump.Bytes()), Options{}); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(million*float64(b.N)/b.Elapsed().Seconds(), "entries/s")
	})
	dump = bytes.Buffer{}
	singleCallEntries := make([][]byte, 300_000)
	for i := range singleCallEntries {
		singleCallEntries[i] = batch(1, 1, command.AppendCall(nil, 0, 0, "kv", "set", args(fmt.Sprintf("key%09d", i*104729%million), i)))
	}
	b.Run("setWhileDumping", func(b *testing.B) {
		for b.Loop() {
			benchWritesDuringSnapshot(b, r, singleCallEntries)
		}
	})
}

// benchWritesDuringSnapshot measures how much taking a snapshot slows down writes. It applies
// writes for as long as the snapshot takes, and then times the same number of writes without a
// snapshot. Each log entry has only one command, so that the longest pause of a single call can be
// measured.
func benchWritesDuringSnapshot(b *testing.B, r *rig, entries [][]byte) {
	const rounds = 15
	var res Results
	next := 0
	apply := func(keepGoing func(calls int) bool) (calls int, longest, took time.Duration) {
		begin := time.Now()
		last := begin
		for keepGoing(calls) {
			res.Reset()
			r.m.Apply(raft.Entry{Index: r.m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: entries[next%len(entries)]}, &res)
			next++
			if calls++; calls%256 == 0 {
				// A real node yields the CPU after every 16 KiB of commands that it applies.
				// Approximate that by yielding after every 256 calls.
				runtime.Gosched()
			}
			now := time.Now()
			longest = max(longest, now.Sub(last))
			last = now
		}
		return calls, longest, last.Sub(begin)
	}
	var timeWithSnapshot, timeWithoutSnapshot, longestPublish time.Duration
	var longest, longestWithoutSnapshot []float64 // the longest pause of each round, in µs
	for range rounds {
		done := make(chan struct{})
		start := time.Now()
		v := r.m.Publish()
		longestPublish = max(longestPublish, time.Since(start))
		go func() {
			defer close(done)
			defer v.Release()
			if err := v.Dump(yieldingWriter{}); err != nil {
				b.Error(err)
			}
		}()
		n, pause, took := apply(func(int) bool {
			select {
			case <-done:
				return false
			default:
				return true
			}
		})
		timeWithSnapshot, longest = timeWithSnapshot+took, append(longest, float64(pause.Microseconds()))
		_, pause, took = apply(func(calls int) bool { return calls < n })
		timeWithoutSnapshot, longestWithoutSnapshot = timeWithoutSnapshot+took, append(longestWithoutSnapshot, float64(pause.Microseconds()))
	}
	b.ReportMetric(timeWithoutSnapshot.Seconds()/timeWithSnapshot.Seconds()*100, "%throughput")
	for name, pauses := range map[string][]float64{"µs-longest": longest, "µs-longest-alone": longestWithoutSnapshot} {
		slices.Sort(pauses)
		b.ReportMetric(pauses[rounds/2], name) // pauses is sorted, so this is the median
		b.ReportMetric(pauses[rounds-1], name+"-max")
	}
	b.ReportMetric(float64(longestPublish.Nanoseconds())/1000, "µs-publish")
}

// yieldingWriter discards its input and yields to other goroutines, as the snapshot writer does.
type yieldingWriter struct{}

func (yieldingWriter) Write(p []byte) (int, error) {
	runtime.Gosched()
	return len(p), nil
}
