package replica

import (
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// applyTickCommands simulates applying the committed entries. They hold tick commands, which the
// leader proposes to fire timers. Each tick command fires one timer, and so decrements *dueTimers.
// The result lists the number of tick commands in each entry.
func (o *testReplica) applyTickCommands(dueTimers *int, applied Applied) (ticksPerEntry []int) {
	o.t.Helper()
	for len(o.works) > 0 {
		w := o.works[0]
		o.works = o.works[1:]
		if w.Kind != WorkApply || w.Entry.Kind != raft.EntryBatch {
			continue
		}
		d := codec.NewDecoder(w.Entry.Data)
		head, err := command.DecodeBatchHead(&d)
		if err != nil {
			o.t.Fatal(err)
		}
		ticksPerEntry = append(ticksPerEntry, head.Count)
		*dueTimers -= min(head.Count, *dueTimers)
		applied.Index = w.Entry.Index
		applied.NextTimer = 0
		if *dueTimers > 0 {
			applied.NextTimer = 1
		}
		o.r.Done(Done{Applied: applied})
		o.processOutput()
		o.ackAll(2)
	}
	return ticksPerEntry
}

// The leader proposes tick commands, each of which fires one due timer. While timers remain due,
// each log entry has twice as many tick commands as the previous one, up to 256. The leader stops
// proposing them once no timer is due.
func TestTicksFollowTheTimers(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.works = nil
	due := 1000
	o.r.Done(Done{Applied: Applied{Index: o.r.Applied().Index, NextTimer: 1}})
	o.tickN(1)
	o.ackAll(2)
	got := o.applyTickCommands(&due, Applied{})
	want := []int{1, 2, 4, 8, 16, 32, 64, 128, 256, 256, 256}
	if len(got) != len(want) {
		t.Fatalf("entries of %v ticks, want %v", got, want)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("entries of %v ticks, want %v", got, want)
		}
	}
	o.tickN(20)
	o.ackAll(2)
	if more := o.applyTickCommands(&due, Applied{}); len(more) > 0 {
		t.Errorf("ticks without a timer: %v", more)
	}
}

// The leader fires a due timer by proposing a tick command. If the leader is too overloaded to
// append that command to the log, it must propose the command again once the overload has ended.
func TestTickIsNotLost(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.works = nil
	o.r.unapplied = UnappliedBytesMax + 1
	o.r.Done(Done{Applied: Applied{Index: o.r.Applied().Index, NextTimer: 1}})
	o.tickN(3)
	o.r.unapplied = 0
	o.tickN(1)
	o.ackAll(2)
	due := 1
	if got := o.applyTickCommands(&due, Applied{}); len(got) != 1 {
		t.Errorf("ticks after the overload: %v", got)
	}
}
