package node

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/heap"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
)

// The rows of taggedScript have an index of 7 MB. Each call of scatter writes all over it.
const (
	taggedScript = `local T = object("tagged", {indexes = {rows = {tag = {"tags[]"}}}})
local function row(id)
  local tags = {}
  for j = 1, 20 do tags[j] = (id * 20 + j) * 7919 % 100003 .. ("x"):rep(220) end
  return {tags = tags}
end
function T:init() self.rows = {} end
function T.query:size() return #self.rows end
function T.replicated:scatter(n)
  for _ = 1, n do table.insert(self.rows, row(#self.rows)) end
  return table.with_index(self, "tag"):count()
end`
	largeScatter = `tagged:scatter(500)`
	fillScatters = 3

	testVersionsLimit = 1 << 20
	// testVersionsMost allows for three measures, each of which follows half a megabyte of copies.
	testVersionsMost = 3 << 20
)

// A filledHeap needs a fixed share of its limit.
type filledHeap struct {
	fakeHeap
	percent int64
}

func (h *filledHeap) Pressure() (heap.Pressure, int64, int64) { return heap.Normal, h.percent, 100 }

// A midwayTest plays the applier of an unstarted node.
type midwayTest struct {
	*testing.T
	n     *Node
	m     *luafsm.Machine
	query *luafsm.Version // of a running query, which ends once it is outdated

	peak   int64 // of the retained memory
	unheld bool  // the stale reads have lacked a version during a call
}

func newMidwayTest(t *testing.T, memory HeapMonitor) *midwayTest {
	w := &midwayTest{T: t}
	w.n, _ = newUnstartedNode()
	w.n.cfg.Heap = memory
	w.n.holders.setBudget(replica.Budget{Versions: testVersionsLimit})
	w.m = luafsm.NewCurrent(luafsm.Options{BoundVersions: w.n.boundVersionsInCall, Pace: w.observe})
	w.apply(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "tagged.lua", Source: taggedScript}}))
	w.exec(fillScatters, largeScatter)
	w.unheld = false
	return w
}

func (w *midwayTest) observe() {
	w.peak = max(w.peak, w.m.Retained())
	w.unheld = w.unheld || w.n.stale.heldIndex() == 0
	if w.query != nil && w.n.pins.isOutdated(w.query.Index()) {
		w.query.Release()
		w.query = nil
	}
}

func (w *midwayTest) apply(cmds ...[]byte) {
	w.m.Apply(nextEntry(w.m, cmds...).Entry, &luafsm.Results{Each: func(_ int, result []byte) {
		if r, err := command.DecodeResult(new(codec.NewDecoder(result))); err != nil || r.Code != command.CodeOK {
			w.Fatalf("a call has failed: %s, %v", r.Message, err)
		}
		w.n.boundVersionsAfterCall(w.m)
	}})
}

// exec applies one entry with so many copies of a chunk.
func (w *midwayTest) exec(calls int, source string) {
	var cmds [][]byte
	for range calls {
		cmds = append(cmds, command.AppendExec(nil, source, codec.AppendArrayLen(nil, 0)))
	}
	w.apply(cmds...)
}

// startSnapshot begins a snapshot that ends only when the applier waits for it, in virtual time. Stale reads must have a version then.
func (w *midwayTest) startSnapshot() {
	v, done := w.m.Publish(), make(chan struct{})
	w.n.pins.dump = &dump{index: v.Index(), released: done}
	time.AfterFunc(time.Minute, func() {
		if w.n.stale.heldIndex() == 0 {
			w.Error("stale reads wait for the snapshot")
		}
		v.Release()
		close(done)
	})
}

func (w *midwayTest) checkBounded() {
	w.Helper()
	if w.peak > testVersionsMost {
		w.Errorf("versions have retained %d bytes, want at most %d", w.peak, testVersionsMost)
	}
	if held := w.n.stale.heldIndex(); held == 0 || w.n.pins.isOutdated(held) {
		w.Errorf("after the call, stale reads have version %d, and the horizon is %d", held, w.n.pins.horizon.Load())
	}
}

// A large call ends a paginated read and a query, and waits for a snapshot, rather than copy the whole index.
func TestLargeCallFreesVersions(t *testing.T) {
	for _, memory := range effort.Sample([]HeapMonitor{&filledHeap{percent: 60}, heap.NewGuest()}, 2, 1) {
		synctest.Test(t, func(t *testing.T) {
			w := newMidwayTest(t, memory)
			w.query = w.m.Publish()
			w.n.pins.pin(w.query)
			w.n.stale.hold(w.m)
			w.startSnapshot()
			w.exec(1, largeScatter)
			w.checkBounded()
		})
	}
}

func TestLargeCallKeepsVersionsIfMemoryIsSpare(t *testing.T) {
	effort.Long(t)
	w := newMidwayTest(t, &filledHeap{percent: 40})
	w.query = w.m.Publish()
	w.n.stale.hold(w.m)
	w.exec(1, largeScatter)
	if w.unheld || w.query == nil || w.peak <= testVersionsMost {
		t.Errorf("stale reads have waited: %v; the query has ended: %v; %d bytes were retained", w.unheld, w.query == nil, w.peak)
	}
}

// If an older snapshot and query are what exceeds the limit, stale reads keep their version.
func TestOlderVersionsGoFirst(t *testing.T) {
	effort.Long(t)
	synctest.Test(t, func(t *testing.T) {
		w := newMidwayTest(t, heap.NewGuest())
		w.query = w.m.Publish()
		w.startSnapshot()
		w.n.holders.versions.limit.Store(1 << 30)
		w.exec(1, largeScatter)
		w.n.holders.versions.limit.Store(w.m.Retained())
		w.n.stale.hold(w.m)
		w.unheld = false
		w.exec(1, `tagged:scatter(100)`)
		if w.unheld || w.query != nil {
			t.Errorf("stale reads have waited: %v; the old query has ended: %v", w.unheld, w.query == nil)
		}
	})
}

// An entry of many small calls is bounded too, and stale reads never wait, whether or not they had a version before it.
func TestSmallCallsMakeNoStaleReadWait(t *testing.T) {
	effort.Long(t)
	for _, held := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newMidwayTest(t, heap.NewGuest())
			if held {
				w.n.stale.hold(w.m)
			}
			w.startSnapshot()
			w.exec(500, `tagged:scatter(1)`)
			w.checkBounded()
			if held && w.unheld {
				t.Error("stale reads have lost their version")
			}
		})
	}
}

// An embedded node gives up the stale reads' version during a large call, and serves them again afterwards.
func TestEmbeddedNodeBoundsVersionsInACall(t *testing.T) {
	effort.Long(t)
	t.Parallel()
	var node atomic.Pointer[Node]
	held := make(chan bool, 2)
	cfg := Config{Name: "n1", Single: true, Memory: 256 << 20, Heap: heap.NewGuest()}
	cfg.Print = func(_, _ string) { held <- node.Load().stale.heldIndex() > 0 }
	cfg.onWork = func(*replica.Work) {
		if n := node.Load(); n != nil {
			n.holders.versions.limit.Store(testVersionsLimit) // as if the quota were full
		}
	}
	n := startNode(t, cfg)
	t.Cleanup(n.Kill)
	awaitQuota(t, n)
	cl := dial(t, n)
	defer cl.Close()
	deployNamed(t, cl, "tagged.lua", taggedScript)
	for range fillScatters {
		_, err := cl.ExecLua(t.Context(), largeScatter)
		mustSucceed(t, err)
	}
	node.Store(n)
	_, err := cl.ExecLua(t.Context(), fmt.Sprintf(`print("before") %s print("after")`, largeScatter))
	mustSucceed(t, err)
	if before, after := <-held, <-held; !before || after {
		t.Errorf("a version is held at the call's start: %v, and at its end: %v", before, after)
	}
	v, err := cl.Reading(client.Stale).Query(t.Context(), "tagged", "size")
	if rows := mustSingleValue(t, v, err); rows != int64(2000) {
		t.Errorf("a stale read finds %v rows, want 2000", rows)
	}
}
