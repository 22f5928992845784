package quota

import (
	"math/rand/v2"
	"testing"
)

const mib = 1 << 20

func TestAdmit(t *testing.T) {
	byDefault := Limits{Derived: 96 * mib, Default: 96 * mib}
	low := Limits{Chosen: 30 * mib, Derived: 96 * mib, Default: 96 * mib}
	capped := Limits{Derived: 96 * mib, Default: 96 * mib, Cap: 48 * mib}
	// In each case, most is the highest usage that is admitted.
	for _, c := range []struct {
		what   string
		limits Limits
		excess Excess
		lost   int64
		job    string // what the transaction does with one
		most   int64
		want   Verdict
	}{
		{"new data", byDefault, Excess{}, 0, "", 96 * mib, Fits},
		{"new data under a cap", capped, Excess{}, 0, "", 48 * mib, Fits},
		{"a lost discount", byDefault, Excess{}, 8, "", 96*mib + 8, Excused},
		{"many lost discounts", byDefault, Excess{}, Max, "", 102*mib + Overdraft, Excused},
		{"many lost discounts under a low quota", low, Excess{}, Max, "", 50*mib + Overdraft, Excused},
		{"a reservation", byDefault, Excess{}, 0, "reserves", 96*mib + Overdraft, Overdrawn},
		{"a reservation under a cap", capped, Excess{}, 0, "reserves", 48*mib + Overdraft, Overdrawn},
		{"a reservation beyond other excess", low, Excess{Exceeded: 40 * mib, Excused: mib, Waiting: 2 * mib}, 0, "reserves", 43*mib + Overdraft, Overdrawn},
		{"the return of a job", byDefault, Excess{}, 0, "returns", 96*mib + 2*Overdraft, Overdrawn},
	} {
		for usage, want := range map[int64]Verdict{c.most: c.want, c.most + 1: Refused} {
			tx := Transaction{
				Ceiling:  c.limits.GrowthLimit(),
				Usage:    usage,
				Lost:     func() int64 { return c.lost },
				Reserves: func() bool { return c.job == "reserves" },
				Returns:  func() bool { return c.job == "returns" },
			}
			if got := c.limits.Admit(tx, c.excess); got != want {
				t.Errorf("%s, at a usage of %d: got the verdict %d, want %d", c.what, usage, got, want)
			}
		}
	}
}

// The quick test never hides that a state needs packing, and no choice of a quota ends the packing of an outgrown state.
func TestPackingProperties(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	optional := func() int64 { return r.Int64N(2) * r.Int64N(64*mib) }
	for range 20_000 {
		l := Limits{Chosen: optional(), Derived: optional(), Cap: optional(), Unpacked: optional()}
		l.Default = l.Derived + optional()
		s := Sizes{Unpacked: 1 + r.Int64N(128*mib)}
		s.Saving = r.Int64N(s.Unpacked)
		if (l.Outgrown(s) || l.ExceedsLowQuota(s)) && s.Unpacked <= l.PackingThreshold() {
			t.Fatalf("under %+v, the quick test misses %+v", l, s)
		}
		next := l
		next.Unpacked = l.UnpackedAfterChoice(l.Outgrown(s))
		next.Chosen = optional()
		if l.Derived > 0 && l.Outgrown(s) && !next.Outgrown(s) {
			t.Fatalf("%+v is outgrown under %+v, but not under %+v", s, l, next)
		}
	}
}
