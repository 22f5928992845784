package undo

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

func TestRetriesOfUndonePayments(t *testing.T) {
	effort.Long(t)
	runLedgerStories(t, []story{
		{"are left out, whatever --rerun says of their method", func(s *scene) {
			older := s.accepting(s.call("bank:add", "ann", 1))
			o := s.amending(s.call("ledger:transfer", "ann", "shop", 100, "wrong"))
			s.call("ledger:transfer", "ann", "shop", 100, "wrong")
			s.call("ledger:transfer", "shop", "ann", 100, "own")
			o.Rerun = []string{"ledger:transfer"}
			s.expectText(s.textOf(o), "also left out: 1 identical call", "repaired")
			s.expectBalances(1100, 1000, 900)

			older.Rerun = o.Rerun
			s.mustUndo(s.adding(older, s.advised(older, "to this one: ")))
			s.expectBalances(1100, 1000, 900)
		}},
		{"pay if --rerun has their index", func(s *scene) {
			o := s.amending(s.call("ledger:transfer", "ann", "shop", 100, "wrong"))
			o.RerunIndexes = []uint64{s.call("ledger:transfer", "ann", "shop", 100, "wrong")}
			s.mustUndo(o)
			s.expectBalances(900, 1000, 1100)
		}},
		{"block if they may belong to a corrected import, until a printed command answers", func(s *scene) {
			for choice, ann := range []int{1012, 1019} {
				right := []any{"ann", 5, fmt.Sprint("a", choice)}
				o := s.amending()
				o.Imports = s.importRows("ledger:deposit", right, []any{"ann", 700, fmt.Sprint("b", choice)})[:1]
				s.importRows("ledger:deposit", right, []any{"ann", 7, fmt.Sprint("c", choice)})
				o.Rerun = []string{"ledger:deposit"}
				block := s.expectAdvice(o, "ambiguous ledger:deposit", "only --rerun INDEX", "--keep")
				s.mustUndo(s.adding(s.accepting(), block.Choices[choice].Command))
				s.expectBalances(ann, 1000, 1000)
			}
		}},
		{"block if a method has turned them away, or has done more", func(s *scene) {
			o := s.amending(s.call("store:buy", "sword", "ann"))
			s.failingCall("store:buy", "sword", "ann")
			retry := s.call("store:try", "ann", "shop", 900, "sale/sword")
			o.Rerun = []string{"store:buy", "store:try"}
			s.expectAdvice(s.adding(o, fmt.Sprint(retry)), "ambiguous store:buy", "only --rerun INDEX", "--keep")
			o.Skip = []string{"store:buy"}
			s.expectAdvice(o, "pays store:try", "only --rerun INDEX", "--keep")
			s.mustUndo(s.adding(o, fmt.Sprint(retry)))
			s.expectBalances(1000, 1000, 1000)
		}},
	})
}
