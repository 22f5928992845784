package undo

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// logAs016 logs the repair of an undo under other arguments, with which release 0.16 has computed the same one.
func (s *scene) logAs016(o Options, name command.Undo) {
	s.t.Helper()
	o.DryRun = true
	plan, err := newRun(s.t.Context(), s.client, o).repair(s.t.Context())
	s.must(err)
	r := codec.NewReader(plan.Args)
	args := command.AppendUndo(codec.AppendArrayLen(nil, r.Len()), name)
	r.Raw()
	s.mustSend(command.AppendExec(nil, plan.Source, append(args, plan.Args[len(plan.Args)-r.Left():]...)))
}

// --rerun METHOD had another meaning in release 0.16. Neither a repetition of such an undo nor one that replays it
// reverses what it has done.
func TestUndosOf016(t *testing.T) {
	effort.Long(t)
	runLedgerStories(t, []story{
		{"keep the duplicate of a single call out", func(s *scene) {
			older := s.call("bank:add", "bob", 1)
			bad, duplicate := s.call("bank:topup", "p1", "ann", 500), s.call("bank:topup", "p1", "ann", 500)
			s.logAs016(s.adding(s.accepting(bad), "--skip bank:topup"), command.Undo{Indexes: []uint64{bad}, Rerun: []string{"bank:topup"}})
			for _, o := range []Options{s.accepting(bad), s.accepting(older, bad)} {
				s.expectRefusal(s.adding(o, "--rerun bank:topup"), fmt.Sprint("add their indexes: ", duplicate))
				s.mustUndo(s.adding(o, "--skip bank:topup"))
				s.expect("bank.cents.ann", "1000")
			}
		}},
		{"keep a retry in", func(s *scene) {
			older := s.call("bank:add", "bob", 1)
			bad := []uint64{s.call("ledger:deposit", "ann", 5, "a"), s.call("ledger:deposit", "ann", 700, "b")}
			retry := s.call("ledger:deposit", "ann", 5, "a")
			s.logAs016(s.adding(s.amending(bad...), fmt.Sprint("--rerun ", retry)), command.Undo{Indexes: bad, Rerun: []string{"ledger:deposit"}})
			for _, o := range []Options{s.amending(bad...), s.amending(older, bad[0], bad[1])} {
				o.Rerun = []string{"ledger:deposit"}
				s.mustUndo(s.adding(o, s.advised(o, "let take effect; add ")))
				s.expectBalances(1005, 1000, 1000)
			}
		}},
	})
}
