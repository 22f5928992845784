package undo

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// undoAsAdvised expects earlier undos with flags to stop that of an index, and repeats it with the advised arguments.
func (s *scene) undoAsAdvised(index uint64) *Report {
	s.t.Helper()
	o := s.accepting(index)
	return s.mustUndo(s.adding(o, s.advised(o, "arguments to this one: ")))
}

// undoAcross undoes an index, and expects that to include the mistakes of earlier undos.
func (s *scene) undoAcross(index uint64) *Report {
	s.t.Helper()
	report := s.mustUndo(s.accepting(index))
	if len(report.EarlierUndos) == 0 {
		s.t.Errorf("the undo of %d has included no earlier one", index)
	}
	return report
}

func TestEarlierUndosAreIncluded(t *testing.T) {
	runStories(t, []story{
		{"and the report says so", func(s *scene) {
			first, second := s.call("bank:add", "ann", 1), s.call("bank:add", "ann", 2)
			s.call("bank:add", "ann", 4)
			earlier := s.mustUndo(s.options(first)).Index
			var out strings.Builder
			o := s.options(second)
			o.Out = &out
			report := s.mustUndo(o)
			s.expect("bank.cents.ann", "1004")
			want := fmt.Sprintf("the earlier undo at index %d, so that those calls stay undone: %d\n", earlier, first)
			if !strings.Contains(out.String(), want) || strings.Count(out.String(), "undoing ") != 1 {
				s.t.Errorf("the undo printed\n%s\nexpected one mistake, and %q", &out, want)
			}
			if len(report.Mistakes) != 1 || !slices.Equal(report.EarlierUndos, []uint64{earlier}) {
				s.t.Errorf("the report has the mistakes %v and the earlier undos %v, expected one of each", report.Mistakes, report.EarlierUndos)
			}
			for _, index := range []uint64{first, second} {
				if again := s.mustUndo(s.options(index)); again.Index != 0 {
					s.t.Errorf("repeating the undo of %d has changed the objects", index)
				}
			}
		}},
		{"even if only an older mistake leads to them", func(s *scene) {
			first, second := s.call("bank:add", "ann", 1), s.call("bank:add", "ann", 2)
			s.mustUndo(s.options(first))
			third := s.call("bank:add", "ann", 4)
			s.undoAcross(second)
			s.undoAcross(third)
			s.expect("bank.cents.ann", "1000")
		}},
		{"unless one of them had a flag", func(s *scene) {
			oldest, plain, flagged := s.call("bank:add", "ann", 1), s.call("bank:add", "ann", 2), s.call("bank:set", "bob", 4)
			s.call("bank:set", "bob", 4)
			s.mustUndo(s.options(plain))
			s.mustUndo(s.adding(s.accepting(flagged), "--skip bank:set"))
			s.expectRefusal(s.accepting(oldest), fmt.Sprintf("add these arguments to this one: %d %d", plain, flagged))
		}},
	})
}

func TestUndoAfterEarlierUndos(t *testing.T) {
	effort.Long(t)
	runStories(t, []story{
		{"includes all of them at once", func(s *scene) {
			mistake := s.call("bank:add", "ann", 1)
			for _, cents := range []int{2, 4, 8} {
				s.mustUndo(s.options(s.call("bank:add", "ann", cents)))
			}
			s.call("bank:add", "ann", 16)
			s.undoAcross(mistake)
			s.expect("bank.cents.ann", "1016")
		}},
		{"keeps a call whose undo was taken back", func(s *scene) {
			mistake := s.call("bank:add", "ann", 1)
			wrong := s.mustUndo(s.options(s.call("bank:add", "ann", 2)))
			s.mustUndo(s.options(wrong.Index))
			s.undoAcross(mistake)
			s.expect("bank.cents.ann", "1002")
		}},
		{"leaves out a call whose undo was reinstated", func(s *scene) {
			mistake := s.call("bank:add", "ann", 1)
			last := s.call("bank:add", "ann", 2)
			for range 3 {
				last = s.mustUndo(s.options(last)).Index
			}
			s.undoAcross(mistake)
			s.expect("bank.cents.ann", "1000")
		}},
		{"reverses the mistake's share of a kept object first", func(s *scene) {
			s.deployClub()
			older := s.exec(`bank:add("ann", 1) queue:put("older")`)
			o := s.accepting(s.exec(`bank:add("ann", 2) queue:put("newer")`))
			s.exec(`local a, b = queue:reserve(), queue:reserve() queue:release(a.receipt) queue:ack(b.receipt)`)
			o.Keep = keep("queue")
			s.mustUndo(o)
			s.expectRefusal(s.accepting(older), "first reverse whatever this mistake did to queue")
			s.exec("queue:ack(queue:reserve().receipt)")
			s.undoAsAdvised(older)
			s.expect("{bank.cents.ann, (queue:qsize())}", "[1000,0]")
		}},
		{"leaves a kept counter of ids alone", func(s *scene) {
			s.deploy("desk.lua", desk)
			older := s.call("desk:open", "stray")
			o := s.accepting(s.call("desk:open", "another"))
			s.call("desk:open", "a")
			o.Keep = keep("desk.last")
			s.mustUndo(o)
			s.expectRefusal(s.accepting(older), "unless it only used up ids")
			s.undoAsAdvised(older)
			s.call("desk:open", "b")
			s.expect("desk.rows", `{"t3":"a","t4":"b"}`)
		}},
	})
}

// The operator has undone an innocent call, and later undos have included that mistake. The call must come back.
func TestTakingBackAnIncludedUndo(t *testing.T) {
	effort.Long(t)
	const instead = "these arguments instead: "
	runStories(t, []story{
		{"needs the later ones too", func(s *scene) {
			oldest, older := s.call("bank:add", "ann", 1), s.call("bank:add", "ann", 2)
			innocent, bad := s.call("bank:add", "ann", 4), s.call("bank:add", "ann", 8)
			wrong := s.mustUndo(s.options(innocent)).Index
			second := s.undoAcross(bad).Index
			third := s.undoAcross(older).Index
			s.mustUndo(s.options(s.call("bank:add", "ann", 16)))
			s.expectRefusal(s.options(wrong, innocent, bad, older), fmt.Sprintf("the undo at index %d includes the one at %d", second, wrong))
			o := s.adding(s.options(), s.advised(s.options(wrong), instead))
			if !slices.Contains(o.Indexes, third) {
				s.t.Errorf("the advice names %v, expected %d too", o.Indexes, third)
			}
			for range 2 {
				s.mustUndo(o)
				s.expect("bank.cents.ann", "1005")
			}
			s.undoAcross(oldest)
			s.expect("bank.cents.ann", "1004")
		}},
		{"is not needed once the later one is taken back", func(s *scene) {
			innocent, other := s.call("bank:add", "ann", 1), s.call("bank:add", "ann", 2)
			wrong := s.mustUndo(s.options(innocent)).Index
			s.mustUndo(s.options(s.undoAcross(other).Index))
			s.undoAcross(wrong)
			s.expect("bank.cents.ann", "1003")
		}},
		{"brings back an import", func(s *scene) {
			bad := s.call("bank:add", "ann", 1)
			o := s.options()
			o.Imports = s.importRows("bank:add", []any{"ann", 2}, []any{"ann", 4})[1:]
			wrong := s.mustUndo(o).Index
			s.undoAcross(bad)
			s.mustUndo(s.adding(s.options(), s.advised(s.options(wrong), instead)))
			s.expect("bank.cents.ann", "1006")
		}},
		{"keeps out the duplicate of an import", func(s *scene) {
			innocent := s.call("bank:add", "ann", 1)
			o := s.accepting(innocent)
			o.Imports = s.importRows("bank:set", []any{"bob", 9})
			s.importRows("bank:set", []any{"bob", 9})
			wrong := s.mustUndo(s.options(innocent)).Index
			s.mustUndo(s.adding(o, "--skip bank:set"))
			s.mustUndo(s.adding(s.accepting(), s.advised(s.options(wrong), instead)))
			s.expect("bank.cents", `{"ann":1001,"bob":1000}`)
		}},
		{"needs a range to be split", func(s *scene) {
			from, innocent, to := s.callAs("job", "bank:add", "ann", 1), s.callAs("job", "bank:add", "ann", 2), s.callAs("job", "bank:add", "ann", 4)
			wrong := s.mustUndo(s.options(innocent)).Index
			later := s.mustUndo(s.selecting(from, to, "job", "")).Index
			s.expectRefusal(s.options(wrong), fmt.Sprintf("split so that they leave out %d: %d %d %d..%d --by job", innocent, wrong, later, from, to))
			s.mustUndo(s.adding(s.options(wrong, later), fmt.Sprintf("%d..%[1]d --by job %d..%[2]d --by job", from, to)))
			s.expect("bank.cents.ann", "1002")
		}},
	})
}

// Rows that repeat those of an undone import take effect unless --skip says otherwise. A later undo must not
// reverse that decision unasked, in either direction.
func TestReplayingAnUndoneImport(t *testing.T) {
	effort.Long(t)
	prices := [][]any{{"ann", 7}, {"bob", 9}}
	importTwice := func(s *scene, rows ...[]any) Options {
		o := s.accepting()
		o.Imports = s.importRows("bank:set", rows...)[:1]
		s.importRows("bank:set", rows...)
		return o
	}
	runStories(t, []story{
		{"keeps its duplicate out", func(s *scene) {
			older := s.call("bank:bill", "b", "ann")
			o := importTwice(s, prices...)
			s.mustUndo(s.adding(o, "--skip bank:set"))
			s.expectRefusal(o, "left out; add --skip bank:set")
			o = s.adding(s.accepting(older), s.advised(s.accepting(older), "to this one: "))
			s.mustUndo(s.adding(o, s.advised(o, "left out; add ")))
			s.expect("{bank.cents, bank.bills}", `[{"ann":1000,"bob":1000},{}]`)
		}},
		{"may be told to let it in after all", func(s *scene) {
			o := importTwice(s, prices...)
			s.mustUndo(s.adding(o, "--skip bank:set"))
			s.mustUndo(s.adding(o, "--rerun bank:set"))
			s.expect("bank.cents", `{"ann":7,"bob":9}`)
		}},
		{"names its duplicates if --skip would also drop a corrected import", func(s *scene) {
			corrected := importTwice(s, []any{"carl", 5})
			first := importTwice(s, prices...)
			s.mustUndo(s.adding(first, "--skip bank:set"))
			o := s.adding(corrected, s.advised(corrected, "to this one: "))
			s.mustUndo(s.adding(o, s.advised(o, "add their indexes: ")))
			s.expect("bank.cents", `{"ann":1000,"bob":1000,"carl":5}`)
		}},
		{"keeps its correction in after an undo of only the first row", func(s *scene) {
			o := s.accepting()
			o.Imports = s.importRows("bank:set", prices[0], []any{"bob", 900}, []any{"dora", 1})[:1]
			s.importRows("bank:set", prices...)
			s.mustUndo(s.choose(s.accepting(o.Imports[0]), "--rerun"))
			s.mustUndo(o)
			s.expect("bank.cents", `{"ann":7,"bob":9}`)
		}},
		{"keeps its correction in", func(s *scene) {
			duplicated := importTwice(s, []any{"carl", 5})
			duplicate := s.call("bank:add", "ann", 0) - 1
			wrong := s.accepting()
			wrong.Imports = s.importRows("bank:set", prices[0], []any{"bob", 900}, []any{"dora", 1})[:1]
			s.importRows("bank:set", prices...)
			s.mustUndo(wrong)
			o := duplicated
			s.expectRefusal(s.adding(o, "--skip bank:set"), "pass --rerun bank:set instead")
			s.mustUndo(s.adding(o, fmt.Sprint("--rerun bank:set ", duplicate)))
			s.expect("bank.cents", `{"ann":7,"bob":9}`)
		}},
	})
}

func TestAdviceForARunOfAJob(t *testing.T) {
	runStories(t, []story{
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
