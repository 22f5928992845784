package undo

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/scripts"
)

const payingStore = `
local Store = object "store"
function Store:init() self.listed, self.owner, self.tries, self.fee = {sword = 900}, {}, 0, 0 end
function Store.replicated:buy(item, who)
  ledger:transfer(who, "shop", assert(self.listed[item], "gone"), "sale/" .. item)
  self.listed[item], self.owner[item] = nil, who
end
function Store.replicated:try(from, to, amount, key)
  self.tries = self.tries + 1
  return (pcall(ledger.transfer, ledger, from, to, amount, key))
end
function Store.replicated:try_soon(...) after(1, "try", ...) end
function Store.replicated:charge(key) if self.fee > 0 then ledger:withdraw("ann", self.fee, key) end end
function Store.replicated:pay_out(key) ledger:withdraw("shop", ledger:balance("shop"), key) end
function Store.replicated:sell(first, last) for i = first, last do ledger:transfer("bob", "shop", 1, "s" .. i) end end
`

// openStore deploys the store beside a ledger, which must exist, and gives each account 1000.
func (s *scene) openStore() {
	s.deploy("store.lua", payingStore)
	s.exec(`for _, name in ipairs{"ann", "bob", "shop"} do ledger:open(name) ledger:deposit(name, 1000, name) end`)
}

// runLedgerStories gives each story the store, and a ledger with statements.
func runLedgerStories(t *testing.T, stories []story) {
	for _, told := range stories {
		runStories(t, []story{{told.name, func(s *scene) {
			cluster.DeployBuiltins(s.t, s.client, "ledger")
			s.exec("ledger:configure({statements = true, key_ttl = 60})")
			s.openStore()
			told.run(s)
		}}})
	}
}

// amending returns the options of an undo with --amend ledger and --yes.
func (s *scene) amending(indexes ...uint64) Options {
	o := s.accepting(indexes...)
	o.Amend = []string{"ledger"}
	return o
}

// keeping returns the options of an undo with --keep ledger and --yes.
func (s *scene) keeping(indexes ...uint64) Options {
	o := s.accepting(indexes...)
	o.Keep = keep("ledger")
	return o
}

func (s *scene) expectBalances(ann, bob, shop int) {
	s.t.Helper()
	s.expect("{ledger:list(), (ledger:sum())}", fmt.Sprintf(`[[["ann",%d],["bob",%d],["shop",%d]],%d]`, ann, bob, shop, ann+bob+shop))
}

// statement returns an account's keys and balances, as in "k2 70, k1 100". It reads one line per page.
func (s *scene) statement(account string) string {
	s.t.Helper()
	values, err := s.client.ExecLuaReadOnly(s.t.Context(), `
local lines, page, cursor = {}
repeat
  page, cursor = ledger:statement(..., 1, cursor)
  lines[#lines + 1] = page[1] and page[1].key:gsub("^reversal %d+", "reversal") .. " " .. page[1].balance
until not cursor
return table.concat(lines, ", ")`, account)
	s.must(err)
	return values[0].(string)
}

func (s *scene) expectStatement(account, want string) {
	s.t.Helper()
	if got := s.statement(account); got != want {
		s.t.Errorf("the statement of %s is %q, expected %q", account, got, want)
	}
}

// textOf runs an undo, and returns its report as text, followed by its error.
func (s *scene) textOf(o Options) string {
	var out strings.Builder
	o.Out = &out
	if _, err := s.undo(o); err != nil {
		out.WriteString(err.Error())
	}
	return out.String()
}

// expectText checks that a text has some phrases, and lacks those that begin with "!".
func (s *scene) expectText(text string, phrases ...string) {
	s.t.Helper()
	for _, phrase := range phrases {
		phrase, unwanted := strings.CutPrefix(phrase, "!")
		if strings.Contains(text, phrase) == unwanted {
			s.t.Errorf("%q is in the report: %v, expected %v:\n%s", phrase, unwanted, !unwanted, text)
		}
	}
}

// printed runs an undo that must be blocked, and returns the command that it prints for a kind of block, with --yes.
func (s *scene) printed(o Options, kind string) Options {
	s.t.Helper()
	blocks := s.expectRefusal(o, "blocked").Blocks
	at := slices.IndexFunc(blocks, func(f Finding) bool { return string(f.Kind) == kind })
	if at < 0 || len(blocks[at].Choices) != 1 {
		s.t.Fatalf("the blocks are %+v, expected one of the kind %s with one command", blocks, kind)
	}
	return s.adding(s.accepting(), blocks[at].Choices[0].Command)
}

// release019 is the commit of the last release whose undo erased payments.
const release019 = "e4fdf98a"

// releasedLedgers has the results of releasedLedger, by commit.
var releasedLedgers sync.Map

// releasedLedger returns the ledger's script from the backup of a release.
func (s *scene) releasedLedger(commit string) string {
	if source, known := releasedLedgers.Load(commit); known {
		return source.(string)
	}
	snapshot, err := persist.OpenSnapshotFile("../../test/release/testdata/"+commit+"/backup.snap", nil)
	s.must(err)
	defer snapshot.Close()
	m, err := luafsm.Restore(snapshot, luafsm.Options{})
	s.must(err)
	deployed := m.Setup().Scripts()
	source := deployed[slices.IndexFunc(deployed, func(script command.Script) bool { return script.Name == "ledger.lua" })].Source
	releasedLedgers.Store(commit, source)
	return source
}

// A purchase is taken back with its payment, but only with --amend. The buyer can pay again only after reuse.
func TestAmend(t *testing.T) {
	runLedgerStories(t, []story{{"a purchase", func(s *scene) {
		bad := s.call("store:buy", "sword", "ann")
		s.call("ledger:transfer", "ann", "bob", 5, "later")
		s.expectText(s.textOf(s.accepting(bad)),
			`transfer 900 from "ann" to "shop", key "sale/sword"`, `"ann"  95 -> 995 (+900)`, `1 key will refuse a retry: "sale/sword"`, "!ledger.")
		report := s.mustUndo(s.printed(s.accepting(bad), "built_in"))
		s.expectBalances(995, 1005, 1000)
		s.expect("store.listed.sword", "900")
		s.expectStatement("ann", "sale/sword 995, later 95, sale/sword 100, ann 1000")
		if got := fmt.Sprint(report.Ledgers[0].Accounts); got != `["ann"  95 -> 995 (+900) "shop"  1900 -> 1000 (-900)]` {
			s.t.Errorf("the net effects are %s", got)
		}
		if logged := s.logged(report.Index); !slices.Equal(logged.Amend, []string{"ledger"}) {
			s.t.Errorf("the log has %+v, which would not stop an older release", logged)
		}
		s.failingCall("store:buy", "sword", "ann")
		s.call("ledger:reuse", report.Index)
		s.call("store:buy", "sword", "ann")
		s.mustUndo(s.amending(bad))
		s.expectBalances(95, 1005, 1900)
	}}})
}

func TestAmendedLedgers(t *testing.T) {
	effort.Long(t)
	runLedgerStories(t, []story{
		{"keep the numbers and results of later payments", func(s *scene) {
			bad := s.call("ledger:transfer", "ann", "shop", 700, "wrong")
			s.call("store:sell", 1, 300)
			o := s.amending(bad)
			o.AllChanges = true
			if changes := s.mustUndo(o).Changes; len(changes) > 0 {
				s.t.Errorf("the repair sets %v, expected only a correction", changes)
			}
			values, err := s.client.Call(s.t.Context(), "ledger", "transfer", "bob", "shop", 1, "s300")
			s.must(err)
			if got := fmt.Sprint(values); got != "[700 2000]" {
				s.t.Errorf("a retry returns %s, expected the first result, [700 2000]", got)
			}
			s.expectBalances(1000, 700, 1300)
		}},
		{"lose their keys on time, even those that only the replay has", func(s *scene) {
			bad := s.exec(`ledger:configure({key_ttl = 1})`)
			s.call("ledger:deposit", "ann", 5, "short")
			time.Sleep(10 * time.Second)
			s.expectText(s.textOf(s.amending(bad)), `"options" changes too`, "repaired")
			s.expect(`ledger:known("short")`, "true")
			time.Sleep(52 * time.Second)
			s.expect("{ledger.kept, table.size(ledger.payments), table.size(ledger.pages)}", "[0,0,0]")
		}},
		{"are repaired after the keys have expired", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			time.Sleep(40 * time.Second)
			s.call("ledger:deposit", "ann", 5, "later")
			time.Sleep(40 * time.Second)
			s.expectText(s.textOf(s.amending(bad)), "1 payment to take back", "!refuse a retry", "!reuse", "repaired")
			s.expectBalances(1005, 1000, 1000)
			s.expectStatement("ann", "sale/sword 1005, later 105")
		}},
		{"get back the accounts that a chunk has wiped", func(s *scene) {
			s.mustUndo(s.amending(s.exec("ledger.accounts, ledger.payments, ledger.pages, ledger.newest = {}, {}, {}, 1")))
			s.call("ledger:deposit", "ann", 5, "later")
			s.expectBalances(1005, 1000, 1000)
			s.expectStatement("ann", "later 1005, ann 1000")
		}},
		{"get back the payments of an undo that is undone", func(s *scene) {
			repair := s.mustUndo(s.amending(s.call("store:buy", "sword", "ann"))).Index
			s.expectText(s.textOf(s.accepting(repair)), `only without the mistake: transfer 900`, "blocked")
			s.mustUndo(s.amending(repair))
			s.expectBalances(100, 1000, 1900)
			s.expectStatement("ann", "sale/sword 100, sale/sword 1000, sale/sword 100, ann 1000")
		}},
		{"need no second --amend when an older mistake is undone", func(s *scene) {
			older := s.accepting(s.call("bank:add", "ann", 5))
			bad := s.call("ledger:transfer", "ann", "shop", 10, "wrong")
			s.mustUndo(s.amending(bad))
			s.call("ledger:transfer", "shop", "ann", 10, "no refund")
			older = s.adding(older, s.advised(older, "to this one: "))
			if len(older.Amend) > 0 {
				s.t.Error("the advice has --amend, which would move the money of the older mistake too")
			}
			older.Amend = []string{"ledger"}
			older.DryRun = true
			s.mustUndo(older)
			older.Amend = nil
			older.DryRun = false
			s.mustUndo(older)
			s.expect("bank.cents.ann", "1000")
			s.expectBalances(1010, 1000, 990)
		}},
		{"follow a corrected script, even where the bad one paid nothing", func(s *scene) {
			fees := `local F = object "fees" function F.replicated:take(key) self.key = key %s end`
			bad := s.deploy("fees.lua", fmt.Sprintf(fees, ""))
			s.exec(`fees:take("f1")`)
			s.call("fees:take", "f2")
			s.call("ledger:deposit", "ann", 1, "between")
			s.call("fees:take", "f3")
			fix := s.deploy("fees.lua", fmt.Sprintf(fees, `ledger:transfer("ann", "shop", 3, key) ledger:withdraw("ann", 1, key .. "+")`))
			o := s.amending(bad)
			o = fixing(o, fix)
			chunk := s.expectRefusal(o, "blocked").Blocks[0]
			o.Indexes = append(o.Indexes, chunk.Indexes...)
			s.mustUndo(o)
			s.expectStatement("ann", "f3+ 993, f3 994, f2+ 997, f2 998, between 1001, ann 1000")
			s.expectBalances(993, 1000, 1006)
		}},
		{"are named one by one", func(s *scene) {
			s.exec(`ledger:open("eve")`)
			s.must(s.client.Create(s.t.Context(), "eu", "ledger"))
			s.call("eu:open", "ann")
			bad := s.exec(`ledger:deposit("eve", 7, "k") eu:deposit("ann", 7, "k")`)
			s.expectBlock(s.amending(bad), "built_in eu")
			s.mustUndo(s.printed(s.accepting(bad), "built_in"))
			s.expect(`{ledger:balance("eve"), (eu:sum())}`, "[0,0]")
		}},
	})
}

// The ledger of release 0.18 or 0.19 is amended after the deploy that the refusal names, also for a mistake from before.
func TestAmendAfterAnUpgrade(t *testing.T) {
	effort.Long(t)
	for _, commit := range []string{"d3f7f583", release019} {
		runStories(t, []story{{commit, func(s *scene) {
			s.deploy("ledger.lua", s.releasedLedger(commit))
			s.openStore()
			bad := s.call("ledger:transfer", "ann", "bob", 60, "wrong")
			s.call("ledger:transfer", "bob", "shop", 10, "later")
			s.expectAdvice(s.accepting(bad), "built_in ledger", "first run 'syncsh deploy ledger'", "machine version")
			s.expectRefusal(s.amending(bad), "first run 'syncsh deploy ledger'")
			cluster.DeployBuiltins(s.t, s.client, "ledger")
			s.mustUndo(s.amending(bad))
			s.expectBalances(1000, 990, 1010)
			s.expect("{ledger.kept, ledger.payments.wrong.amount}", "[6,60]")
		}}})
	}
}

// The ledgers of release 0.17 and earlier have no rows to compare, so a mistake from their time is reversed and kept.
func TestAmendIsRefusedForOlderMistakes(t *testing.T) {
	effort.Long(t)
	for _, commit := range []string{"93d06b2", "2955ab37"} {
		runStories(t, []story{{commit, func(s *scene) {
			s.deploy("ledger.lua", s.releasedLedger(commit))
			s.openStore()
			bad := s.call("store:buy", "sword", "ann")
			s.expectAdvice(s.accepting(bad), "built_in ledger", "its own methods", "--amend")
			cluster.DeployBuiltins(s.t, s.client, "ledger")
			time.Sleep(time.Second)
			s.expectRefusal(s.amending(bad), fmt.Sprint("has not recorded the payment at index ", bad))
			s.call("ledger:reverse", "sale/sword")
			s.mustUndo(s.keeping(bad))
			s.failingCall("store:buy", "sword", "ann")
			s.expectBalances(1000, 1000, 1000)
		}}})
	}
}

func TestPaymentsThatBlock(t *testing.T) {
	effort.Long(t)
	runLedgerStories(t, []story{
		{"money that was spent", func(s *scene) {
			bad := s.call("ledger:deposit", "ann", 5000, "wrong")
			spent := s.call("ledger:transfer", "ann", "bob", 1200, "spent")
			s.expectText(s.textOf(s.amending(bad)), fmt.Sprint("would have failed\n  ", spent), "ann can't pay 1200")
			s.mustUndo(s.amending(bad, spent))
			s.expectBalances(1000, 1000, 1000)
		}},
		{"money that was spent by a method that catches the error, unless the printed --rerun names it", func(s *scene) {
			bad := s.call("ledger:deposit", "ann", 5000, "wrong")
			s.call("store:try", "ann", "bob", 30, "affordable")
			spent := s.call("store:try", "ann", "bob", 1200, "spent")
			s.expectText(s.textOf(s.amending(bad)), fmt.Sprint("1 call spent money that it would not have had\n  ", spent), "the account ann of ledger")
			s.mustUndo(s.printed(s.amending(bad), "spends"))
			s.expectBalances(970, 1030, 1000)
			s.expect("store.tries", "2")
		}},
		{"a payout of the whole balance, unless the printed --rerun names it", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			payout := s.call("store:pay_out", "friday")
			s.expectText(s.textOf(s.amending(bad)), fmt.Sprint("1 call spent money that it would not have had\n  ", payout), "the account shop of ledger")
			s.mustUndo(s.printed(s.amending(bad), "spends"))
			s.expectBalances(1000, 1000, 0)
		}},
		{"no payment that the mistake has only raised", func(s *scene) {
			s.exec("store.fee = 600")
			bad := s.exec(`store.fee = 1000 ledger:deposit("ann", 1, "gift")`)
			s.call("store:charge", "march")
			s.mustUndo(s.amending(bad))
			s.expectBalances(400, 1000, 1000)
		}},
		{"a refund that the replay would decline", func(s *scene) {
			s.call("ledger:withdraw", "shop", 1000, "payout")
			bad := s.call("store:buy", "sword", "ann")
			refund := s.call("store:try", "shop", "ann", 900, "refund")
			s.expectBlock(s.amending(bad), "spends store:try")
			s.mustUndo(s.amending(bad, refund))
			s.expectBalances(1000, 1000, 0)
		}},
		{"a refund, with or without --amend", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			refund := s.call("ledger:transfer", "shop", "ann", 900, "refund")
			s.expectBlock(s.accepting(bad), "built_in ledger", "refunds ledger:transfer")
			s.expectBlock(s.amending(bad), "refunds ledger:transfer")
			s.mustUndo(s.amending(bad, refund))
			s.expectBalances(1000, 1000, 1000)
		}},
		{"a transfer of another amount back to the payer", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			part := s.call("ledger:transfer", "shop", "ann", 400, "part")
			s.call("ledger:transfer", "shop", "bob", 400, "unrelated")
			s.expectBlock(s.amending(bad), "refunds ledger:transfer")
			s.mustUndo(s.amending(bad, part))
			s.expectBalances(1000, 1400, 600)
		}},
		{"a partial refund of an undone payment", func(s *scene) {
			bad := s.call("ledger:withdraw", "ann", 900, "wrong")
			part := s.call("ledger:refund", "wrong", 400, "part")
			s.expectBlock(s.amending(bad), "fails ledger:refund")
			s.mustUndo(s.amending(bad, part))
			s.expectBalances(1000, 1000, 1000)
		}},
		{"a partial refund of a payment that the mistake has raised", func(s *scene) {
			s.exec("store.fee = 20")
			bad := s.exec("store.fee = 30")
			s.call("store:charge", "march")
			part := s.call("ledger:refund", "march", 4, "part")
			s.expectBlock(s.amending(bad), "refunds_changed ledger:refund")
			s.mustUndo(s.amending(bad, part))
			s.expectBalances(980, 1000, 1000)
		}},
		{"a refund, although an earlier undo has taken back another payment with the expired key", func(s *scene) {
			bad := s.call("ledger:transfer", "ann", "shop", 70, "twice")
			time.Sleep(70 * time.Second)
			again := s.call("ledger:deposit", "bob", 5, "twice")
			s.mustUndo(s.amending(again))
			s.call("ledger:transfer", "shop", "ann", 70, "refund")
			s.expectBlock(s.amending(bad, again), "refunds ledger:transfer")
		}},
		{"a deposit to the payer, unless the printed --rerun names it", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			s.call("ledger:deposit", "ann", 900, "wages")
			o := s.printed(s.amending(bad), "refunds")
			refund := s.call("ledger:deposit", "ann", 900, "refund")
			s.expectBlock(o, "refunds ledger:deposit") // the answer was for one call
			o.Indexes = append(o.Indexes, refund)
			s.mustUndo(o)
			s.expectBalances(1900, 1000, 1000)
		}},
		{"the refund of a payment that a later call has made because of the mistake", func(s *scene) {
			bad := s.exec("store.fee = 30")
			s.call("store:charge", "march")
			refund := s.call("ledger:deposit", "ann", 30, "refund")
			s.expectBlock(s.amending(bad), "refunds ledger:deposit")
			s.mustUndo(s.amending(bad, refund))
			s.expectBalances(1000, 1000, 1000)
		}},
		{"the refund of what the mistake has added to a payment", func(s *scene) {
			s.exec("store.fee = 3")
			bad := s.exec("store.fee = 30")
			s.call("store:charge", "march")
			refund := s.call("ledger:deposit", "ann", 27, "refund")
			s.expectBlock(s.amending(bad), "refunds ledger:deposit")
			s.mustUndo(s.amending(bad, refund))
			s.expectBalances(997, 1000, 1000)
		}},
		{"a retry that has found the mistake's key", func(s *scene) {
			s.exec("ledger:configure({statements = false})")
			bad := s.call("ledger:transfer", "ann", "shop", 40, "wrong")
			retry := s.call("store:try", "ann", "shop", 40, "wrong")
			s.expectBlock(s.amending(bad), "pays store:try")
			time.Sleep(70 * time.Second) // the ledgers are then the same, with the wrong money in place
			s.expectBlock(s.accepting(bad), "pays store:try")
			s.mustUndo(s.amending(bad, retry))
			s.expectBalances(1000, 1000, 1000)
		}},
		{"a retry that --rerun has named, in a later undo that keeps the ledger", func(s *scene) {
			older := s.keeping(s.call("bank:add", "ann", 5))
			bad := s.call("store:buy", "sword", "ann")
			s.call("store:try", "ann", "shop", 900, "sale/sword")
			s.mustUndo(s.printed(s.amending(bad), "pays"))
			s.mustUndo(s.adding(older, s.advised(older, "to this one: ")))
			s.expect("bank.cents.ann", "1000")
			s.expectBalances(100, 1000, 1900)
		}},
		{"a declined payment, unless the printed --rerun names it", func(s *scene) {
			older := s.accepting(s.call("bank:add", "ann", 5))
			bad := s.call("ledger:withdraw", "ann", 990, "wrong")
			s.call("store:try", "ann", "shop", 30, "march")
			s.call("ledger:deposit", "ann", 1, "later")
			blocks := s.expectRefusal(s.amending(bad), "blocked").Blocks
			s.expectFindings(blocks, "acts_otherwise store:try", "pays store:try")
			if len(blocks[0].Choices) > 0 {
				s.t.Errorf("%v is advised, which would also decide on the payment", blocks[0].Choices)
			}
			s.mustUndo(s.printed(s.amending(bad), "pays"))
			s.expectStatement("ann", "march 971, wrong 1001, later 11, wrong 10, ann 1000")

			s.mustUndo(s.adding(older, s.advised(older, "to this one: ")))
			s.expectBalances(971, 1000, 1030)
		}},
		{"a timer's retry, unless the mistake is reversed and kept", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			s.call("store:try_soon", "ann", "shop", 900, "sale/sword")
			time.Sleep(2 * time.Second)
			s.expectAdvice(s.amending(bad), "pays store:try", "ledger:reverse(key), and use --keep ledger", "undo those too")
			s.call("ledger:reverse", "sale/sword")
			s.mustUndo(s.keeping(bad))
			s.expectBalances(1000, 1000, 1000)
		}},
		{"a timer's opposite payment, unless the printed --rerun names its method", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			s.call("store:try_soon", "shop", "ann", 900, "prize")
			time.Sleep(2 * time.Second)
			s.mustUndo(s.printed(s.amending(bad), "refunds"))
			s.expectBalances(1900, 1000, 100)
		}},
		{"a migration's refund, unless the ledger is kept", func(s *scene) {
			s.deploy("club.lua", `object "club"`)
			bad := s.call("store:buy", "sword", "ann")
			s.deploy("club.lua", `local C = object("club", {version = 2}) function C:migrate() ledger:deposit("ann", 900, "sorry") end`)
			if block := s.expectAdvice(s.amending(bad), "refunds deploy", "--keep ledger", "undo those too"); len(block.Choices) > 0 {
				s.t.Errorf("%v is advised for a deploy", block.Choices)
			}
			s.mustUndo(s.keeping(bad))
			s.expectBalances(1000, 1000, 1900)
		}},
		{"a chunk, only if it touches an affected account", func(s *scene) {
			bad := s.call("ledger:deposit", "ann", 5000, "wrong")
			s.exec(`ledger:transfer("bob", "shop", 10, "t") ledger:deposit("bob", 1, "d")`)
			chunk := s.exec(`ledger:withdraw("ann", 50, "w")`)
			s.expectText(s.textOf(s.amending(bad)), fmt.Sprint("1 call changed a damaged value\n  ", chunk), "the account ann of ledger")
			s.mustUndo(s.amending(bad, chunk))
			s.expectBalances(1000, 991, 1010)
		}},
	})
}

// Each warning about keys has a way out, after which no repetition of the mistake gets money or goods.
func TestKeysOfUndonePayments(t *testing.T) {
	effort.Long(t)
	const keptKey = "a call that repeats it succeeds without paying"
	runLedgerStories(t, []story{
		{"make a late retry fail after reverse and --keep", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			s.call("ledger:reverse", "sale/sword")
			s.expectBlock(s.amending(bad), "fails ledger:reverse")
			for range 2 {
				s.expectText(s.textOf(s.keeping(bad)), "don't refund it again", "with the payments reversed", "!"+keptKey, "!unless you reverse")
			}
			s.failingCall("store:buy", "sword", "ann")
			s.expect("store.listed.sword", "900")
			s.expectBalances(1000, 1000, 1000)

			time.Sleep(70 * time.Second)
			s.expectText(s.textOf(s.keeping(bad)), "don't refund it again")
		}},
		{"make a late retry fail after refunds of the whole amount, reverse and --keep", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			s.exec(`ledger:refund("sale/sword", 400, "a") ledger:refund("sale/sword", 500, "b")`)
			s.expectText(s.textOf(s.keeping(bad)), keptKey, "ledger:reverse(key)")
			s.call("ledger:reverse", "sale/sword")
			s.failingCall("store:buy", "sword", "ann")
			time.Sleep(70 * time.Second)
			s.expectText(s.textOf(s.keeping(bad)), "don't refund it again")
			s.expectBalances(1000, 1000, 1000)
		}},
		{"refuse a retry if they are those of refunds", func(s *scene) {
			s.call("store:buy", "sword", "ann")
			o := s.amending(s.call("ledger:refund", "sale/sword", 400, "wrong"))
			s.expectText(s.textOf(o), `will refuse a retry: "wrong"`, "repaired")
			s.failingCall("ledger:refund", "sale/sword", 400, "wrong")
			s.call("ledger:refund", "sale/sword", 900, "right")
			s.expectBalances(1000, 1000, 1000)
		}},
		{"stop giving goods away once the payment and its refund are reversed", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			s.call("ledger:transfer", "shop", "ann", 900, "refund")
			s.expectText(s.textOf(s.keeping(bad)), keptKey, `key "sale/sword"`, "reverse that refund too", "!ledger.")
			s.exec(`ledger:reverse("sale/sword") ledger:reverse("refund")`)
			s.failingCall("store:buy", "sword", "ann")
			s.expectBalances(1000, 1000, 1000)
		}},
		{"get no advice from --keep once --amend has taken them back", func(s *scene) {
			older := s.exec(`ledger:deposit("bob", 5, "older") bank:add("ann", 5)`)
			bad := s.call("store:buy", "sword", "ann")
			repair := s.mustUndo(s.amending(bad)).Index
			s.expectText(s.textOf(s.keeping(bad)), "don't refund it again", "!to correct", "!transfer back")
			both := s.keeping(older, bad)
			both.DryRun = true
			s.expectText(s.textOf(both), `key "older"`, `!key "sale/sword"`)

			s.mustUndo(s.amending(repair))
			s.expectText(s.textOf(s.keeping(bad, repair)), keptKey, `key "sale/sword"`, "!to correct")
		}},
		{"are named if only a later call has paid", func(s *scene) {
			bad := s.exec("store.fee = 30")
			s.call("store:charge", "march")
			s.expectText(s.textOf(s.keeping(bad)), keptKey, `key "march"`, "repaired")
		}},
		{"are undone after an undo that kept them, only if that undo and the refunds are taken back", func(s *scene) {
			bad := s.call("store:buy", "sword", "ann")
			refund := s.call("ledger:transfer", "shop", "ann", 400, "partial refund")
			s.mustUndo(s.keeping(bad))
			s.mustUndo(s.adding(s.amending(refund), s.advised(s.amending(bad), "and these: ")))
			s.expectBalances(1000, 1000, 1000)
			s.call("ledger:reuse", "sale/sword")
			s.call("store:buy", "sword", "ann")
			s.expectBalances(100, 1000, 1900)
		}},
	})
}

func TestAmendIsRefused(t *testing.T) {
	effort.Long(t)
	runLedgerStories(t, []story{
		{"for other objects", func(s *scene) {
			cluster.DeployBuiltins(s.t, s.client, "queue", "lock", "kv")
			o := s.accepting(s.call("store:buy", "sword", "ann"))
			for object, reason := range map[string]string{
				"queue":  "workers may have acted on its jobs",
				"lock":   "clients may have acted on what it gave them",
				"kv":     "undo repairs it without that flag",
				"store":  "undo repairs it without that flag",
				"ledgre": "does not exist",
			} {
				o.Amend = []string{"ledger", object}
				s.expectRefusal(o, reason)
			}
		}},
		{"together with --keep", func(s *scene) {
			o := s.amending(s.call("store:buy", "sword", "ann"))
			o.Keep = keep("ledger")
			s.expectRefusal(o, "contradicts --keep")
		}},
	})
	for edit, fields := range map[string]string{
		"stores no accounts": `amount = amount, at = now(), r1 = here`,
		"decorates accounts": `amount = amount, from = "@" .. from, to = to, at = now(), r1 = here`,
	} {
		runStories(t, []story{{"for a copy that " + edit + " in its rows, which --keep gets past", func(s *scene) {
			ledger, _ := scripts.Get("ledger.lua")
			s.deploy(ledger.Name, strings.Replace(ledger.Source, `amount = amount, from = from, to = to, at = now(), r1 = here`, fields, 1))
			s.openStore()
			bad := s.call("store:buy", "sword", "ann")
			s.call("ledger:transfer", "shop", "ann", 900, "refund")
			s.expectRefusal(s.amending(bad), fmt.Sprint("has not recorded the payment at index ", bad))
			s.expectAdvice(s.accepting(bad), "built_in ledger", "its own methods", "--amend")
			s.mustUndo(s.keeping(bad))
			s.expectBalances(1000, 1000, 1000)
		}}})
	}
}

// The refusal for a queue lists the jobs that each undone call has added or removed, and none of its fields.
func TestQueuesAreReportedAsJobs(t *testing.T) {
	effort.Long(t)
	for _, name := range []string{"queue", "pqueue"} {
		runStories(t, []story{{name, func(s *scene) {
			cluster.DeployBuiltins(s.t, s.client, name)
			s.call(name+":put", "old")
			bad := s.exec(fmt.Sprintf(`local q = %s q:put({to = "ann"}) q:get() q:add(5, {delay = 100})`, name))
			s.expectText(s.textOf(s.accepting(bad)),
				`, ready: {to = "ann"}`, ", delayed: 5", `, removed: "old"`, "!"+name+".", "!--amend")

			s.call(name + ":get")
			s.call(name+":put", "flaky")
			failed := s.exec(fmt.Sprintf(`%s:fail(%[1]s:reserve().receipt, 100)`, name))
			s.expectText(s.textOf(s.accepting(failed)), `, reserved: "flaky"`, "!removed")
		}}})
	}
}
