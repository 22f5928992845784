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
