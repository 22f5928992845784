package luafsm

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// ledgerBeforeStatements returns the ledger's script of release 0.15.
func ledgerBeforeStatements(t testing.TB) string { return releasedScript(t, "43f029f8", "ledger.lua") }

// ledgerWithTexts returns the ledger's script of release 0.17, which stores each payment as a text.
func ledgerWithTexts(t testing.TB) string { return releasedScript(t, "2955ab37", "ledger.lua") }

const ledgerAccounts = 1000

// newLedger returns a machine whose ledger has funded accounts.
func newLedger(t testing.TB, source string, statements bool) *rig {
	r := newRig(t)
	r.mustDeploy("ledger.lua", source)
	if statements {
		r.mustExec("ledger:configure({statements = true})")
	}
	r.mustExec(fmt.Sprintf(`for i = 0, %d do ledger:open("a" .. i) ledger:deposit("a" .. i, 1e9, "start" .. i) end`, ledgerAccounts-1))
	return r
}

// transfers returns the commands of the payments with the numbers from first on.
func transfers(first, count int) (commands [][]byte) {
	for i := first; i < first+count; i++ {
		from := i * 7919 % ledgerAccounts
		to := (from + 1 + i%97) % ledgerAccounts
		commands = append(commands, command.AppendCall(nil, 0, 0, "ledger", "transfer", args(fmt.Sprint("a", from), fmt.Sprint("a", to), 1+i%500, fmt.Sprintf("order/%08d", i))))
	}
	return commands
}

// A payment takes no more of the quota than in release 0.17, with statements or without.
func TestBytesOfAPayment(t *testing.T) {
	effort.Long(t)
	measure := func(source string, statements bool) int64 {
		r := newLedger(t, source, statements)
		before := r.m.Usage().Bytes
		r.apply(transfers(0, 5000)...)
		return r.m.Usage().Bytes - before
	}
	for _, statements := range []bool{false, true} {
		released := measure(ledgerWithTexts(t), statements)
		current := measure(script(t, "ledger.lua"), statements)
		t.Logf("statements = %v: a payment takes %d bytes, and took %d", statements, current/5000, released/5000)
		if current > released {
			t.Errorf("statements = %v: the payments take %d bytes, and took %d", statements, current, released)
		}
	}
}

var refusalCode = regexp.MustCompile(`[a-z_]+: (ledger:)`)

// refusedAmounts matches the end of the refusals that once showed a balance.
var refusedAmounts = regexp.MustCompile(` (has \d+, not|can't pay)( \d+)|( still has).*`)

// withoutCode removes the codes of a refusal and of its error, and any balance.
func withoutCode(result string) string {
	result = refusedAmounts.ReplaceAllString(result, "$2$3")
	return refusalCode.ReplaceAllString(strings.TrimPrefix(result, "script: "), "$1")
}

// The methods of release 0.15 return what they did there, with statements or without. Only the refusals are new.
func TestLedgerResultsOfTheLastRelease(t *testing.T) {
	effort.Long(t)
	rigs := []*rig{newRig(t), newRig(t), newRig(t)}
	rigs[0].mustDeploy("ledger.lua", ledgerBeforeStatements(t))
	rigs[1].mustDeploy("ledger.lua", script(t, "ledger.lua"))
	rigs[2].mustDeploy("ledger.lua", script(t, "ledger.lua"))
	rigs[2].mustExec("ledger:configure({statements = true})")
	for _, r := range rigs {
		r.mustExec("ledger:configure({key_ttl = 86400})")
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for range 1500 {
		a, b := rng.IntN(3), rng.IntN(3)
		amount, key := 1+rng.IntN(3), rng.IntN(40)
		calls := []string{
			fmt.Sprintf(`open("a%d")`, a), fmt.Sprintf(`close("a%d")`, a), fmt.Sprintf(`known("k%d")`, key), "list()", "sum()",
			fmt.Sprintf(`deposit("a%d", %d, "k%d")`, a, amount, key),
			fmt.Sprintf(`withdraw("a%d", %d, "k%d")`, a, amount, key),
			fmt.Sprintf(`transfer("a%d", "a%d", %d, "k%d")`, a, b, amount, key),
			fmt.Sprintf(`configure({key_ttl = %d, keys = %d}).keys`, 1+key, 5+key),
		}
		source := "return ledger:" + calls[rng.IntN(len(calls))]
		var results []string
		for _, r := range rigs {
			r.clock += 200
			r.tick()
			result, _, _ := strings.Cut(r.exec(source), "; ") // without the advice
			results = append(results, withoutCode(result))
		}
		if results[1] != results[0] || results[2] != results[0] {
			t.Fatalf("%s gives %q in 0.15, now, and with statements", source, results)
		}
	}
}

// BenchmarkPayments compares the CPU time and the bytes of a transfer with those under the script of release 0.17.
// The ledgers take turns, so a busy host slows them alike.
func BenchmarkPayments(b *testing.B) {
	const perEntry = 250
	released, current := ledgerWithTexts(b), script(b, "ledger.lua")
	rigs := []*rig{newLedger(b, released, false), newLedger(b, current, false), newLedger(b, released, true), newLedger(b, current, true)}
	spent, grown := make([]time.Duration, len(rigs)), make([]int64, len(rigs))
	payments := 0
	for round := 0; b.Loop(); round++ {
		commands := transfers(payments, perEntry)
		payments += perEntry
		for turn := range rigs {
			i := (round + turn) % len(rigs)
			size := rigs[i].m.store.Size()
			began := cpuTime()
			if res := rigs[i].apply(commands...)[0]; res.Code != command.CodeOK {
				b.Fatal(show(res))
			}
			spent[i] += cpuTime() - began
			grown[i] += rigs[i].m.store.Size() - size
		}
	}
	b.ReportMetric(float64(spent[0].Microseconds())/float64(payments), "cpu-µs/payment-0.17")
	b.ReportMetric(float64(grown[0])/float64(payments), "B/payment-0.17")
	for i, name := range []string{"plain", "statements"} {
		b.ReportMetric(float64(spent[2*i+1])/float64(spent[2*i]), "cpu-ratio-"+name)
		b.ReportMetric(float64(grown[2*i+1])/float64(grown[2*i]), "bytes-ratio-"+name)
	}
}

// BenchmarkTransfers makes 250 transfers under the script of release 0.19, and under the present one. Count their
// instructions with cachegrind, as the difference between two values of -benchtime.
func BenchmarkTransfers(b *testing.B) {
	const perEntry = 250
	run := func(b *testing.B, r *rig) {
		for first := 0; b.Loop(); first += perEntry {
			r.apply(transfers(first, perEntry)...)
		}
	}
	b.Run("0.19", func(b *testing.B) { run(b, newLedger(b, ledgerWithoutCorrections(b), false)) })
	b.Run("now", func(b *testing.B) { run(b, newLedger(b, script(b, "ledger.lua"), false)) })
	b.Run("corrected", func(b *testing.B) {
		r := newLedger(b, script(b, "ledger.lua"), false)
		r.mustExec("ledger:correct({}, {})")
		run(b, r)
	})
}
