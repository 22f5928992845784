package state

import "slices"

// A leaf's array fits its data, so scattered writes replace arrays all the time. If the old arrays became garbage,
// they would leave gaps between the other leaves, which only arrays of the same size can fill. A large call would
// then lack that memory.

const (
	// spareStep is the least difference between two of the allocator's size classes, from 32 bytes on.
	spareStep = 16
	// These limit the spare arrays of a store to about 200 KiB.
	spareBytesMax = leafBytesMax * 3 / 2
	sparesPerSize = 16
)

// arraySteps maps an array's length to the size that the allocator gives it. Both are in units of spareStep.
var arraySteps = func() (steps [spareBytesMax/spareStep + 1]int) {
	for i := range steps {
		steps[i] = min(cap(slices.Grow([]byte(nil), i*spareStep)), spareBytesMax) / spareStep
	}
	return steps
}()

// spares holds the arrays that writable leaves have given up, by their capacity in steps.
type spares struct{ bySize [][][]byte }

// take returns an empty array with room for the given bytes.
func (p *spares) take(bytes int) []byte {
	if bytes > spareBytesMax {
		return slices.Grow([]byte(nil), bytes)
	}
	steps := arraySteps[(bytes+spareStep-1)/spareStep]
	if p.bySize == nil || len(p.bySize[steps]) == 0 {
		return make([]byte, 0, steps*spareStep)
	}
	list := p.bySize[steps]
	last := len(list) - 1
	array := list[last]
	p.bySize[steps] = slices.Delete(list, last, last+1)
	return array[:0]
}

// put takes over an array that no version can see.
func (p *spares) put(array []byte) {
	if p.bySize == nil {
		p.bySize = make([][][]byte, len(arraySteps))
	}
	if steps := cap(array) / spareStep; steps < len(p.bySize) && len(p.bySize[steps]) < sparesPerSize {
		p.bySize[steps] = append(p.bySize[steps], array)
	}
}

// concat is like slices.Concat.
func (p *spares) concat(parts ...[]byte) []byte {
	bytes := 0
	for _, part := range parts {
		bytes += len(part)
	}
	array := p.take(bytes)
	for _, part := range parts {
		array = append(array, part...)
	}
	return array
}

// refit replaces the data of a writable leaf with the given parts of that data, in an array that fits.
func (p *spares) refit(n *setNode, parts ...[]byte) {
	old := n.data
	n.data = p.concat(parts...)
	p.put(old)
}
