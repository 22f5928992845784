package history_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/internal/history/rehearsal"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// TestGapInHistory deletes a segment from the middle of the history. Queries for an index or time
// in the resulting gap must fail, but queries on either side of it must still work.
func TestGapInHistory(t *testing.T) {
	ctx := context.Background()
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Deploy(historytest.BuiltIn(t, "counter"))
	for range 10 {
		for range 100 {
			w.Commit(historytest.Call("counter", "inc"))
		}
		w.Snapshot()
	}
	// Starts returns, for each log segment in order, the index of the last entry before that segment.
	starts := history.OpenForTest(t, "n1", fs).Starts()
	// The gap is the half-open range of indexes (from, to]. Besides the entries of the deleted
	// segment, it includes the last entry before that segment, because only the deleted segment
	// recorded whether that entry was committed.
	from, to := uint64(starts[2])-1, uint64(starts[3])
	w.Must(fs.Remove("n1/history/000003.wal"))
	p := history.OpenForTest(t, "n1", fs)
	first, afterGap, err := p.First()
	if err != nil || !afterGap || first < to || first > to+100 {
		t.Fatalf("all is there from %d on, missing are %d to %d: %v", first, from+1, to, err)
	}
	last, _ := p.Last()
	for _, index := range []uint64{1, from - 1, from, from + 1, to - 1, to, to + 1, first - 1, first, first + 1, last} {
		var missing *history.MissingError
		m, err := p.At(ctx, index)
		if gone := index > from && index < first; (gone && !errors.As(err, &missing)) || (!gone && (err != nil || m.Digest() != w.Digests[index])) {
			t.Fatalf("at %d, missing are %d to %d: %v", index, from+1, first-1, err)
		}
		// The error names the whole gap, even if the replay starts from a snapshot within it.
		if want := fmt.Sprintf("indexes %d to %d are", from+1, to); index > from && index <= to && !strings.Contains(err.Error(), want) {
			t.Errorf("at %d: %v; want %s missing", index, err, want)
		}
		// Past.Check verifies a state by replaying the log up to the next snapshot, and comparing
		// the result with that snapshot. It can't do that for the last states before the gap, and
		// must add a warning to Past.Doubts instead.
		p.Doubts = nil
		verified, err := p.Check(ctx, index)
		if unverifiable := index >= from-1 && index < first; err != nil || p.Inexact || verified == unverifiable || verified == (len(p.Doubts) > 0) {
			t.Fatalf("check at %d, missing are %d to %d: %v %v %v", index, from+1, to, verified, err, p.Doubts)
		}
		then, err := p.IndexAt(historytest.StartTimeMs + 1000*int64(index))
		if gone := index >= from && index <= to; (gone && !errors.As(err, &missing)) || (!gone && (err != nil || then != index)) {
			t.Fatalf("second %d is %d, missing are %d to %d: %v", index, then, from+1, to, err)
		}
	}
	found, err := p.Blame(ctx, "counter", []lua.LValue{lua.LString("value")}, last, int(last))
	var missing *history.MissingError
	if !errors.As(err, &missing) || uint64(len(found)) != last-first {
		t.Errorf("%d of %d changes: %v", len(found), last-first, err)
	}
	r, err := rehearsal.Of(p).Rehearse(ctx, []command.Script{historytest.BuiltIn(t, "counter")}, first, last)
	if err != nil || r.Methods[0].Calls != last-first {
		t.Errorf("%+v, %v", r, err)
	}

	// Without the first segments, the snapshots from their time don't make history start earlier.
	w.Must(fs.Remove("n1/history/000001.wal"))
	w.Must(fs.Remove("n1/history/000002.wal"))
	if _, err := history.OpenForTest(t, "n1", fs).IndexAt(historytest.StartTimeMs); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("starts at index %d;", first)) {
		t.Errorf("history starts at index %d: %v", first, err)
	}
}

// If a history was written by a build that computes different results, replaying its log does not
// reproduce its snapshots. Check, Blame and Rehearse must each warn of that mismatch in
// Past.Doubts.
func TestDoubts(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Deploy(historytest.BuiltIn(t, "counter"))
	w.Commit(historytest.Call("counter", "inc"))
	w.Snapshot()
	first := w.Commit(historytest.Call("counter", "inc"))
	// Simulate a faulty build: apply one extra call to the state without writing it to the log.
	w.Machine.Apply(raft.Entry{Index: w.Machine.Index(), Span: 1, Kind: raft.EntryBatch,
		Data: codec.AppendBytes(command.AppendBatchHead(nil, command.BatchHead{Clock: w.Clock, Count: 1}), historytest.Call("counter", "inc"))}, &luafsm.Results{Each: func(int, []byte) {}})
	w.Snapshot()
	w.Commit(historytest.Call("counter", "inc"))
	p := history.OpenForTest(t, "n1", fs)
	if verified, err := p.Check(context.Background(), 2); err != nil || !verified || len(p.Doubts) > 0 {
		t.Errorf("in front of it: %v %v", err, p.Doubts)
	}
	if verified, err := p.Check(context.Background(), first); err != nil || verified || len(p.Doubts) != 1 || !strings.Contains(p.Doubts[0].Text, "not exact after index 2:") {
		t.Errorf("where it is: %v %v", err, p.Doubts)
	}
	p.Doubts = nil
	last, _ := p.Last()
	if _, err := p.Blame(context.Background(), "counter", []lua.LValue{lua.LString("value")}, last, 10); err != nil || len(p.Doubts) != 1 {
		t.Errorf("blame: %v %v", err, p.Doubts)
	}
	p.Doubts = nil
	if _, err := rehearsal.Of(p).Rehearse(context.Background(), []command.Script{historytest.BuiltIn(t, "counter")}, 0, last); err != nil || len(p.Doubts) != 1 {
		t.Errorf("rehearsal: %v %v", err, p.Doubts)
	}
}
