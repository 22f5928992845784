package undo

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// till sells at a price, under a tag, and to a payee, all of which a chunk can get wrong.
const till = `
local Till = object "till"
function Till:init() self.price, self.tag, self.payee = 20, "books", "shop" end
function Till.replicated:sell(key) ledger:transfer("ann", self.payee, self.price, key, {tag = self.tag}) end
function Till.replicated:sell_many(first, last) for i = first, last do self:sell("s" .. i) end end`

// payingClub renews a membership every minute.
const payingClub = `
local Club = object("club", {indexes = {plans = {by_due = {"due", fire = "renew"}}}})
function Club:init() self.plans = {ann = {due = now() + 60, months = 0}} end
---@private
function Club.replicated:renew(id)
  local plan = self.plans[id]
  plan.months, plan.due = plan.months + 1, plan.due + 60
  ledger:transfer(id, "shop", 40, id .. "/" .. plan.months)
end`

// expectSums checks the plain sums of amount and of refunded, over the payments with a tag.
func (s *scene) expectSums(tag string, amount, refunded int) {
	s.t.Helper()
	s.expect(fmt.Sprintf(`(function()
  local amount, refunded = 0, 0
  for _, row in pairs(ledger.payments) do
    if row.tag == %q then amount, refunded = amount + row.amount, refunded + (row.refunded or 0) end
  end
  return {amount, refunded}
end)()`, tag), fmt.Sprintf("[%d,%d]", amount, refunded))
}

func TestCorrections(t *testing.T) {
	effort.Long(t)
	stories := []story{
		{"give the right payment the key and the refunds of the wrong one, and return them if the undo is undone", func(s *scene) {
			bad := s.exec("till.price = 30")
			s.call("till:sell", "o1")
			refund := s.call("ledger:refund", "o1", 4, "broken")
			o := s.amending(bad)
			o.RerunIndexes = []uint64{refund}
			repair := s.mustUndo(o).Index
			s.expectStatement("ann", "o1 984, o1 1004, broken 974, o1 970, ann 1000")
			s.expectSums("books", 20, 4)
			s.expect(`{ledger.payments.o1.amount, ledger.payments.o1.undone, ledger:payment("o1").amount}`, fmt.Sprintf("[30,%d,20]", repair))
			s.failingCall("ledger:transfer", "ann", "shop", 30, "o1")
			s.call("till:sell", "o1")
			s.failingCall("ledger:refund", "o1", 17, "too much")
			s.expectBalances(984, 1000, 1016)

			s.mustUndo(s.amending(repair))
			s.expectSums("books", 30, 4)
			s.expectBalances(974, 1000, 1026)
		}},
		{"move a payment and its reversal to the right tag and payee", func(s *scene) {
			bad := s.exec(`till.tag, till.payee = "games", "bob"`)
			s.call("till:sell", "o1")
			s.call("till:sell", "o2")
			s.call("ledger:reverse", "o2")
			s.expectText(s.textOf(s.amending(bad)), `to "bob" with the tag "games"`, "!refuse a retry", "repaired")
			s.expectSums("games", 0, 0)
			s.expectSums("books", 40, 20)
			s.expectBalances(980, 1000, 1020)
			s.failingCall("till:sell", "o2")
		}},
		{"leave an expired key to the payment that has taken it", func(s *scene) {
			bad := s.exec("till.price = 30")
			s.call("till:sell", "o1")
			time.Sleep(70 * time.Second)
			s.call("ledger:deposit", "bob", 5, "o1")
			s.mustUndo(s.amending(bad))
			s.call("ledger:deposit", "bob", 5, "o1")
			s.expectBalances(980, 1005, 1020)
		}},
		{"let another payment take an undone key, and still refuse the first", func(s *scene) {
			first := s.call("till:sell", "o1")
			s.mustUndo(s.amending(first))
			second := s.call("ledger:transfer", "bob", "shop", 7, "o1")
			s.expect(`ledger:payment("o1").from`, `"bob"`)
			s.mustUndo(s.amending(second))
			s.failingCall("till:sell", "o1")
			s.call("ledger:reuse", "o1")
			s.call("till:sell", "o1")
			s.expectBalances(980, 1000, 1020)
			time.Sleep(70 * time.Second)
			s.expect("{ledger.kept, table.size(ledger.current)}", "[0,0]")
		}},
		{"name the refused keys before they ask for consent, and then print the command that frees them", func(s *scene) {
			bad := s.call("till:sell", "o1")
			s.call("ledger:deposit", "ann", 1, "returns another balance")
			o := s.amending(bad)
			o.Confirm = func() error { return errNotConfirmed }
			s.expectText(s.textOf(o), `1 key will refuse a retry: "o1"`, errNotConfirmed.Error(), "!reuse")
			_, printed, _ := strings.Cut(s.textOf(s.amending(bad)), "syncsh call ledger reuse ")
			var repair uint64
			_, err := fmt.Sscan(printed, &repair)
			s.must(err)
			s.failingCall("till:sell", "o1")
			s.call("ledger:reuse", repair)
			s.call("till:sell", "o1")
			s.expectBalances(981, 1000, 1020)
		}},
		{"name the settings that they need", func(s *scene) {
			bad := s.exec("till.price = 1")
			s.call("ledger:deposit", "ann", 10_000, "funds")
			s.call("till:sell_many", 1, 300)
			s.must(s.client.SetSetting(s.t.Context(), "state_bytes", 50_000))
			s.must(s.client.SetSetting(s.t.Context(), "deploy_instructions", 10_000))
			if got := s.raiseAsAdvised(s.amending(bad)); got != "deploy_instructions state_bytes" {
				s.t.Errorf("the refusal names %s", got)
			}
			s.mustUndo(s.amending(bad))
			s.expectSums("books", 6000, 0)
		}},
		{"say that a balance from a chunk has no row", func(s *scene) {
			bad := s.exec(`ledger.accounts.bob = 5000 till:sell("o1")`)
			s.expectText(s.textOf(s.amending(bad)), `a chunk had set 1 balance directly, so no payment will show that repair: "bob"`, "repaired")
			s.expectBalances(1000, 1000, 1000)
		}},
		{"need consent if erased payments stay lost", func(s *scene) {
			o := s.options(s.exec(`ledger.payments.bob = nil till:sell("o1")`))
			o.Amend = []string{"ledger"}
			s.expectDifference(o, "erased exec")
			s.expectBalances(1000, 1000, 1000)
		}},
		{"leave no row as a chunk has edited it", func(s *scene) {
			s.call("till:sell", "o1")
			bad := s.exec(`local row, accounts = ledger.payments.o1, ledger.accounts
row.amount, accounts.ann, accounts.shop = 500, accounts.ann - 480, accounts.shop + 480`)
			s.call("till:sell", "o2") // its results differ
			s.mustUndo(s.amending(bad))
			s.expectSums("books", 40, 0)
			s.expectBalances(960, 1000, 1040)

			bad = s.exec(`ledger.payments.o1.tag = "games"`)
			later := s.call("till:sell", "o3")
			s.mustUndo(s.amending(later))
			s.mustUndo(s.amending(bad, later))
			s.expectSums("books", 40, 0)
			s.expectSums("games", 0, 0)
		}},
		{"need consent if an overdue row may meet a refused key, which --reuse frees", func(s *scene) {
			s.deploy("club.lua", payingClub+"\nfunction Club.replicated:renew_now(id) self:renew(id) end")
			s.exec("ledger:configure({key_ttl = 0})")
			o := s.amending(s.call("club:renew_now", "ann"))
			time.Sleep(70 * time.Second)
			o.Confirm = func() error { return errNotConfirmed }
			s.expectText(s.textOf(o), "add --reuse", errNotConfirmed.Error())
			o.Reuse = true
			s.expectText(s.textOf(o), "!refuse a retry", "repaired")
			time.Sleep(time.Second)
			s.expect("club.plans.ann.months", "1")
			s.expectBalances(960, 1000, 1040)
		}},
		{"take back a renewal that came too early, and leave its key to the right one", func(s *scene) {
			s.deploy("club.lua", payingClub)
			s.exec("ledger:configure({key_ttl = 0})")
			bad := s.exec("club.plans.ann.due = now()")
			time.Sleep(time.Second)
			s.expectText(s.textOf(s.amending(bad)), "fired a row before its time", "!refuse a retry", "repaired")
			s.expectBalances(1000, 1000, 1000)
			time.Sleep(time.Minute)
			s.expectStatement("ann", "ann/1 960, ann/1 1000, ann/1 960, ann 1000")
		}},
		{"are not posted for an early renewal that has fallen due since", func(s *scene) {
			s.deploy("club.lua", payingClub)
			s.exec("ledger:configure({key_ttl = 0})")
			due := s.read("club.plans.ann.due + 60")
			bad := s.exec("club.plans.ann.due = now() + 30")
			time.Sleep(70 * time.Second)
			s.mustUndo(s.accepting(bad))
			time.Sleep(time.Second)
			s.expectStatement("ann", "ann/1 960, ann 1000")
			s.expect("club.plans.ann.due", due)
		}},
	}
	for _, told := range stories {
		runLedgerStories(t, []story{{told.name, func(s *scene) {
			s.deploy("till.lua", till)
			told.run(s)
		}}})
	}
}
