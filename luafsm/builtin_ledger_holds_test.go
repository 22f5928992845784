package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// ledgerWithoutCorrections returns the ledger's script of release 0.19.
func ledgerWithoutCorrections(t testing.TB) string {
	return releasedScript(t, "e4fdf98a", "ledger.lua")
}

// A void or a timeout leaves a record of the hold, and still succeeds at a full quota, whatever the lengths of the names.
func TestHoldsEndAtAFullQuota(t *testing.T) {
	effort.Long(t)
	long := strings.Repeat("n", 250)
	for _, c := range []struct {
		from, to, key string
		holds, ttl    int
	}{{"a", "b", "k", 1, 0}, {"a", "b", "k", 1, 600}, {"a", "b", "k", 40, 0}, {long, "b", long, 40, 0}, {"a", long, "k", 40, 600}} {
		for _, options := range []string{"nil", "{timeout = 5}"} {
			r := newRig(t)
			r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
			r.mustExec(fmt.Sprintf(`ledger:configure({key_ttl = %d}) ledger:open(%q) ledger:open(%q) ledger:allow(%[2]q, 1000)
for i = 1, %[4]d do ledger:hold(%[2]q, %[3]q, 1, %[5]q .. i, %[6]s) end`, c.ttl, c.from, c.to, c.holds, c.key, options))
			r.clock += 123 // a time with a fraction takes more room
			r.fillQuota()
			for i := 1; i <= c.holds && options == "nil"; i++ {
				r.expect("a void", show(r.call("ledger", "void", fmt.Sprint(c.key, i))), "true")
				r.fillQuota()
			}
			r.runFor(6000)
			r.expect(fmt.Sprintf("the open and ended holds of %.40v with the options %s", c, options),
				r.mustExec("return table.size(ledger.holds), table.size(ledger.ended)"), fmt.Sprint("0 ", c.holds))
		}
	}
}

// Each hold that has ended under a key refuses its retry, and counts as a key, until key_ttl has passed since its end.
func TestEndedHoldsExpire(t *testing.T) {
	r := libraryRig(t, "ledger", `ledger:configure({key_ttl = 60, keys = 2}) ledger:open("a") ledger:open("b") ledger:allow("a", 100)`, "nil")
	r.mustExec(`ledger:hold("a", "b", 1, "k") ledger:void("k")`)
	r.runFor(30_000)
	r.mustExec(`ledger:hold("a", "b", 2, "k") ledger:void("k")`)
	for amount, want := range map[int]string{1: "key_reversed", 2: "key_reversed", 3: "limit"} {
		r.expectPart(fmt.Sprint("a hold of ", amount), show(r.call("ledger", "hold", "a", "b", amount, "k")), want)
	}
	r.runFor(31_000)
	r.expectPart("the second hold", show(r.call("ledger", "hold", "a", "b", 2, "k")), "key_reversed")
	r.mustExec(`ledger:hold("a", "b", 1, "k")`)
	r.runFor(31_000)
	r.expect("the keys", r.mustExec("return ledger.kept, next(ledger.ended)"), "0 nil")
}

// Release 0.19 let a hold's payee be closed. That hold is not paid to whoever opens the name again.
func TestOpenVoidsTheHoldsOfAPreviousOwner(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("ledger.lua", ledgerWithoutCorrections(t))
	r.mustExec(`ledger:open("a") ledger:open("b") ledger:open("c") ledger:deposit("a", 9, "in")
ledger:hold("a", "b", 1, "h1") ledger:hold("a", "b", 2, "h2") ledger:hold("a", "c", 4, "h3") ledger:close("b")`)
	r.mustDeploy("ledger.lua", script(t, "ledger.lua"))
	r.expect("what the payer has after the upgrade", r.mustExec(`return ledger:available("a")`), "2")
	r.expect("and after the name is opened", r.mustExec(`ledger:open("b") return ledger:available("a")`), "5")
	r.expectPart("a capture", show(r.call("ledger", "capture", "h2")), "no_hold")
}

// A reset of the clock rounds the times of a hold. Its retry is still not taken for one with a longer timeout.
func TestHoldIsRetriedAfterAResetOfTheClock(t *testing.T) {
	r := libraryRig(t, "ledger", `ledger:open("a") ledger:open("b") ledger:allow("a", 100)`, "nil")
	const holds = `for i = 1, 50 do ledger:hold("a", "b", 1, "k" .. i, {timeout = 600 + i / 100}) end`
	r.clock = 4_100_000_000_123
	r.mustExec(holds)
	r.clock = 1_800_000_000_456
	r.m.ResetClock(r.clock, map[string][]string{"ledger.lua": builtin.Named("ledger").Times})
	r.expect("the retries", r.exec(holds+` return ledger:available("a")`), "50")
}
