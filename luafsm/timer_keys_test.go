package luafsm

import (
	"fmt"
	"math"
	"testing"
)

// The keys of timers are part of the state, so their format is fixed.
func TestTimerKeys(t *testing.T) {
	for _, n := range []int64{0, 7, 1798274640123, 1e16 - 1, 1e16, math.MaxInt64, -5} {
		if got, want := timeKey(n, 12), fmt.Sprintf("%016d %016d", n, 12); got != want {
			t.Errorf("got the time key %q, want %q", got, want)
		}
		if got, want := ownerKey("lock", n), fmt.Sprintf("lock %016d", n); got != want {
			t.Errorf("got the owner key %q, want %q", got, want)
		}
	}
}
