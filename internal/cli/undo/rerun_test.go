package undo

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/history/undo"
	"github.com/syncsh/syncsh/internal/test/effort"
)

const store = `
local Store = object "store"
function Store:init() self.open, self.paid = {}, {} end
function Store.replicated:add(item) self.open[item] = after(100, "expire", item) end
function Store.replicated:pay(item) return cancel(self.open[item]) end
function Store.replicated:settle(item) assert(self:pay(item), "already paid") end
function Store.replicated:expire(item) self.open[item] = nil end
function Store.replicated:ship(item)
  if not self:pay(item) then return false end
  queue:put(item)
end
function Store.replicated:extend(item)
  if not self:pay(item) then return false end
  self:add(item)
end
function Store.query:items()
  local items = ""
  for item in pairs(self.open) do items = items .. item end
  return items
end
`

// payByMistake adds an order for each letter, and returns the options that undo a test's payments of them all.
func (s *scene) payByMistake(items string) Options {
	s.deployClub()
	s.deploy("store.lua", store)
	s.callEach("store:add", items)
	return s.accepting(s.callEach("store:pay", items)...)
}

// rerunnable returns the indexes that a report offers to --rerun, in order.
func rerunnable(report *Report) (indexes []uint64) {
	for _, f := range report.Differences {
		if f.Rerunnable {
			indexes = append(indexes, f.Indexes...)
		}
	}
	slices.Sort(indexes)
	return indexes
}

// preview returns the report of a dry run, and its text.
func (s *scene) preview(o Options) (*Report, string) {
	s.t.Helper()
	var out strings.Builder
	o.DryRun = true
	o.Out = &out
	return s.mustUndo(o), out.String()
}

// expectPaid waits until the unpaid orders have expired, and checks which are left.
func (s *scene) expectPaid(items string) {
	s.t.Helper()
	time.Sleep(101 * time.Second)
	s.expect("store:items()", `"`+items+`"`)
}

func TestRerunOfOneCall(t *testing.T) {
	effort.Long(t)
	runStories(t, []story{
		{"is offered for each call that was done already, however it said so", func(s *scene) {
			const paid = "abcdefghijklmnopqrstuv"
			o := s.payByMistake(paid + "wyz")
			for _, item := range paid {
				s.callAs("customer", "store:pay", string(item))
			}
			s.callAs("customer", "store:pay", "a") // a second click
			s.callAs("customer", "store:settle", "w")
			report, text := s.preview(o)
			if !strings.Contains(text, "--rerun INDEX") || !strings.Contains(text, "(--json lists all)") {
				s.t.Errorf("the report does not offer the flag, or does not say where all indexes are:\n%s", text)
			}
			o.RerunIndexes = rerunnable(report)
			for range 2 {
				if report := s.mustUndo(o); report.Reruns != len(paid)+1 {
					s.t.Errorf("%d calls took effect, expected %d", report.Reruns, len(paid)+1)
				}
			}
			s.expectPaid(paid + "w")
		}},
		{"answers for a real payment that looks like a duplicate of the test's", func(s *scene) {
			o := s.payByMistake("a")
			payments := s.callEach("store:pay", "aa")
			s.expectBlock(o, "ambiguous store:pay")
			report, text := s.preview(s.choose(o, "--skip"))
			s.expectText(text, fmt.Sprint("had no effect: ", payments[0], " "))
			encoded, err := json.Marshal(report)
			s.must(err)
			s.expectText(string(encoded), fmt.Sprintf(`"duplicate_indexes":[%d,%d]`, payments[0], payments[1]))
			o.RerunIndexes = payments[:1]
			s.mustUndo(o)
			s.expectPaid("a")
		}},
		{"is not needed for that, since the method will do, also in later undos", func(s *scene) {
			older := s.accepting(s.call("bank:add", "ann", 1))
			s.deploy("till.lua", `local Till = object "till" function Till.replicated:pay() self.paid = self.paid or index() end`)
			o := s.accepting(s.call("till:pay"))
			real := s.call("till:pay")
			s.mustUndo(s.choose(o, "--rerun"))
			older = s.adding(older, s.advised(older, "to this one: "))
			s.expectRefusal(s.choose(older, "--skip"), "pass --rerun till:pay instead")
			s.mustUndo(s.choose(older, "--rerun"))
			s.expect("till.paid", fmt.Sprint(real))
		}},
		{"is left out of the arguments that take its undo back", func(s *scene) {
			o := s.payByMistake("a")
			real := s.callAs("customer", "store:pay", "a")
			first := s.mustUndo(o).Index
			s.mustUndo(s.adding(o, fmt.Sprint("--rerun ", real)))
			s.mustUndo(s.adding(s.accepting(), s.advised(s.accepting(first), "these arguments instead: ")))
			s.expectPaid("a")
		}},
		{"reaches no other call, and neither does the method", func(s *scene) {
			o := s.accepting(s.exec("bank.cents.ann = 0"))
			s.call("bank:try", "ann", 1)
			o.RerunIndexes = []uint64{s.call("bank:try", "ann", 2)}
			s.call("bank:try", "ann", 4)
			o.Rerun = []string{"bank:try"}
			s.mustUndo(o)
			s.expect("bank.cents.ann", "998")
		}},
		{"picks one of the calls that --skip leaves out", func(s *scene) {
			o := s.payByMistake("abc")
			o.RerunIndexes = s.callEach("store:pay", "ab")[1:]
			s.mustUndo(s.choose(o, "--skip"))
			s.expectPaid("b")
		}},
		{"must be repeated by every undo that replays it", func(s *scene) {
			older := s.call("bank:add", "ann", 1)
			o := s.payByMistake("ab")
			real := s.callAs("customer", "store:pay", "a")
			s.mustUndo(s.adding(o, fmt.Sprint("--rerun ", real)))
			s.expectRefusal(o, fmt.Sprint("--rerun ", real))
			s.undoAsAdvised(older)
			s.expect("bank.cents.ann", "1000")
			s.expectPaid("a")
		}},
		{"is taken back by naming the call", func(s *scene) {
			older := s.call("bank:add", "ann", 1)
			o := s.payByMistake("ab")
			wrong := s.callAs("customer", "store:pay", "a")
			s.mustUndo(s.adding(o, fmt.Sprint("--rerun ", wrong)))
			s.mustUndo(s.adding(o, fmt.Sprint(wrong)))
			s.undoAsAdvised(older)
			s.expectPaid("")
		}},
		{"is not offered where it would only lead to a block", func(s *scene) {
			o := s.payByMistake("ab")
			s.callAs("customer", "store:ship", "a")
			s.callAs("customer", "store:extend", "b")
			report, text := s.preview(o)
			s.expectFindings(report.Differences, string(undo.Declined)+" store:ship", string(undo.Declined)+" store:extend")
			if strings.Contains(text, "--rerun") {
				s.t.Errorf("the report offers --rerun:\n%s", text)
			}
		}},
		{"is refused for any other index", func(s *scene) {
			before := s.call("bank:try", "ann", 5000)
			bad := s.exec("bank.cents.ann = 0")
			declined := s.call("bank:try", "ann", 1)
			for index, text := range map[uint64]string{
				before:                       "precedes the mistake",
				bad:                          "among those to undo",
				s.call("bank:add", "ann", 1): "had an effect",
				s.deploy("desk.lua", desk):   "not a call",
				declined + 100:               "does not exist",
			} {
				o := s.accepting(bad)
				o.RerunIndexes = []uint64{declined, index}
				s.expectRefusal(o, text)
			}
		}},
	})
}
