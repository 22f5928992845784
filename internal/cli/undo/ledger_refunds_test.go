package undo

import (
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
)

const helpdesk = `
local Desk = object "desk"
function Desk:init() self.tries = 0 end
function Desk.replicated:refund(paid, amount) self.tries = self.tries + 1 pcall(ledger.refund, ledger, paid, amount, "desk") end
function Desk.replicated:return_excess(paid, due)
  self.tries = self.tries + 1
  local excess = ledger:payment(paid).amount - due
  if excess > 0 then ledger:refund(paid, excess, "excess") end
end
`

func TestRefundsAreJudgedByTheirPayments(t *testing.T) {
	effort.Long(t)
	// overcharge makes Ann pay 30 instead of 20 under the key "march", and returns the index of the mistake.
	overcharge := func(s *scene) uint64 {
		s.deploy("desk.lua", helpdesk)
		s.exec("store.fee = 20")
		bad := s.exec("store.fee = 30")
		s.call("store:charge", "march")
		return bad
	}
	runLedgerStories(t, []story{
		{"a refund and a reversal of payments that stay", func(s *scene) {
			bad := s.call("ledger:transfer", "ann", "shop", 900, "wrong")
			s.call("ledger:transfer", "ann", "shop", 50, "second")
			s.call("ledger:transfer", "ann", "shop", 20, "third")
			s.call("ledger:refund", "second", 30, "broken")
			s.call("ledger:reverse", "third")
			s.expectText(s.textOf(s.amending(bad)), "a payment that this undo leaves alone", "they stand", "!undo those too", "repaired")
			s.expectBalances(980, 1000, 1020)
		}},
		{"a refund of a later payment with the mistake's expired key", func(s *scene) {
			bad := s.call("ledger:transfer", "ann", "shop", 70, "twice")
			time.Sleep(70 * time.Second)
			s.call("ledger:withdraw", "bob", 50, "twice")
			s.call("ledger:refund", "twice", 30, "broken")
			s.mustUndo(s.amending(bad))
			s.expectBalances(1000, 980, 1000)
		}},
		{"a refund of a corrected payment, which was due anyway", func(s *scene) {
			bad := overcharge(s)
			s.call("ledger:refund", "march", 4, "broken")
			s.expectText(s.textOf(s.amending(bad)), "whose amount this undo corrects", "!undo those too")
			s.mustUndo(s.printed(s.amending(bad), "refunds_changed"))
			s.expectBalances(984, 1000, 1000)
		}},
		{"a refund of more than the corrected amount", func(s *scene) {
			bad := overcharge(s)
			refund := s.call("ledger:refund", "march", 25, "broken")
			s.expectBlock(s.amending(bad), "refunds_too_much ledger:refund")
			s.mustUndo(s.amending(bad, refund))
			s.call("ledger:refund", "march", 20, "broken")
			s.expectBalances(1000, 1000, 1000)
		}},
		{"the same by a method that catches the error", func(s *scene) {
			bad := overcharge(s)
			refund := s.call("desk:refund", "march", 25)
			s.expectBlock(s.amending(bad), "refunds_too_much desk:refund")
			s.mustUndo(s.amending(bad, refund))
			s.expectBalances(980, 1000, 1000)
		}},
		{"a refund that the replay has no reason for", func(s *scene) {
			bad := overcharge(s)
			s.call("desk:return_excess", "march", 20)
			s.mustUndo(s.amending(bad))
			s.expectBalances(980, 1000, 1000)
		}},
	})
}
