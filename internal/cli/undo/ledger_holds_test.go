package undo

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// tryingDesk catches the ledger's refusals.
const tryingDesk = `
local Desk = object "desk"
function Desk.replicated:try(method, ...)
  self.tries = (self.tries or 0) + 1
  pcall(ledger[method], ledger, ...)
end`

func TestAmendHolds(t *testing.T) {
	runLedgerStories(t, []story{
		{"undoing a capture reopens its hold", func(s *scene) {
			s.call("ledger:hold", "ann", "shop", 400, "order", map[string]any{"timeout": 3600})
			bad := s.call("ledger:capture", "order", 300)
			s.call("ledger:hold", "ann", "shop", 5, "brief", map[string]any{"timeout": 1})
			time.Sleep(2 * time.Second)
			s.expectText(s.textOf(s.amending(bad)), "1 hold to change", `opens: transfer 400 from "ann" to "shop", key "order"`, "!changes too", "!refuse a retry")
			s.expect(`ledger:available("ann")`, "600")
			time.Sleep(time.Hour)
			s.expect(`ledger:available("ann")`, "1000")
		}},
		{"an undone hold refuses its retry until reuse, whether it was open, voided or captured", func(s *scene) {
			keys := []string{"captured", "open", "voided"}
			var bad []uint64
			for _, key := range keys {
				bad = append(bad, s.call("ledger:hold", "ann", "shop", 100, key))
			}
			bad = append(bad, s.call("ledger:void", "voided"), s.call("ledger:capture", "captured", 60))
			report := s.mustUndo(s.amending(bad...))
			if got := report.Ledgers[0].RefusedKeys; !slices.Equal(got, keys) {
				s.t.Errorf("the refused keys are %q, expected %q", got, keys)
			}
			for _, key := range keys {
				s.failingCall("ledger:hold", "ann", "shop", 100, key)
			}
			s.call("ledger:reuse", report.Index)
			for _, key := range keys {
				s.call("ledger:hold", "ann", "shop", 100, key)
			}
			s.expect(`ledger:available("ann")`, "700")
		}},
		{"a later call has used the money that a void has freed", func(s *scene) {
			s.deploy("desk.lua", tryingDesk)
			s.call("ledger:hold", "ann", "shop", 900, "order")
			bad := s.call("ledger:void", "order")
			paid := s.call("desk:try", "transfer", "ann", "bob", 200, "gift")
			s.expectBlock(s.amending(bad), "spends desk:try")
			held := s.call("desk:try", "hold", "ann", "bob", 200, "promise")
			s.expectBlock(s.amending(bad, paid), "spends desk:try")
			s.mustUndo(s.amending(bad, paid, held))
			s.expect(`ledger:available("ann")`, "100")
		}},
		{"undoing a hold needs its capture undone too", func(s *scene) {
			s.deploy("desk.lua", tryingDesk)
			bad := s.call("ledger:hold", "ann", "shop", 400, "order")
			captured := s.call("desk:try", "capture", "order")
			s.expectBlock(s.amending(bad), "spends desk:try")
			s.mustUndo(s.amending(bad, captured))
			s.expectBalances(1000, 1000, 1000)
		}},
		{"neither a retry nor a declined hold takes effect", func(s *scene) {
			s.deploy("desk.lua", tryingDesk)
			bad := s.call("ledger:hold", "ann", "shop", 900, "order")
			s.call("ledger:hold", "ann", "shop", 900, "order")
			declined := s.call("desk:try", "hold", "ann", "bob", 200, "promise")
			s.expectBlock(s.amending(bad), "pays desk:try")
			s.mustUndo(s.amending(bad, declined))
			s.expect(`ledger:available("ann")`, "1000")
		}},
		{"a later payment that fits the credit stands, as debt", func(s *scene) {
			s.call("ledger:allow", "ann", 500)
			bad := s.call("ledger:deposit", "ann", 300, "wrong")
			s.call("ledger:transfer", "ann", "bob", 1200, "rent")
			s.mustUndo(s.amending(bad))
			s.expectBalances(-200, 2200, 1000)
		}},
		{"a credit is listed", func(s *scene) {
			bad := s.call("ledger:allow", "ann", 500)
			s.expectText(s.textOf(s.amending(bad)), "the credit of 1 account changes", `"ann"  500 -> none`)
		}},
	})
}

// A booksCall is a call of the ledger that has succeeded.
type booksCall struct {
	index  uint64
	method string
	key    string
	move   Move
}

// books is what a list of calls leaves in a ledger.
type books struct {
	balance, credit map[string]int64
	holds           map[string]Move
}

func newBooks() books { return books{map[string]int64{}, map[string]int64{}, map[string]Move{}} }

func (b books) available(account string) int64 {
	n := b.balance[account] + b.credit[account]
	for _, hold := range b.holds {
		if hold.From == account {
			n -= hold.Amount
		}
	}
	return n
}

// apply reports whether a call has an effect.
func (b books) apply(c booksCall) bool {
	_, isOpen := b.holds[c.key]
	switch {
	case c.method == "allow":
		b.credit[c.move.To] = c.move.Amount
	case c.method == "capture" || c.method == "void":
		if !isOpen {
			return false
		}
		delete(b.holds, c.key)
	case c.move.From != "" && b.available(c.move.From) < c.move.Amount:
		return false
	case c.method == "hold":
		b.holds[c.key] = c.move
	}
	if c.method == "deposit" || c.method == "transfer" || c.method == "capture" {
		b.balance[c.move.From] -= c.move.Amount
		b.balance[c.move.To] += c.move.Amount
	}
	return true
}

// randomCall returns a call and its arguments. A ledger of version 4 gets only payments.
func (b books) randomCall(rng *rand.Rand, key string, upgraded bool) (booksCall, []any) {
	order := rng.Perm(len(modelAccounts))
	move := Move{Amount: 1 + rng.Int64N(700), From: modelAccounts[order[0]], To: modelAccounts[order[1]]}
	open := slices.Sorted(maps.Keys(b.holds))
	switch choice := rng.IntN(10); {
	case choice == 0:
		return booksCall{method: "deposit", move: Move{Amount: move.Amount, To: move.To}}, []any{move.To, move.Amount, key}
	case choice < 3 || !upgraded:
		return booksCall{method: "transfer", move: move}, []any{move.From, move.To, move.Amount, key}
	case choice < 5:
		move.Amount *= 2
		return booksCall{method: "allow", move: move}, []any{move.To, move.Amount}
	case choice < 7 || len(open) == 0:
		return booksCall{method: "hold", key: key, move: move}, []any{move.From, move.To, move.Amount, key, map[string]any{"timeout": 86400}}
	case choice == 7:
		return booksCall{method: "void", key: open[0]}, []any{open[0]}
	}
	move = b.holds[open[0]]
	move.Amount = 1 + rng.Int64N(move.Amount)
	return booksCall{method: "capture", key: open[0], move: move}, []any{open[0], move.Amount}
}

// An undo blocks on exactly the later payments, holds and captures that a model refuses without the mistake. Once
// those are undone too, the balances, credits and holds are the model's. The ledger of release 0.18 is upgraded on the way.
func TestAmendedHoldsEqualAModel(t *testing.T) {
	effort.Long(t)
	reached := map[string]bool{}
	for seed := range effort.EachSeed[int](t, 12, 18, 60) {
		memnet.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			s, rng := newScene(t, 1), rand.New(rand.NewPCG(uint64(seed), 5))
			s.deploy("ledger.lua", s.releasedLedger("d3f7f583"))
			s.openStore()
			opened := func() books {
				b := newBooks()
				for _, account := range modelAccounts {
					b.balance[account] = 1000
				}
				return b
			}
			const upgradeAt = 5
			real := opened()
			var calls []booksCall
			for step := range 30 {
				if step == upgradeAt {
					cluster.DeployBuiltins(t, s.client, "ledger")
				}
				c, args := real.randomCall(rng, fmt.Sprint("k", step), step >= upgradeAt)
				index, err := s.send(s.encodeCall("ledger:"+c.method, args...))
				if succeeds := real.apply(c); succeeds != (err == nil) {
					t.Fatalf("%s%v returned %v", c.method, args, err)
				} else if succeeds {
					c.index = index
					calls = append(calls, c)
				}
			}

			method := []string{"transfer", "hold", "capture", "void", "allow", "deposit"}[seed%6]
			at := max(slices.IndexFunc(calls, func(c booksCall) bool { return c.method == method }), 0)
			amending := func(indexes []uint64) Options {
				o := s.amending(indexes...)
				o.Rerun = []string{"ledger:transfer", "ledger:capture"} // those back to a payer are no refunds
				return o
			}
			reached["an undone "+calls[at].method] = true
			reached["an undo across the upgrade"] = reached["an undo across the upgrade"] || at == 0
			ideal, undone := opened(), []uint64{calls[at].index}
			for i, c := range calls {
				reached["a debt"] = reached["a debt"] || ideal.balance["ann"] < 0 || ideal.balance["bob"] < 0
				if i == at || ideal.apply(c) {
					continue
				}
				if c.method != "void" { // which would only have found nothing to free
					reached["a blocking "+c.method] = true
					blocks := s.expectRefusal(amending(undone), "blocked").Blocks
					if !slices.ContainsFunc(blocks, func(f Finding) bool { return slices.Contains(f.Indexes, c.index) }) {
						t.Fatalf("the %s at index %d is not among the blocks: %v", c.method, c.index, blocks)
					}
				}
				undone = append(undone, c.index)
			}
			s.mustUndo(amending(undone))
			for _, account := range modelAccounts {
				s.expect(fmt.Sprintf("{ledger:balance(%q), ledger:available(%[1]q)}", account), fmt.Sprintf("[%d,%d]", ideal.balance[account], ideal.available(account)))
			}
			s.expect("table.size(ledger.holds)", fmt.Sprint(len(ideal.holds)))
		})
	}
	for _, what := range []string{"an undone hold", "an undone capture", "an undo across the upgrade", "a blocking capture", "a blocking transfer", "a debt"} {
		if !effort.SeedsChosen() && !reached[what] {
			t.Errorf("no seed has reached %q: %v", what, reached)
		}
	}
}
