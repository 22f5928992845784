package luafsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// ordersByHand keeps two indexes in further tables. Its change updates only the one that needs it.
const ordersByHand = `local O = object "orders"
function O:init() self.rows, self.by_customer, self.by_expiry = {}, {}, {} end
local function reindex(self, order, id)
  self.by_customer[order.customer .. "\0" .. order.id] = id
  self.by_expiry[string.format("%012d", order.expires) .. order.id] = id
end
function O.replicated:put(id, customer)
  if self.rows[id] then reindex(self, self.rows[id], nil) end
  self.rows[id] = {id = id, customer = customer, cents = 100, expires = index()}
  reindex(self, self.rows[id], id)
end
function O.replicated:change(id, customer)
  local order = self.rows[id]
  self.by_customer[order.customer .. "\0" .. id] = nil
  order.customer = customer
  self.by_customer[customer .. "\0" .. id] = id
end
function O.replicated:page(_, customer)
  local orders = {}
  for _, id in table.range(self.by_customer, {prefix = customer .. "\0", reverse = true}) do
    if #orders == 20 then return orders, id end
    orders[#orders + 1] = self.rows[id]
  end
  return orders
end`

const ordersDeclared = `local O = object("orders", {indexes = {rows = {by_customer = {"customer"}, by_expiry = {"expires"}}}})
function O:init() self.rows = {} end
function O.replicated:put(id, customer) self.rows[id] = {id = id, customer = customer, cents = 100, expires = index()} end
function O.replicated:change(id, customer) self.rows[id].customer = customer end
function O.replicated:page(_, customer)
  return table.with_index(self, "by_customer"):where(customer):page{limit = 20, reverse = true}
end`

// BenchmarkIndexes reports the time of a call with a declared index, as a ratio to one that is kept by hand. The two
// take turns with the same entries, and the median discounts the other load of the host.
func BenchmarkIndexes(b *testing.B) {
	const rows, customers, batch = 50_000, 997, 50
	for _, method := range []string{"put", "change", "page"} {
		b.Run(method, func(b *testing.B) {
			byHand, declared := newRig(b), newRig(b)
			byHand.mustDeploy("orders.lua", ordersByHand)
			declared.mustDeploy("orders.lua", ordersDeclared)
			calls := 0
			round := func(method string) (ratio float64) {
				var cmds [][]byte
				for range batch {
					id := calls
					if method != "put" {
						id = calls * 7919 % rows
					}
					cmds = append(cmds, command.AppendCall(nil, 0, 0, "orders", method, args(fmt.Sprintf("%020d", id), fmt.Sprint("customer", calls%customers))))
					calls++
				}
				return declared.timeEntry(cmds) / byHand.timeEntry(cmds)
			}
			for calls < rows {
				round("put")
			}
			var ratios []float64
			for b.Loop() {
				ratios = append(ratios, round(method))
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "declared/by-hand")
		})
	}
}

// timeEntry applies commands that must succeed, and returns how many seconds that took.
func (r *rig) timeEntry(cmds [][]byte) float64 {
	data := command.AppendBatch(nil, command.BatchHead{Clock: r.clock}, cmds...)
	entry := raft.Entry{Index: r.m.Index() + raft.Index(len(cmds)), Span: uint32(len(cmds)), Kind: raft.EntryBatch, Data: data}
	began := time.Now()
	r.m.Apply(entry, &Results{Each: func(_ int, result []byte) {
		if !command.Succeeded(result) {
			r.t.Errorf("a call failed: %q", result)
		}
	}})
	return time.Since(began).Seconds()
}

// playersWith returns a script that finds players by name, through an index of the given field. The statement keep
// may store a copy in the row, and the expression key turns a name into the value to look for.
func playersWith(field, keep, key string) string {
	return fmt.Sprintf(`local P = object("players", {indexes = {rows = {by_name = {%q, unique = true}}}})
function P:init() self.rows = {} end
function P.replicated:put(id, name) local row = {profile = {name = name}, score = 0} %[2]s self.rows[id] = row end
function P.replicated:change(id, name) local row = self.rows[id] row.profile.name = name %[2]s end
function P.replicated:get(_, name) return table.with_index(self, "by_name"):get(%[3]s).score end`, field, keep, key)
}

// BenchmarkIndexFields is like BenchmarkIndexes, for a nested or folded field beside a plain index of a copy.
func BenchmarkIndexFields(b *testing.B) {
	const rows, batch = 50_000, 50
	for _, c := range []struct{ name, field, key string }{
		{"nested", "profile.name", "name"},
		{"folded", "profile.name folded", "name:lower()"},
	} {
		for _, method := range []string{"put", "change", "get"} {
			b.Run(c.name+"/"+method, func(b *testing.B) {
				byHand, declared := newRig(b), newRig(b)
				byHand.mustDeploy("players.lua", playersWith("copy", "row.copy = "+c.key, c.key))
				declared.mustDeploy("players.lua", playersWith(c.field, "", "name"))
				calls := 0
				round := func(method string) (ratio float64) {
					var cmds [][]byte
					for range batch {
						id := calls
						name := calls
						switch method {
						case "change":
							id = calls * 7919 % rows
						case "get":
							name = calls * 7919 % rows
						}
						cmds = append(cmds, command.AppendCall(nil, 0, 0, "players", method, args(id, fmt.Sprintf("User%d@Example.com", name))))
						calls++
					}
					return declared.timeEntry(cmds) / byHand.timeEntry(cmds)
				}
				for calls < rows {
					round("put")
				}
				var ratios []float64
				for b.Loop() {
					ratios = append(ratios, round(method))
				}
				slices.Sort(ratios)
				b.ReportMetric(ratios[len(ratios)/2], "declared/by-hand")
			})
		}
	}
}
