package luafsm

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// oldLedger returns a machine with the ledger of release 0.17, and payments under the keys key1, key2 and so on.
func oldLedger(t *testing.T, payments int) *rig {
	r := newRig(t)
	r.mustDeploy("ledger.lua", ledgerWithTexts(t))
	r.mustExec(`ledger:configure({statements = true}) ledger:open("a 1") ledger:open("b") ledger:deposit("a 1", 1e6, "start")`)
	const perCall = 700 // a call's events are limited
	for first := 1; first <= payments; first += perCall {
		r.mustExec(fmt.Sprintf(`for i = %d, %d do ledger:transfer("a 1", "b", 5, "key" .. i) end`, first, min(first+perCall-1, payments)))
	}
	return r
}

// refundedBeforeReversal matches the field refunded of a reversed payment, which has come to include the reversal.
var refundedBeforeReversal = regexp.MustCompile(`refunded=\d+,(reversed=true)`)

// comparableResult removes from a result what has changed since release 0.17.
func comparableResult(result string) string {
	result = strings.TrimSuffix(result, " or was undone")
	return refundedBeforeReversal.ReplaceAllString(withoutCode(result), "$1")
}

// Before, during and after its conversion, a ledger returns what that of release 0.17 does.
func TestConversionChangesNoResult(t *testing.T) {
	effort.Long(t)
	const payments = 2200
	for seed := range effort.EachSeed[uint64](t, 2, 4, 20) {
		old, converted := oldLedger(t, payments), oldLedger(t, payments)
		rng := rand.New(rand.NewPCG(seed, 1))
		during := 0
		for step := range 600 {
			switch {
			case step == 100:
				converted.mustDeploy("ledger.lua", script(t, "ledger.lua"))
			case step%60 == 0: // a batch is converted
				old.runFor(5)
				converted.runFor(5)
			}
			key, other := 1+rng.IntN(payments+300), payments+rng.IntN(300)
			if rng.IntN(2) == 0 { // some keys meet several calls
				key = 1 + key/200*200
			}
			amount := 4 + rng.IntN(2)
			calls := []string{
				fmt.Sprintf(`transfer("a 1", "b", %d, "key%d")`, amount, key),
				fmt.Sprintf(`deposit("b", %d, "key%d")`, amount, key),
				fmt.Sprintf(`withdraw("a 1", %d, "key%d")`, amount, key),
				fmt.Sprintf(`refund("key%d", 2, "key%d")`, key, other),
				fmt.Sprintf(`reverse("key%d")`, key),
				fmt.Sprintf(`payment("key%d")`, key),
				fmt.Sprintf(`known("key%d")`, key),
				fmt.Sprintf(`statement("b", 12, "%d 0")`, key),
				`statement("a 1", 3)`,
			}
			source := "return ledger:" + calls[rng.IntN(len(calls))]
			if got, want := comparableResult(converted.exec(source)), comparableResult(old.exec(source)); got != want {
				t.Fatalf("seed %d, step %d: %s gives %s, and gave %s", seed, step, source, got, want)
			}
			if converted.mustExec("return ledger.unconverted ~= nil") == "true" {
				during++
			}
		}
		if during < 200 {
			t.Errorf("seed %d: only %d calls ran during the conversion", seed, during)
		}
		converted.expect("the rows", converted.mustExec("return table.size(ledger.payments), ledger.kept, ledger.unconverted"),
			old.mustExec("return table.size(ledger.keys), ledger.keys_count, nil"))
	}
}

func TestLedgersOfEarlierVersionsAreConverted(t *testing.T) {
	effort.Long(t)
	const payments = `ledger:deposit("a", 9, "d") ledger:withdraw("a", 1, "w") return ledger:transfer("a", "b", 3, "t")`
	for _, release := range []string{"93d06b2", "7c917567", "0676f8ce"} {
		r := newRig(t)
		r.mustDeploy("ledger.lua", releasedScript(t, release, "ledger.lua"))
		r.mustExec(`ledger:open("a") ledger:open("b") ` + payments)
		r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
		r.runFor(1000)
		r.expect(release+": the rows", r.mustExec("return table.size(ledger.payments), ledger.payments.t.to, ledger.unconverted"), "3 b nil")
		r.expect(release+": the retries", r.mustExec(payments), "5 3")
		r.expect(release+": the reversal", r.mustExec(`return ledger:reverse("t"), ledger:balance("a")`), "true 8")
	}
}

func TestConversionAtAFullQuota(t *testing.T) {
	r := oldLedger(t, 1200)
	before := r.m.Usage().Bytes
	r.fillQuota()
	r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
	r.runFor(1000)
	r.expect("the rows", r.mustExec("return table.size(ledger.payments), ledger.unconverted"), "1201 nil")
	r.expect("the timers", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
	if after := r.m.Usage().Bytes; after > before {
		t.Errorf("the state has grown from %d to %d bytes", before, after)
	}
}

// The refunds and reversals of release 0.19 get their present form in batches, also at a full quota. The sums by tag are then right.
func TestRefundsAreRevisedAtAFullQuota(t *testing.T) {
	effort.Long(t)
	r := newRig(t)
	r.mustDeploy("ledger.lua", ledgerWithoutCorrections(t))
	r.mustExec(`ledger:open("a") ledger:open("b") ledger:deposit("a", 1e9, "start")`)
	const calls, perCall = 6, 150
	for call := range calls {
		r.mustExec(fmt.Sprintf(`for i = %d, %d do
  ledger:transfer("a", "b", 900, "sale" .. i, {tag = "plans"}) ledger:refund("sale" .. i, 100, "part" .. i)
  ledger:transfer("a", "b", 900, "wrong" .. i, {tag = "plans"}) ledger:reverse("wrong" .. i)
  ledger:withdraw("a", 70000, "out" .. i) ledger:reverse("out" .. i)
end`, call*perCall, (call+1)*perCall-1))
	}
	r.fillQuota()
	r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
	before := r.m.Usage().Bytes
	r.tick()
	r.expect("during the revision", r.mustExec(`return ledger.unrevised ~= nil, ledger:payment("wrong899").refunded`), "true 900")
	r.runFor(1000)
	r.expect("the timers", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
	r.expect("the sums", r.mustExec(`local gross, refunded, refunds = 0, 0, 0
for _, row in pairs(ledger.payments) do
  if row.tag == "plans" then gross, refunded = gross + row.amount, refunded + row.refunded end
  if row.refund_tag == "plans" then refunds = refunds + row.amount end
end
return ledger.unrevised, gross, refunded, refunds`), fmt.Sprint("nil ", calls*perCall*1800, calls*perCall*1000, calls*perCall*1000))
	if after := r.m.Usage().Bytes; after > before {
		t.Errorf("the state has grown from %d to %d bytes", before, after)
	}
}

// Keys expire in their order, whether or not they have been converted.
func TestKeysExpireDuringAConversion(t *testing.T) {
	r := oldLedger(t, 700)
	r.clock += 100_000
	r.mustExec(`for i = 1, 700 do ledger:deposit("b", 1, "newer" .. i) end`)
	r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
	r.tick()
	r.mustExec("ledger:configure({key_ttl = 60})")
	r.expect("the keys at once", r.mustExec(`return ledger.kept, ledger:known("key700"), ledger:known("newer1")`), "700 false true")
	r.runFor(1000)
	r.expect("the rows", r.mustExec("return table.size(ledger.payments), ledger.unconverted"), "700 nil")
	r.runFor(60_000)
	r.expect("what is left", r.mustExec("return ledger.kept, next(ledger.payments), (next(ledger.pages))"), "0 nil nil")
}

// A payment that exec has corrupted stops the conversion, and nothing else. The error says how to continue.
func TestUnreadablePaymentStopsOnlyTheConversion(t *testing.T) {
	r := oldLedger(t, 3)
	r.mustExec(`ledger.keys.key2.what = "junk" ledger.keys.added = copy(ledger.keys.key1)`)
	r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
	r.runFor(1000)
	r.expect("the timers", r.timerCounts(), "0 pending, 1 failed, 0 evicted")
	if got := r.exec("ledger:expire()"); !strings.Contains(got, "can't read the payment key2; correct or remove it in the field unconverted") {
		t.Errorf("expire returns %s", got)
	}
	r.mustExec(`ledger:configure({keys = 100}) ledger:transfer("a 1", "b", 5, "key3") ledger:deposit("b", 1, "new")`)
	r.mustExec(`ledger.unconverted.key2 = nil ledger:expire()`)
	r.runFor(1000)
	r.expect("the rows", r.mustExec(`return table.size(ledger.payments), ledger.payments.added.amount, ledger.unconverted, ledger:balance("b")`), "5 5 nil 16")
	r.expect("the timers", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
}

func TestRefusalsBeginWithTheirCodes(t *testing.T) {
	r := libraryRig(t, "ledger", `ledger:open("a") ledger:deposit("a", 9, "d") ledger:refund("d", 1, "r")
ledger:withdraw("a", 1, "w") ledger:reverse("w") ledger:open("c") ledger:hold("a", "c", 2, "h")`, "nil")
	for _, c := range []struct {
		code, method string
		args         []any
	}{
		{"insufficient_funds", "withdraw", []any{"a", 99, "new"}},
		{"no_account", "deposit", []any{"b", 1, "new"}},
		{"account_not_empty", "close", []any{"a"}},
		{"key_conflict", "withdraw", []any{"a", 9, "d"}},
		{"key_reversed", "withdraw", []any{"a", 1, "w"}},
		{"no_payment", "reverse", []any{"new"}},
		{"not_refundable", "reverse", []any{"r"}},
		{"refund_too_large", "refund", []any{"d", 9, "new"}},
		{"no_hold", "capture", []any{"new"}},
		{"capture_too_large", "capture", []any{"h", 3}},
		{"key_conflict", "refund", []any{"d", 1, "h"}},
		{"key_conflict", "void", []any{"d"}},
		{"account_not_empty", "close", []any{"c"}},
		{"invalid", "deposit", []any{"a", -1, "new"}},
		{"invalid", "capture", []any{"h", -1}},
		{"invalid", "reuse", []any{1e9}},
		{"invalid", "hold", []any{"a", "a", 1, "new"}},
		{"invalid", "allow", []any{"a", -1}},
		{"invalid", "open", []any{""}},
		{"limit", "deposit", []any{"a", float64(1 << 53), "new"}},
	} {
		res := r.call("ledger", c.method, c.args...)
		if want := "script: " + c.code + ": ledger:" + c.method; res.Code != command.CodeScript || !strings.HasPrefix(show(res), want) {
			t.Errorf("got %s, want it to begin with %s", show(res), want)
		}
	}
	for _, call := range []string{
		`deposit("a", 1, "k", 0)`, `deposit("a", 1, "k", {tag = 5})`, `transfer("a", "c", 1, "k", {timeout = 5})`, `hold("a", "c", 1, "k", {timeout = 0})`,
		`hold("a", "c", 1, "k", {timeot = 5})`, `balance(5)`, `available(5)`, `configure{other = 1}`, `statement("a")`, `list("5")`,
	} {
		r.expectPart(call, r.mustExec(`return "[" .. select(2, pcall(function() ledger:`+call+` end))`), "[invalid: ledger:")
	}
}

// The ledger of version 4 keeps its payments, and gains its tables and its index, even at a full quota.
func TestLedgerGainsHoldsAtAFullQuota(t *testing.T) {
	r := newLedger(t, releasedScript(t, "d3f7f583", "ledger.lua"), true)
	r.fillQuota()
	r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
	r.runFor(1000)
	r.expect("the timers", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
	r.mustSetQuota(0)
	r.expect("a retry, and a hold", r.mustExec(`ledger:deposit("a1", 1e9, "start1", {tag = "late"}) ledger:hold("a1", "a2", 1, "h")
return table.size(ledger.payments), ledger.payments.start1.tag, ledger:available("a1")`), "1000 nil 999999999")
}

// A restore of an earlier point lets holds time out. A reset of the clock keeps the time that they had left.
func TestHoldsAfterARestore(t *testing.T) {
	r := newLedger(t, script(t, "ledger.lua"), false)
	r.mustExec(`ledger:hold("a1", "a2", 1, "soon", {timeout = 1}) ledger:hold("a1", "a2", 1, "later", {timeout = 60})`)
	r.expect("what is held", fmt.Sprint(r.m.HoldOverdue(r.clock+5000)), "{0 0}")
	r.runFor(1000)
	r.clock = 500_000
	r.m.ResetClock(r.clock, map[string][]string{"ledger.lua": builtin.Named("ledger").Times})
	r.runFor(58_999)
	r.expect("before the timeout", r.mustExec("return table.size(ledger.holds)"), "1")
	r.runFor(1)
	r.expect("after it", r.mustExec("return table.size(ledger.holds)"), "0")
}
