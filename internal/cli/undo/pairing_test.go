package undo

import (
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

// renewingClub queues a reminder for a member without credit. It then sets its next timer, and stores the id.
const renewingClub = `
local Club = object "club"
function Club:init() self.credit, self.state = 0, "active" end
function Club.replicated:give(n) self.credit = self.credit + n end
function Club.replicated:renew()
  pcall(function() after(5, "renew") error("rolled back") end)
  if self.credit >= 10 then
    self.credit, self.state = self.credit - 10, "renewed"
  else
    self.state = "past_due"
    queue:add("reminder", {delay = 600})
  end
  self.timer = after(3600, "renew")
end
function Club.replicated:leave() return cancel(self.timer) end`

// flaggingDesk either queues a review or sets its own timer.
const flaggingDesk = `
local Desk = object "desk"
function Desk:init() self.threshold = 1000 end
function Desk.replicated:set(cents) self.threshold = cents end
function Desk.replicated:order(cents)
  if cents > self.threshold then queue:add("review", {delay = 600}) else after(600, "ship") end
end
function Desk.replicated:ship() end`

func TestUndoPairsTimersByMethod(t *testing.T) {
	effort.Long(t)
	deployQueue := func(s *scene) {
		queue, _ := scripts.Get("queue.lua")
		s.deploy(queue.Name, scripts.Standalone(queue).Source)
	}
	runStories(t, []story{
		{"the queue would have set a timer before the method's own", func(s *scene) {
			deployQueue(s)
			s.deploy("club.lua", renewingClub)
			bad := s.call("club:give", 100)
			s.call("club:renew")
			blocks := s.expectRefusal(s.accepting(bad), "blocked").Blocks
			s.expectFindings(blocks, "built_in queue")
			_, flag, _ := strings.Cut(blocks[0].Advice, "undo the rest with ")
			s.mustUndo(s.adding(s.accepting(bad), flag))
			s.expect("club.state", `"past_due"`)
			s.call("club:give", 10)
			s.call("club:leave") // the stored id must cancel the real timer
			time.Sleep(3700 * time.Second)
			s.expect("club.credit", "10")
		}},
		{"the queue has set a timer before the method's own", func(s *scene) {
			deployQueue(s)
			s.deploy("club.lua", renewingClub)
			s.call("club:give", 10)
			bad := s.call("club:give", -10)
			s.call("club:renew")
			s.mustUndo(s.adding(s.accepting(bad), "--keep queue"))
			s.expect("club.state", `"renewed"`)
			s.call("club:give", 10)
			s.call("club:leave")
			time.Sleep(3700 * time.Second)
			s.expect("club.credit", "10")
		}},
		{"the queue's timer stands in for no other", func(s *scene) {
			deployQueue(s)
			s.deploy("desk.lua", flaggingDesk)
			bad := s.call("desk:set", 10)
			s.call("desk:order", 50)
			s.expectBlock(s.adding(s.accepting(bad), "--keep queue"), "needs_timer desk:order")
		}},
	})
}
