package lualib

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// A batchLog is a Meter that records each charge for steps.
type batchLog []int

func (l *batchLog) Steps(n int) error { *l = append(*l, n); return nil }
func (l *batchLog) Bytes(int) error   { return nil }

// A search that skips positions charges the same batches as one that tries each position.
func TestSkippingChargesEveryPosition(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	items := strings.Fields("a b . %d %S %. [ab] [^a] [b-d] ( ) () $ %b() %f[b] %1 % [ * + - ?")
	runs := []string{"a", "b", "1", ".", "(", ")", strings.Repeat("z", 300), strings.Repeat("a", 130)}
	join := func(parts []string, most int) (text string) {
		for range random.IntN(most + 1) {
			text += parts[random.IntN(len(parts))]
		}
		return text
	}
	for range 3000 {
		s, pattern := join(runs, 4), join(items, 3)
		var got, want batchLog
		found, ok, err := FindPattern(&got, s, pattern, 1)

		w := newMatcher(&want, s, pattern)
		wanted, wantOK, wantErr := w.matchAt(0)
		for at := 1; at <= len(s) && !wantOK && wantErr == nil; at++ {
			wanted, wantOK, wantErr = w.matchAt(at)
		}
		_ = w.steps.flush()
		if ok != wantOK || err != wantErr || found.Start != wanted.Start || found.End != wanted.End || !slices.Equal(got, want) {
			t.Fatalf("%q in %q: got %v, %v with the charges %v; want %v, %v with %v", pattern, s, found, err, got, wanted, wantErr, want)
		}
	}
}
