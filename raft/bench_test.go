package raft

import "testing"

// benchCluster is a cluster that runs in one process, and whose disk writes complete instantly.
type benchCluster struct {
	members []*Raft
	applied Index
	queue   []Message
}

func newBenchCluster(b *testing.B, voters int) *benchCluster {
	var c Configuration
	for i := 1; i <= voters; i++ {
		c.Members = append(c.Members, Member{ID: ID(i), Role: Voter})
	}
	w := &benchCluster{}
	for i := 1; i <= voters; i++ {
		r, err := New(Config{ID: ID(i)}, Initial{HardState: HardState{Term: 1, Commit: 1}, Entries: []Entry{Bootstrap(c)}})
		if err != nil {
			b.Fatal(err)
		}
		w.members = append(w.members, r)
	}
	for w.members[0].State() != Leader {
		w.members[0].Tick()
		w.settle()
	}
	return w
}

// settle runs the cluster until it is idle. It repeatedly processes each member's Output, and
// delivers the messages that the members send.
func (w *benchCluster) settle() {
	for busy := true; busy; {
		busy = false
		for i, r := range w.members {
			if !r.HasOutput() {
				continue
			}
			busy = true
			out := r.Output()
			if !out.Save.Empty() {
				r.Stored(out.Save.LSN)
			}
			w.queue = append(w.queue, out.Messages...)
			if n := len(out.Committed); n > 0 {
				i0 := out.Committed[n-1].Index
				r.Applied(i0)
				if i == 0 {
					w.applied = i0
				}
			}
		}
		for _, m := range w.queue {
			_ = w.members[m.To-1].Step(m)
		}
		w.queue = w.queue[:0]
	}
}

// BenchmarkReplicate measures the commit throughput of three members. Each log entry holds 64
// calls, and the leader proposes 16 entries before it processes its Output. The logs are compacted
// occasionally.
func BenchmarkReplicate(b *testing.B) {
	const callsPerEntry, entriesPerOutput = 64, 16
	w := newBenchCluster(b, 3)
	data := make([]byte, callsPerEntry*32)
	b.ReportAllocs()
	b.ResetTimer()
	for n := 0; n < b.N; n++ {
		for range entriesPerOutput {
			if _, _, _, err := w.members[0].Propose(data, callsPerEntry); err != nil {
				b.Fatal(err)
			}
		}
		w.settle()
		if n%512 == 511 {
			for _, r := range w.members {
				c, t, _ := r.ConfigAt(r.applied)
				r.Compact(SnapshotMeta{Index: r.applied, Term: t, Config: c, Bytes: 1})
			}
		}
	}
	b.ReportMetric(float64(b.N*entriesPerOutput*callsPerEntry)/b.Elapsed().Seconds(), "calls/s")
	b.ReportMetric(float64(b.N*entriesPerOutput)/b.Elapsed().Seconds(), "entries/s")
}

// BenchmarkOneByOne measures commits without batching: each log entry holds one call, and is
// committed before the next is proposed.
func BenchmarkOneByOne(b *testing.B) {
	w := newBenchCluster(b, 3)
	data := make([]byte, 32)
	b.ReportAllocs()
	b.ResetTimer()
	for n := 0; n < b.N; n++ {
		if _, _, _, err := w.members[0].Propose(data, 1); err != nil {
			b.Fatal(err)
		}
		w.settle()
		if n%8192 == 8191 {
			for _, r := range w.members {
				c, t, _ := r.ConfigAt(r.applied)
				r.Compact(SnapshotMeta{Index: r.applied, Term: t, Config: c, Bytes: 1})
			}
		}
	}
}
