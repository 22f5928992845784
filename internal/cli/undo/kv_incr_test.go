package undo

import (
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/cluster"
)

// The result of kv:incr depends on what it finds, so it is no setter: a caller may have acted on that number.
func TestUndoAmongIncrements(t *testing.T) {
	runStories(t, []story{
		{"a later sum needs consent", func(s *scene) {
			cluster.DeployBuiltins(s.t, s.client, "kv")
			s.call("kv:incr", "hits", 5)
			bad := s.call("kv:incr", "hits", 1000)
			s.call("kv:incr", "hits")
			s.expectDifference(s.options(bad), "other_result kv:incr")
			s.expect(`kv:get("hits")`, "6")
		}},
		{"a later put runs again, although it now creates the key", func(s *scene) {
			cluster.DeployBuiltins(s.t, s.client, "kv")
			bad := s.call("kv:incr", "hits", 1000)
			s.call("kv:put", "hits", 7, 10)
			s.expectDifference(s.options(bad), "other_result kv:put")
			s.expect(`kv:get("hits")`, "7")
		}},
		{"the next increment opens the window instead", func(s *scene) {
			cluster.DeployBuiltins(s.t, s.client, "kv")
			o := s.accepting(s.call("kv:incr", "window", 1000, 500))
			s.call("kv:incr", "window", 1, 10)
			s.expectBlock(o, "acts_otherwise kv:incr")
			s.mustUndo(s.choose(o, "--rerun"))
			s.expect(`kv:get("window")`, "1")
			time.Sleep(12 * time.Second)
			s.expect("kv.count + table.size(kv.data)", "0")
		}},
	})
}

const orders = `
local Orders = object "orders"
function Orders:init() self.rows, self.last = {}, 0 end
function Orders.replicated:place(item)
  local id = kv:incr("id")
  self.rows["o" .. id] = item
  return id
end
function Orders.replicated:number(item)
  self.last = self.last + 1
  kv:set("o" .. self.last, item)
  return self.last
end
function Orders.replicated:bill() kv:set("invoice", self.last) end
`

// A key of kv can't be kept by itself, so the report advises what does work.
func TestAdviceForKeysOfKV(t *testing.T) {
	deploy := func(s *scene) {
		cluster.DeployBuiltins(s.t, s.client, "kv")
		s.deploy("orders.lua", orders)
	}
	runStories(t, []story{
		{"a method takes its ids from kv", func(s *scene) {
			deploy(s)
			o := s.accepting(s.call("orders:place", "stray"))
			s.call("orders:place", "rope")
			s.expectAdvice(o, "acts_otherwise orders:place", "--keep kv", "the field that counts")
			o.Keep = keep("kv")
			s.mustUndo(o)
			s.expect("orders.rows", `{"o2":"rope"}`)
		}},
		{"a client takes its ids from kv, which has all of the damage", func(s *scene) {
			deploy(s)
			s.call("kv:incr", "id")
			took := s.call("kv:incr", "id")
			stored := s.call("kv:set", "o2", "stray")
			s.call("kv:incr", "id")
			o := s.accepting(took, stored)
			if f := s.expectDifferenceAdvice(o, "other_result kv:incr", "leave the call that took one out of the undo"); strings.Contains(f.Advice, "--keep") {
				s.t.Errorf("the advice is %q, expected no --keep", f.Advice)
			}
			s.mustUndo(s.options(stored))
			s.expect("kv.data", `{"id":3}`)
		}},
		{"a method with its own counter only stores its rows in kv", func(s *scene) {
			deploy(s)
			o := s.accepting(s.call("orders:number", "stray"))
			s.call("orders:number", "rope")
			s.expectAdvice(o, "acts_otherwise orders:number", "--keep the field that counts", "--keep orders")
			o.Keep = keep("orders.last")
			s.mustUndo(o)
			s.expect("kv.data", `{"o2":"rope"}`)
		}},
		{"a method stores an invoice in kv", func(s *scene) {
			deploy(s)
			o := s.accepting(s.exec("orders.last = 7"))
			s.call("orders:bill")
			s.expectDifferenceAdvice(o, "other_value orders:bill", "--keep kv")
			o.Keep = keep("kv")
			s.mustUndo(o)
			s.expect("{orders.last, kv.data.invoice}", "[0,7]")
		}},
	})
}
