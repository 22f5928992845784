package undo

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// sendAs sends a command for a user, and returns its index and error.
func (s *scene) sendAs(user string, cmd []byte) (uint64, error) {
	result, err := s.client.As(user).Exec(s.t.Context(), client.OpPropose, client.Linearizable, cmd)
	return result.Index, err
}

// callAs makes a call for a user, which may fail, and returns its index.
func (s *scene) callAs(user, method string, args ...any) uint64 {
	index, _ := s.sendAs(user, s.encodeCall(method, args...))
	return index
}

func (s *scene) selecting(from, to uint64, by, method string) Options {
	o := s.options()
	o.Selections = []command.Selection{{From: from, To: to, By: by, Method: method}}
	return o
}

func TestRanges(t *testing.T) {
	runStories(t, []story{
		{"include both ends, and match names exactly", func(s *scene) {
			s.must(s.client.Create(s.t.Context(), "branch", "bank"))
			s.callAs("job", "bank:spend", "ann", 1)
			from := s.callAs("job", "bank:spend", "ann", 100)
			s.callAs("job2", "bank:spend", "ann", 2)
			s.callAs("job", "bank:add", "ann", -4)
			s.callAs("job", "branch:spend", "ann", 8)
			failed := s.callAs("job", "bank:spend", "ann", 950)
			to := s.callAs("job", "bank:spend", "ann", 200)
			s.callAs("job", "bank:spend", "ann", 16)
			s.expectRefusal(s.selecting(from, to, "jo", ""), "no call matches")
			s.expectRefusal(s.selecting(failed, failed, "job", ""), "had no effect")
			s.expectRefusal(s.selecting(from, to+100, "job", ""), "does not exist")
			for range 2 {
				report := s.mustUndo(s.selecting(from, to, "job", "bank:spend"))
				if fmt.Sprint(report.Undone) != "map[bank:spend:2]" || report.PassedOver != 1 {
					s.t.Errorf("undid %v and passed over %d, expected 2 and 1", report.Undone, report.PassedOver)
				}
				s.expect("{bank.cents.ann, branch.cents.ann}", "[977,992]")
			}
		}},
		{"may widen an earlier undo", func(s *scene) {
			first := s.call("bank:add", "ann", 1)
			from := s.callAs("job", "bank:add", "ann", 2)
			s.callAs("job", "bank:spend", "ann", 40)
			to := s.callAs("job", "bank:add", "ann", 8)
			s.mustUndo(s.options(to))
			s.mustUndo(s.selecting(from, to, "job", "bank:add"))
			o := s.selecting(1, to, "job", "")
			s.mustUndo(o)
			s.expect("bank.cents.ann", "1001")
			s.undoAcross(first)
			s.expect("bank.cents.ann", "1000")
		}},
		{"list the user's drops and deploys, and say how to repair those", func(s *scene) {
			s.must(s.client.Create(s.t.Context(), "branch", "bank"))
			s.call("branch:add", "ann", 7)
			drop, err := s.sendAs("job", command.AppendDrop(nil, 0, 0, "branch")) // it precedes the first call
			s.must(err)
			s.callAs("job", "bank:add", "ann", 1)
			greedy := []client.Script{{Name: "bank.lua", Source: strings.Replace(bank, "[who] + n end", "[who] + 2 * n end", 1)}}
			_, deploy, err := s.client.As("job").Deploy(s.t.Context(), greedy)
			s.must(err)
			s.deploy("desk.lua", desk) // of another user
			o := s.selecting(1, s.call("bank:add", "ann", 10), "job", "")
			report, text := s.preview(o)
			if got := report.Unselected; got == nil || len(got.Commands) != 2 || got.Commands[0].Index != drop || got.Commands[1].Index != deploy {
				s.t.Fatalf("the report lists %+v, expected the drop at %d and the deploy at %d", got, drop, deploy)
			}
			for _, want := range []string{"not undone: 1 drop and 1 deploy", "--fix", "syncsh load --at"} {
				if !strings.Contains(text, want) {
					s.t.Errorf("the report lacks %q:\n%s", want, text)
				}
			}
			o.Indexes = []uint64{deploy}
			o = fixing(o, s.deploy("bank.lua", bank))
			if got := s.mustUndo(o).Unselected; got.Deploys != 0 {
				s.t.Errorf("the report lists %+v, although the deploy is undone", got)
			}
			s.load(drop-1, "branch")
			s.expect("{bank.cents.ann, branch.cents.ann}", "[1010,1007]")
		}},
		{"get a short report for many calls and timers", func(s *scene) {
			const callers = 50
			each := effort.Pick(2, 10, 2000)
			s.must(s.client.SetSetting(s.t.Context(), "deploy_instructions", 1e8))
			var calls sync.WaitGroup
			for range callers {
				calls.Go(func() {
					for range each {
						s.callAs("job", "bank:remind", "ann")
					}
				})
			}
			calls.Wait()
			var out strings.Builder
			o := s.selecting(1, s.call("bank:remind", "bob"), "job", "")
			o.Out = &out
			s.mustUndo(o)
			s.expect("bank.calls", "1")
			for _, format := range []string{"bank:remind: %d calls to undo", "bank:add: %d timers cancelled"} {
				if want := fmt.Sprintf(format, callers*each); !strings.Contains(out.String(), want) || out.Len() > 1000 {
					s.t.Errorf("expected a short report with %q, got:\n%s", want, &out)
				}
			}
		}},
	})
}

// Among several indexes, failed calls are skipped. So is a retry, but only if the call that ran is named too.
func TestSeveralIndexes(t *testing.T) {
	runStories(t, []story{{"with a failure and a retry", func(s *scene) {
		bad, failed := s.call("bank:add", "ann", 500), s.failingCall("bank:spend", "ann", 9999)
		opened, err := s.client.Exec(s.t.Context(), client.OpPropose, client.Linearizable, command.AppendOpen(nil))
		s.must(err)
		call := command.AppendIn(nil, s.encodeCall("bank:add", "ann", 500), command.OpenedSession(opened), 1, 0)
		ran := s.mustSend(call)
		s.mustSend(call)
		s.expectRefusal(s.options(bad, ran+1), "had no effect")
		if _, text := s.preview(s.options(bad, failed, ran, ran+1)); !strings.Contains(text, "skipped: 2 failed or retried calls") {
			s.t.Errorf("the report does not count the skipped calls:\n%s", text)
		}
		s.mustUndo(s.options(bad, failed, ran, ran+1))
		s.expect("bank.cents.ann", "1000")
	}}})
}
