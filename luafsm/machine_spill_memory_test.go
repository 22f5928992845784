package luafsm

import (
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm/state"
)

// A gaugedScratch measures the heap during some reads, without its own pages.
type gaugedScratch struct {
	state.MemoryScratch
	stored atomic.Int64
	read   int   // bytes since the last measurement
	peak   int64 // of the measurements
}

func (s *gaugedScratch) Write(b []byte) (int64, bool) {
	s.stored.Add(int64(len(b)))
	return s.MemoryScratch.Write(b)
}

func (s *gaugedScratch) Free(at int64, n int) {
	s.stored.Add(-int64(n))
	s.MemoryScratch.Free(at, n)
}

func (s *gaugedScratch) Read(b []byte, at int64) {
	if s.read += len(b); s.read > 2<<20 {
		s.read = 0
		s.peak = max(s.peak, s.heap())
	}
	s.MemoryScratch.Read(b, at)
}

func (s *gaugedScratch) heap() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc) - s.stored.Load()*9/8 // Go rounds the pages up
}

// Work that reads a whole state of seven rooms holds less than one room of it at a time.
func TestWorkOnASpilledStateHasBoundedMemory(t *testing.T) {
	effort.Long(t)
	const room, rows = 4 << 20, 25_000
	scratch := new(gaugedScratch)
	r := newSpillingRig(t, Options{Room: room, Spill: state.NewSpill(scratch, room/16)}, textsScript("", ""))
	r.set(command.DerivedQuota, room)
	r.mustSetQuota(8 * room)
	r.set("call_bytes", room/4)
	r.addTexts(rows)
	deploy := func(options, more string) []byte {
		source := textsScript(options, more)
		if strings.Contains(options, "schema") {
			source = textsClass + source
		}
		return command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "data.lua", Source: source}})
	}
	const (
		indexed   = `indexes = {rows = {by_id = {"id", unique = true}}}`
		checked   = indexed + `, schema = "Data"`
		updateAll = `for _, row in pairs(data.rows) do row.text = row.text:reverse() end`
		inPages   = `function D:migrate(_, cursor)
  local n = 0
  for key, row in table.range(self.rows, {from = cursor}) do
    if n == 200 then return key end
    row.text, n = row.text:reverse(), n + 1
  end
end`
	)
	dryRun := func(chunk string) string {
		_, predicted, err := command.DecodeDryRun(r.query(command.AppendExecQuery(nil, command.ExecDryRun, chunk, args())).Values)
		if err != nil {
			t.Fatal(err)
		}
		return show(predicted)
	}
	for _, c := range []struct {
		what string
		run  func()
	}{
		{"an index build", func() {
			r.mustRefuse(deploy(indexed, ""), command.Building)
			for r.m.Building() {
				r.apply(command.AppendTick(nil))
			}
			r.mustApply(deploy(indexed, ""))
		}},
		{"the dry run of a schema scan", func() {
			if res := decodeResult(t, r.m.Try(deploy(checked, ""), r.clock, true).Result); res.Code != command.CodeOK {
				t.Error(show(res))
			}
		}},
		{"a schema scan", func() { r.mustApply(deploy(checked, "")) }},
		{"a migration at once", func() {
			r.mustRefuse(deploy(checked+", version = 2", `function D:migrate() for _, row in pairs(self.rows) do row.id = -row.id end end`), spilledLimit)
		}},
		{"a migration in steps", func() {
			r.mustApply(deploy(checked+", version = 2, stepwise = true", inPages))
			r.expect("halted migrations", fmt.Sprint(r.runMigrations()), "0")
			r.expect("the last row", r.exec(`return data.rows.key125000.text:sub(1, 8)`), "00052000")
		}},
		{"the dry run of an update", func() { r.expectPart("a dry run", dryRun(updateAll), "limit of a call reached") }},
		{"the dry run of a replacement", func() {
			r.expect("a dry run", dryRun(`data.rows = {} for i = 1, 100 do data.other[i] = ("x"):rep(3000) end`), "")
		}},
		{"a query", func() {
			v, q := r.m.Publish(), Querier{HasSpare: func() bool { return true }}
			defer v.Release()
			const count = `local n = 0 for _, row in pairs(data.rows) do n = n + 1 end return n`
			r.expect("a query", show(decodeResult(t, q.Query(v, command.AppendExecQuery(nil, command.ExecReadOnly, count, args()), nil))), fmt.Sprint(rows))
		}},
	} {
		before := scratch.heap()
		scratch.peak = before
		c.run()
		grown := max(scratch.peak, scratch.heap()) - before
		t.Logf("%s: %d KiB", c.what, grown>>10)
		if grown > room {
			t.Errorf("%s takes %d bytes, with a room of %d", c.what, grown, room)
		}
	}
}

// A process with less memory than the voters spills a state whose calls pay nothing for their copies. A call that
// reads all strings and keeps none doesn't hold them there.
func TestSmallReplicaLetsGoOfCopies(t *testing.T) {
	effort.Long(t)
	const room = 1 << 20
	scratch := new(gaugedScratch)
	r := newSpillingRig(t, Options{Room: room, Spill: state.NewSpill(scratch, room/16)}, textsScript("", ""))
	r.set(command.DerivedQuota, 64*room)
	r.mustSetQuota(0)
	r.set("call_bytes", 1<<20)
	for n := range 50 {
		r.exec(`for i = 200 * ... + 1, 200 * ... + 200 do data.other[i] = ("%08d"):format(i):rep(125) end`, n)
	}
	before := scratch.heap()
	scratch.peak = before
	r.expect("a call", r.exec(`local n = 0 for _, text in ipairs(data.other) do n = n + #text end return n`), "10000000")
	if grown := scratch.peak - before; grown > 3*room || scratch.stored.Load() < 7*room {
		t.Errorf("the call takes %d bytes, and %d are cold", grown, scratch.stored.Load())
	}
}
