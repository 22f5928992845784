package luafsm

import (
	"runtime"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// BenchmarkRecordMemory stores many entries in an object: records with five fields, pairs of
// strings, or orders made of six tables. It reports the heap bytes used per entry, including its key
// and strings, both right after the script has created the entries and after a restore from a
// snapshot.
func BenchmarkRecordMemory(b *testing.B) {
	for _, entry := range []struct{ name, assignment string }{
		{"flat", `self["acct" .. i] = {id = i, owner = "user" .. i, cents = 5000, opened = now(), currency = "EUR"}`},
		{"pair", `self["key:" .. i] = "value:" .. i + 1000000`},
		{"nested", `self["order:" .. i] = {id = i, paid = 0, customer = {name = "user" .. i, city = "Berlin"}, tags = {"new", "web"},
			lines = {{sku = "sku" .. i % 1000, count = 2}, {sku = "sku" .. i % 777, count = 1}}}`},
	} {
		b.Run(entry.name, func(b *testing.B) {
			for b.Loop() {
				reportRecordMemory(b, entry.assignment)
			}
		})
	}
}

// reportRecordMemory measures the entries that a Lua assignment creates for each i.
func reportRecordMemory(b *testing.B, assignment string) {
	const n, batch = 200_000, 1000
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	r := newRig(b)
	r.mustDeploy("accounts.lua", `local A = object "accounts"
function A.replicated:add(from, to)
  for i = from, to do `+assignment+` end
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
