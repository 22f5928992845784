package node

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

const quickScript = `local T = object "t"
function T:init() self.n = 0 end
function T.replicated:inc() self.n = self.n + 1 end
function T.query:count(n) for _ = 1, n do end return n end
function T.query:who() return caller() end
function T.query:say(n) print("hello") return self:count(n) end`

// nextEntry puts the given commands into a log entry that follows the last entry applied by the
// state machine m. It returns that entry as a work item for the applier.
func nextEntry(m *luafsm.Machine, cmds ...[]byte) *replica.Work {
	data := command.AppendBatchHead(nil, command.BatchHead{Count: len(cmds)})
	for _, cmd := range cmds {
		data = codec.AppendBytes(data, cmd)
	}
	span := uint32(len(cmds))
	return &replica.Work{Kind: replica.WorkApply, Entry: raft.Entry{Index: m.Index() + raft.Index(span), Span: span, Kind: raft.EntryBatch, Data: data}}
}

// The applier goroutine, which executes calls, also runs short queries ("quick reads") itself
// instead of passing them to the pool of reader goroutines. To leave time for calls, it limits
// these queries with a budget, which each applied call refills. To keep each client's queries in
// order, it never runs a query while the same client has an earlier one waiting in the pool.
func TestQuickReadsShareTheApplierWithCalls(t *testing.T) {
	n, m := newUnstartedNode()
	n.setBudget(replica.NewBudget(0, replica.Fsync))
	m.Apply(nextEntry(m, command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "t.lua", Source: quickScript}})).Entry, new(luafsm.Results))
	v, c := m.Publish(), &clientConn{node: n}
	count := func(steps uint64) replica.Query {
		args := codec.AppendUint(codec.AppendArrayLen(nil, 1), steps)
		return replica.Query{Ticket: replica.Ticket{To: c, Deadline: 1}, Payload: command.AppendQuery(nil, "t", "count", args)}
	}
	short := slices.Repeat([]replica.Query{count(1000)}, 1000)
	answered := func(queries ...replica.Query) int { return len(queries) - len(n.quick.answer(n, v, queries)) }

	if got := answered(short...); got != 0 {
		t.Errorf("answered %d queries before any call", got)
	}
	n.quick.earn(1)
	if got := answered(short...); got != 2 {
		t.Errorf("answered %d queries after one call, want 2", got)
	}
	n.quick.earn(1 << 20)
	if got := answered(short...); got < 100 || got > quickCreditMax/1000 {
		t.Errorf("answered %d queries after many calls, want 100 to %d", got, quickCreditMax/1000)
	}

	n.quick.earn(1 << 20)
	if got := answered(count(1), count(quickSteps), count(1)); got != 1 {
		t.Errorf("answered %d queries, want only the one before the long query", got)
	}
	n.quick.earn(1)
	if answered(short...) != 0 {
		t.Error("tried again right after a long query")
	}

	n.quick.earn(1 << 20)
	failing := count(0)
	failing.Payload = command.AppendQuery(nil, "t", "count", nil)
	if got := answered(slices.Repeat([]replica.Query{failing}, 1000)...); got == 0 || got > quickCreditMax/quickSteps {
		t.Errorf("answered %d failing queries, want 1 to %d", got, quickCreditMax/quickSteps)
	}

	n.quick.earn(1 << 20)
	acting := count(0)
	acting.Payload, acting.As = command.AppendQuery(nil, "t", "who", nil), "customer"
	if answered(acting) != 1 || !bytes.HasSuffix(c.out.buf, []byte(acting.As)) {
		t.Error("caller() did not return the name that the query acts for")
	}

	n.readers.push(m.Publish(), short[:1])
	if answered(short...) != 0 {
		t.Error("a query overtook its client's query in the pool")
	}
}

// A query may first run on the applier goroutine, or on the goroutine of an in-process client. If
// it takes too long there, it is aborted and run again by the pool of reader goroutines. Whatever
// the query prints must still appear only once.
func TestQueryPrintsOnce(t *testing.T) {
	var printed atomic.Int64
	n := startNode(t, Config{Name: "solo", Single: true, Print: func(string, string) { printed.Add(1) }})
	defer n.Kill()
	await(t, n)
	cl := dial(t, n)
	defer cl.Close()
	deployNamed(t, cl, "t.lua", quickScript)
	for _, steps := range []int64{1, 2_000_000} {
		for _, mode := range []client.Mode{client.Linearizable, client.Stale} {
			for range 1 + quickDebt/quickPerCall {
				if _, err := cl.Call(t.Context(), "t", "inc"); err != nil {
					t.Fatal(err)
				}
			}
			// Read twice. The applier may still be busy with the calls above during the first read,
			// but is idle during the second, and a stale read takes a different path then.
			for range 2 {
				if v, err := cl.Reading(mode).Query(t.Context(), "t", "say", steps); mustSingleValue(t, v, err) != steps || printed.Swap(0) != 1 {
					t.Errorf("%v read of %d steps: got %v, or it did not print exactly once", mode, steps, v)
				}
			}
		}
	}
}
