package undo

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// undoAsAdvised expects earlier undos to stop that of an index, and repeats it with the advised indexes.
func (s *scene) undoAsAdvised(index uint64) {
	s.t.Helper()
	o := s.accepting(index)
	_, err := s.undo(o)
	_, advice, found := strings.Cut(fmt.Sprint(err), "arguments to this one: ")
	if !found {
		s.t.Fatalf("the undo returned %v, expected arguments to add", err)
	}
	for word := range strings.FieldsSeq(advice) {
		advised, err := strconv.ParseUint(word, 10, 64)
		s.must(err)
		o.Indexes = append(o.Indexes, advised)
	}
	s.mustUndo(o)
}

func TestAdviceAfterEarlierUndos(t *testing.T) {
	tell(t, []story{
		{"names all of them at once", func(s *scene) {
			mistake := s.call("bank:add", "ann", 1)
			for _, cents := range []int{2, 4, 8} {
				s.mustUndo(s.options(s.call("bank:add", "ann", cents)))
			}
			s.call("bank:add", "ann", 16)
			s.undoAsAdvised(mistake)
			s.expect("bank.cents.ann", "1016")
		}},
		{"keeps a call whose undo was taken back", func(s *scene) {
			mistake := s.call("bank:add", "ann", 1)
			wrong := s.mustUndo(s.options(s.call("bank:add", "ann", 2)))
			s.mustUndo(s.options(wrong.Index))
			s.undoAsAdvised(mistake)
			s.expect("bank.cents.ann", "1002")
		}},
		{"leaves out a call whose undo was reinstated", func(s *scene) {
			mistake := s.call("bank:add", "ann", 1)
			last := s.call("bank:add", "ann", 2)
			for range 3 {
				last = s.mustUndo(s.options(last)).Index
			}
			s.undoAsAdvised(mistake)
			s.expect("bank.cents.ann", "1000")
		}},
	})
}

func TestAdviceForARunOfAJob(t *testing.T) {
	tell(t, []story{
		{"tells its cause from its start", func(s *scene) {
			s.deploy("job.lua", `
local Job = object "job"
function Job:init() self.price, self.billed = 1, 0 end
function Job.replicated:run()
  self.billed, self.last = self.billed + self.price, index()
  after(10, "run")
end`)
			start := s.call("job:run")
			cause := s.exec("job.price = 50")
			time.Sleep(11 * time.Second)
			run, err := strconv.ParseUint(s.read("job.last"), 10, 64)
			s.must(err)
			s.expectRefusal(s.options(run), "all of its runs")
			s.mustUndo(s.accepting(cause))
			time.Sleep(10 * time.Second)
			s.expect("job.billed", "3")
			s.mustUndo(s.accepting(start, cause))
			time.Sleep(10 * time.Second)
			s.expect("job.billed", "0")
		}},
	})
}
