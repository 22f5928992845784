package play

import (
	"slices"
	"sync"
)

// missingMax limits the requests that Arrivals waits for, and so its memory to about 16 KiB. A page has
// only a few in flight.
const missingMax = 1024

// Arrivals recognizes a request that arrives twice. Chromium and Firefox silently send a POST again if
// its connection breaks before the response, so each page numbers its requests from 1.
//
// It remembers the gaps in the sequence, so a request may be overtaken by any number of others. The zero
// value is ready for use.
type Arrivals struct {
	mu      sync.Mutex
	highest uint64
	missing []uint64 // numbers below highest that have yet to arrive, in order
}

// Record notes a request's sequence number, and reports whether it may have arrived before. A request
// without a number, which is 0, is always new.
func (a *Arrivals) Record(sequence uint64) (repeated bool) {
	if sequence == 0 {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if sequence <= a.highest {
		i, isMissing := slices.BinarySearch(a.missing, sequence)
		if isMissing {
			a.missing = slices.Delete(a.missing, i, i+1)
		}
		return !isMissing
	}
	skipped := min(sequence-a.highest-1, missingMax)
	if excess := len(a.missing) + int(skipped) - missingMax; excess > 0 {
		a.missing = slices.Delete(a.missing, 0, excess)
	}
	for n := sequence - skipped; n < sequence; n++ {
		a.missing = append(a.missing, n)
	}
	a.highest = sequence
	return false
}
