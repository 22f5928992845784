package luafsm

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
)

const schemaRows = `---@class Row
---@field customer string
---@field cents %s
---@field status "open"|"paid"
---@field at number
---@field gift boolean
---@field note? string
---@class O
---@field rows table<string, Row>
local O = object("orders", {%s})
function O:init() self.rows = {} end
function O.replicated:put(id) self.rows[id] = {customer = "c" .. #id, cents = 100, status = "open", at = now(), gift = false} end
function O.replicated:change(id) local row = self.rows[id] row.cents = row.cents + 1 end`

// BenchmarkSchemas reports the time of a call with a schema, as a ratio to one without. The two take turns.
func BenchmarkSchemas(b *testing.B) {
	const rows, batch = 300_000, 50
	plain, typed := newRig(b), newRig(b)
	plain.mustDeploy("orders.lua", fmt.Sprintf(schemaRows, "integer", ""))
	typed.mustDeploy("orders.lua", fmt.Sprintf(schemaRows, "integer", `schema = "O"`))
	calls := 0
	measure := func(method string, rounds int) {
		var ratios, times []float64
		for range rounds {
			var cmds [][]byte
			for range batch {
				cmds = append(cmds, command.AppendCall(nil, 0, 0, "orders", method, args(fmt.Sprint("o", calls*7919%rows))))
				calls++
			}
			without := plain.timeEntry(cmds)
			ratios, times = append(ratios, typed.timeEntry(cmds)/without), append(times, without/batch*1e9)
		}
		slices.Sort(ratios)
		slices.Sort(times)
		b.ReportMetric(ratios[rounds/2], method+"-typed/plain")
		b.ReportMetric(times[rounds/2], method+"-plain-ns")
	}
	measure("put", rows/batch)
	measure("change", rows/batch)
}

// BenchmarkSchemaScan reports the time of a deploy that declares, tightens and loosens the class of a million rows.
func BenchmarkSchemaScan(b *testing.B) {
	r := newRig(b)
	r.mustDeploy("orders.lua", fmt.Sprintf(schemaRows, "number", ""))
	for from := 0; from < 1_000_000; from += 50_000 {
		r.exec(fmt.Sprintf(`for i = %d, %d do orders:put("o" .. i) end`, from+1, from+50_000))
	}
	for _, form := range []string{"unpacked", "packed"} {
		for _, change := range [][2]string{{"declare", "number"}, {"tighten", "integer"}, {"loosen", "number|string"}} {
			runtime.GC()
			began, steps := time.Now(), r.m.Charged().Steps
			r.mustDeploy("orders.lua", fmt.Sprintf(schemaRows, change[1], `schema = "O"`))
			b.Logf("%s, %s: %v, %d steps", form, change[0], time.Since(began), r.m.Charged().Steps-steps)
		}
		r.mustDeploy("orders.lua", fmt.Sprintf(schemaRows, "number", ""))
		r.m.opts.Room = LeastRoom
		r.m = restored(b, r.m)
	}
}
