package undo

import (
	"fmt"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// sweptHolds removes its expired rows five at a time.
const sweptHolds = `
local Holds = object("holds", {indexes = {rows = {by_expiry = {"expires"}}}})
function Holds:init() self.rows, self.ttl = {}, 900 after(1, "expire") end
function Holds.replicated:set_ttl(seconds) self.ttl = seconds end
function Holds.replicated:put(first, last) for id = first, last do self.rows[id] = {expires = now() + self.ttl} end end
function Holds.replicated:expire()
  local ids, more = table.with_index(self, "by_expiry"):page{to = now(), limit = 5, ids = true}
  for _, id in ipairs(ids) do self.rows[id] = nil end
  after(more and 0 or 1, "expire")
end`

// hourlyBilling retries every second while it has no price. The verb is for the statement that sets its timer.
const hourlyBilling = `
local Billing = object "billing"
function Billing:init() self.price, self.charged = 1000, 0 end
function Billing.replicated:start() after(0, "bill") end
function Billing.replicated:set(price) self.price = price end
function Billing.replicated:bill()
  self.charged = self.charged + (self.price or 0)
  local delay = self.price and 3600 or 1
  %s
end`

func TestUndoAmongPeriodicTimers(t *testing.T) {
	effort.Long(t)
	// startWithoutPrice returns the index of the mistake.
	startWithoutPrice := func(s *scene, setsTimer string, lasts time.Duration) uint64 {
		s.deploy("billing.lua", fmt.Sprintf(hourlyBilling, setsTimer))
		bad := s.call("billing:set", nil)
		s.call("billing:start")
		time.Sleep(lasts)
		return bad
	}
	restorePrice := func(s *scene) {
		s.call("billing:set", 1000)
		time.Sleep(2 * time.Second)
	}
	const plain = `after(delay, "bill")`
	runStories(t, []story{
		{"a sweep that the mistake has hurried", func(s *scene) {
			s.deploy("holds.lua", sweptHolds)
			bad := s.call("holds:set_ttl", 0)
			s.call("holds:put", 1, 23)
			time.Sleep(5 * time.Second)
			s.mustUndo(s.accepting(bad))
			s.expect("table.size(holds.rows)", "23")
			time.Sleep(905 * time.Second)
			s.expect("table.size(holds.rows)", "0")
		}},
		{"a sweep that the mistake has left idle", func(s *scene) {
			s.deploy("holds.lua", sweptHolds)
			s.call("holds:set_ttl", 1)
			bad := s.call("holds:set_ttl", 900)
			s.call("holds:put", 1, 23)
			time.Sleep(10 * time.Second)
			s.mustUndo(s.accepting(bad))
			s.expect("table.size(holds.rows)", "0")
		}},
		{"a job that has retried runs once per period", func(s *scene) {
			bad := startWithoutPrice(s, plain, 3500*time.Millisecond)
			s.expectBlock(s.accepting(bad), "needs_timer billing:bill") // its pending retry would charge again
			restorePrice(s)
			s.mustUndo(s.accepting(bad))
			time.Sleep(3590 * time.Second)
			s.expect("billing.charged", "1000")
			time.Sleep(20 * time.Second)
			s.expect("billing.charged", "2000")
		}},
		{"a job that would run more than a minute late", func(s *scene) {
			bad := startWithoutPrice(s, plain, 90*time.Second)
			restorePrice(s)
			s.expectBlock(s.accepting(bad), "needs_timer billing:bill")
		}},
		{"a job that stores its timer's id", func(s *scene) {
			bad := startWithoutPrice(s, `self.next = {timer = after(delay, "bill")}`, 3500*time.Millisecond)
			restorePrice(s)
			s.expectBlock(s.accepting(bad), "needs_timer billing:bill")
		}},
		{"a job with other arguments", func(s *scene) {
			bad := startWithoutPrice(s, `after(delay, "bill", delay)`, 3500*time.Millisecond)
			restorePrice(s)
			s.expectBlock(s.accepting(bad), "needs_timer billing:bill")
		}},
	})
}
