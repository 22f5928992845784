package luafsm

import (
	"runtime"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// BenchmarkRecordMemory stores many records, each a Lua table with five fields, in an object. It
// reports the heap bytes used per record, including its key and strings, both right after the
// script has created the records and after a restore from a snapshot.
func BenchmarkRecordMemory(b *testing.B) {
	const n, batch = 200_000, 2000
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	for b.Loop() {
		r := newRig(b)
		r.mustDeploy("accounts.lua", `local A = object "accounts"
function A.replicated:add(from, to)
  for i = from, to do self["acct" .. i] = {id = i, owner = "user" .. i, cents = 5000, opened = now(), currency = "EUR"} end
end`)
		empty := heap()
		for from := 1; from <= n; from += batch {
			if res := r.call("accounts", "add", from, from+batch-1); res.Code != command.CodeOK {
				b.Fatal(show(res))
			}
		}
		b.ReportMetric((heap()-empty)/n, "B/record")
		r.m = restored(b, r.m)
		b.ReportMetric((heap()-empty)/n, "B/restored")
		b.ReportMetric(float64(r.m.Usage().Bytes)/n, "B/counted")
	}
}
