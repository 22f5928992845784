package scratch

import (
	"errors"
	"fmt"
	"os"
	"slices"
)

// Pages fill one region after another. The next region is the first that is roomy, so the end of the file empties, and
// pages that are written together lie together. Only a file that can't grow uses the gaps of the other regions.

const (
	// A roomy region has so many free units. That lets the file exceed its pages by about a third.
	roomyUnits = regionUnits / 4
	// Each region that pages fill adds up to growthStep to a headroom that is too small.
	growthStep = 2
	// probeBytes is the size of the page with which Tidy tests whether writes work again.
	probeBytes = 64 << 10
)

var errReserved = errors.New("the rest of the disk is needed for the log and the snapshots")

// allocate returns the address for a page of the given units.
func (f *File) allocate(units int) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.fits(f.current, units) {
		i, err := f.nextRegion(units)
		if err != nil {
			return 0, err
		}
		f.current = i
	}
	r := f.regions[f.current]
	start := r.firstFit(units)
	f.flip(r, start, units)
	f.used.Add(int64(units) * unitBytes)
	f.serial++
	return int64(f.current)*regionBytes + int64(start)*unitBytes + f.serial%unitBytes, nil
}

// Free releases the page of n bytes at an address.
func (f *File) Free(at int64, n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.closed {
		f.flip(f.regions[at/regionBytes], int(at%regionBytes/unitBytes), unitsOf(n))
		f.used.Add(-int64(unitsOf(n)) * unitBytes)
	}
}

// Tidy restores the headroom, and returns the disk space beyond twice that. A long-running process calls it regularly.
func (f *File) Tidy() {
	for f.tidyStep() {
	}
	if f.Err() != nil {
		if at, ok := f.Write(make([]byte, probeBytes)); ok {
			f.Free(at, probeBytes)
		}
	}
}

// tidyStep adds or removes one region, so that a write waits for no more. It reports whether it did.
func (f *File) tidyStep() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	headroom := f.headroom()
	if f.used.Load() == 0 {
		headroom = 0
	}
	if f.spare < headroom {
		_, err := f.grow()
		return err == nil
	}
	f.low.Store(f.Err() != nil)
	return f.spare-regionBytes >= 2*headroom && f.shrink()
}

// The caller of the functions below holds f.mu.

// headroom returns the spare bytes to keep. It adds the region that pages may fill until the next check.
func (f *File) headroom() int64 {
	if f.opts.Headroom == 0 {
		return 0
	}
	return f.opts.Headroom + regionBytes
}

func (f *File) fits(i, units int) bool {
	return i < len(f.regions) && f.regions[i] != nil && f.regions[i].longest >= units
}

func (f *File) flip(r *region, start, units int) {
	before := r.spare
	r.flip(start, units)
	f.spare += int64(r.spare-before) * unitBytes
}

// nextRegion returns a region that has a gap of the given units.
func (f *File) nextRegion(units int) (int, error) {
	for range growthStep {
		if f.spare < f.headroom() && !f.Low() {
			_, _ = f.grow() // Low reports a failure
		}
	}
	if i, ok := f.find(units, roomyUnits); ok {
		return i, nil
	}
	if f.Low() { // growing would most likely fail again
		if i, ok := f.find(units, 0); ok {
			return i, nil
		}
	}
	i, err := f.grow()
	if err == nil {
		return i, nil
	}
	if i, ok := f.find(units, 0); ok {
		return i, nil
	}
	return 0, err
}

// find returns the first region that has a gap of the given units, and at least so many free ones.
func (f *File) find(units, free int) (int, bool) {
	for i, r := range f.regions {
		if f.fits(i, units) && r.free >= free {
			if r.free >= roomyUnits && r.free < regionUnits {
				// To write a part of a block, the system must first read it.
				readAhead(f.file, int64(i)*regionBytes, regionBytes)
			}
			return i, true
		}
	}
	return 0, false
}

// grow adds an empty region, in the first hole or at the end.
func (f *File) grow() (int, error) {
	i := slices.Index(f.regions, nil)
	if i < 0 {
		i = len(f.regions)
	}
	if err := f.allocateRegion(int64(i) * regionBytes); err != nil {
		if f.spare < f.headroom() {
			f.low.Store(true)
		}
		return 0, err
	}
	if i == len(f.regions) {
		f.regions = append(f.regions, nil)
	}
	f.regions[i] = newRegion()
	f.spare += regionBytes
	f.allocated.Add(regionBytes)
	return i, nil
}

func (f *File) allocateRegion(offset int64) (err error) {
	switch o := &f.opts; {
	case f.closed:
		return os.ErrClosed
	case o.BytesMax > 0 && offset+regionBytes > o.BytesMax:
		return fmt.Errorf("it has reached its limit of %d bytes", o.BytesMax)
	case o.MayGrow != nil && !o.MayGrow(regionBytes):
		return errReserved
	}
	if f.file == nil {
		if f.file, err = f.opts.FS.CreateUnnamed(f.dir); err != nil {
			return err
		}
	}
	if err = preallocate(f.file, offset, regionBytes); errors.Is(err, errors.ErrUnsupported) {
		_, err = f.file.WriteAt(zeros[:], offset)
	}
	if err != nil {
		_ = f.file.Truncate(int64(len(f.regions)) * regionBytes) // returns what the attempt has got
	}
	return err
}

// zeros is never written to.
var zeros [regionBytes]byte

// shrink returns the disk space of the last empty region, and reports whether it did.
func (f *File) shrink() bool {
	i := len(f.regions) - 1
	for i >= 0 && (f.regions[i] == nil || f.regions[i].free < regionUnits) {
		i--
	}
	if i < 0 {
		return false
	}
	if i < len(f.regions)-1 {
		if punchHole(f.file, int64(i)*regionBytes, regionBytes) != nil {
			return false
		}
		f.regions[i] = nil
	} else {
		for i > 0 && f.regions[i-1] == nil {
			i--
		}
		if f.file.Truncate(int64(i)*regionBytes) != nil {
			return false
		}
		f.regions = slices.Delete(f.regions, i, len(f.regions))
	}
	f.spare -= regionBytes
	f.allocated.Add(-regionBytes)
	return true
}
