package scratch

import (
	"math/bits"
	"unsafe"
)

const (
	// A page takes whole units of one region. The file gains and loses disk space in whole regions.
	unitBytes   = 256
	regionBytes = 1 << 20
	regionUnits = regionBytes / unitBytes

	// A gap of spareUnitsMin suits nearly any page. Shorter ones don't count towards the headroom.
	spareUnitsMin = 9 << 10 / unitBytes
)

// unitsOf returns the units that a page of the given length takes.
func unitsOf(bytes int) int { return (bytes + sumBytes + unitBytes - 1) / unitBytes }

// MemoryFor returns the memory that a File needs for a file of the given length.
func MemoryFor(fileBytes int64) int64 {
	const allocationSlack = 64 // also covers the pointer
	return fileBytes / regionBytes * (int64(unsafe.Sizeof(region{})) + allocationSlack)
}

// A region has a bit for each of its units, so adjacent gaps join by themselves, and suit a page of any size.
type region struct {
	used [regionUnits / 64]uint64

	// These count units, and follow from used.
	free    int
	longest int // of the longest gap
	spare   int // in gaps of at least spareUnitsMin
}

func newRegion() *region {
	return &region{free: regionUnits, longest: regionUnits, spare: regionUnits}
}

// next returns the first unit from the given one on that is used, or that is not. It returns regionUnits if there is none.
func (r *region) next(from int, used bool) int {
	for from < regionUnits {
		word := r.used[from/64]
		if !used {
			word = ^word
		}
		if word >>= from % 64; word != 0 {
			return from + bits.TrailingZeros64(word)
		}
		from += 64 - from%64
	}
	return regionUnits
}

// gaps yields the start and length of each run of free units.
func (r *region) gaps(yield func(start, units int) bool) {
	for start := r.next(0, false); start < regionUnits; {
		end := r.next(start, true)
		if !yield(start, end-start) {
			return
		}
		start = r.next(end, false)
	}
}

// firstFit returns the start of the first gap that has the given units. There must be one.
func (r *region) firstFit(units int) int {
	for start, length := range r.gaps {
		if length >= units {
			return start
		}
	}
	panic("scratch: a region lacks the gap that it has announced")
}

// flip turns free units into used ones, or the reverse.
func (r *region) flip(start, units int) {
	for i := start; i < start+units; i++ {
		r.used[i/64] ^= 1 << (i % 64)
	}
	r.free = 0
	r.longest = 0
	r.spare = 0
	for _, length := range r.gaps {
		r.free += length
		r.longest = max(r.longest, length)
		if length >= spareUnitsMin {
			r.spare += length
		}
	}
}
