package luafsm

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
)

const largeTableScript = `local T = object "t"
function T:init()
  self.rows = {[true] = 1, [-0.5] = 2, [""] = 3}
  for i = 1, 33000 do self.rows["row:" .. i] = i % 2 == 0 and i or {n = i} end
end
function T.replicated:put(k, v) local old = self.rows[k] self.rows[k] = v return old end
function T.replicated:bump(k) local row = self.rows[k] row.n = row.n + 1 return row.n end
function T.replicated:drop() self.rows.last = 1 self.rows = nil end
function T.query:get(k) return self.rows[k] end
function T.query:size() return #self.rows end`

func largeTableRig(t *testing.T) *rig {
	r := newRig(t)
	r.mustDeploy("t.lua", largeTableScript)
	return r
}

// When a batch of commands is applied, the state machine looks ahead at later commands to prefetch
// the data that they will use. Those commands are not yet validated, so the test includes truncated
// ones. Each command must give the same result in the batch as it does when applied alone.
func TestPrefetchChangesNoResult(t *testing.T) {
	var cmds [][]byte
	for i, key := range slices.Repeat([]any{"row:1", "row:2", "", "r", "row:", "row:999999999999", "\xff", true, 7, nil}, 8) {
		put := command.AppendCall(nil, 0, 0, "t", "put", args(key, fmt.Sprint("row:", i)))
		cmds = append(cmds, put, put[:i%len(put)])
	}
	batched, single := largeTableRig(t), largeTableRig(t)
	for i, got := range batched.apply(cmds...) {
		if want := single.apply(cmds[i])[0]; show(got) != show(want) {
			t.Errorf("command %d: %s in a batch, %s alone", i, show(got), show(want))
		}
	}
}

// A Querier can look ahead at upcoming queries, to prefetch the data that they will read. It must
// do so only after a query has looked up a key in a large table, and then only once per
// state.PrefetchMax queries. The look-ahead must also tolerate malformed queries, so the test
// truncates most of the upcoming ones.
func TestQueriesArePrefetchedInGroups(t *testing.T) {
	v := largeTableRig(t).m.Publish()
	defer v.Release()
	get, lookAheads := command.AppendQuery(nil, "t", "get", args("row:1")), 0
	q := &Querier{Upcoming: func(i int) []byte {
		lookAheads++
		return get[:max(len(get)-i%16, 2)]
	}}
	q.Query(v, command.AppendQuery(nil, "t", "size", nil), nil)
	if lookAheads != 0 {
		t.Errorf("looked at %d upcoming queries without a lookup", lookAheads)
	}
	for range 2 * state.PrefetchMax {
		if got := show(decodeResult(t, q.Query(v, get, nil))); got != "{n=1}" {
			t.Fatalf("got %s", got)
		}
	}
	if lookAheads != 2*state.PrefetchMax {
		t.Errorf("looked at %d upcoming queries, want %d", lookAheads, 2*state.PrefetchMax)
	}
}

func TestLikelyKeys(t *testing.T) {
	var m Machine
	var batch []byte
	for _, values := range [][]any{{"a", "b", "c"}, {1, "d"}, {}, {"e", 2}} {
		batch = codec.AppendBytes(batch, command.AppendCall(nil, 0, 0, "t", "put", args(values...)))
	}
	m.batch.Reset(batch)
	var keys [state.PrefetchMax][]byte
	if got := fmt.Sprintf("%s", keys[:m.likelyKeys(&keys)]); got != "[a b e]" || m.batch.Left() != len(batch) {
		t.Errorf("listed %s and consumed %d bytes", got, len(batch)-m.batch.Left())
	}
}

func TestPrefetchKeepsNoDeletedTable(t *testing.T) {
	r := largeTableRig(t)
	rows, _ := state.TableOf(r.m.roots.named("t").table.GetString(nil, "rows"))
	row, _ := state.TableOf(rows.GetString(nil, "row:1"))
	gone := weak.Make(row)
	q, v := NewQuerier(), r.m.Publish()
	q.Query(v, command.AppendQuery(nil, "t", "get", args("row:1")), nil)
	v.Release()
	r.call("t", "drop")
	r.m.Sweep(1 << 10)
	runtime.GC()
	if gone.Value() != nil {
		t.Error("a deleted table is still in memory")
	}
	runtime.KeepAlive(r)
	runtime.KeepAlive(q)
}
