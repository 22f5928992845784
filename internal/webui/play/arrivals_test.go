package play

import (
	"math"
	"math/rand/v2"
	"testing"
)

// Each request is new exactly once, in any order, and however many others overtake it.
func TestArrivalsInAnyOrder(t *testing.T) {
	var a Arrivals
	random := rand.New(rand.NewPCG(1, 2))
	var order []uint64
	for first := 2; first < 10*missingMax; first += 100 {
		for _, i := range random.Perm(100) {
			order = append(order, uint64(first+i))
		}
	}
	order = append(order, 1)
	for _, want := range []bool{false, true} {
		for _, sequence := range order {
			if got := a.Record(sequence); got != want {
				t.Fatalf("request %d: repeated is %v, want %v", sequence, got, want)
			}
		}
		if a.Record(0) {
			t.Error("a request without a number counts as repeated")
		}
	}
}

// Requests that never arrive take bounded memory, and forgetting them lets no other run twice.
func TestArrivalsAreBounded(t *testing.T) {
	var a Arrivals
	for sequence := uint64(3); sequence < 30*missingMax; sequence += 3 {
		a.Record(sequence)
	}
	a.Record(math.MaxUint64)
	if size := 8 * cap(a.missing); size > 16<<10 {
		t.Errorf("it holds %d bytes, want at most 16 KiB", size)
	}
	if !a.Record(3) {
		t.Error("the first request is new again")
	}
	if a.Record(math.MaxUint64 - 1) {
		t.Error("the latest missing request counts as repeated")
	}
}
