package state

import (
	"slices"
	"unsafe"
)

// These constants describe Go's allocator. It rounds a small object up to a size class, and puts it in
// a span: a run of pages that holds only that class, and is freed only as a whole.
// TestObjectsLieWithinTheirSpans checks the model. An error in it would cost memory, but change no result.
const (
	pageBytes     = 8 << 10  // on every platform
	smallBytesMax = 32 << 10 // a larger object has a span of its own
	sizeStep      = 8        // every size class is a multiple of this
	// A span has the fewest pages that leave less than slackBytes unused for each of its objects.
	slackBytes = 128
	// typeBytes is the header that precedes a larger object with pointers.
	typeBytes = 8
)

const (
	// denseBytes is the number of used bytes per page at which a span is left alone. Copies fill the gaps
	// of other spans, so emptying fuller spans would free next to nothing. With a lower value, a node that
	// is low on memory would gain nothing from deleting a scattered quarter of its data.
	denseBytes = pageBytes * 7 / 8
	// regionPages is the number of pages that a census allocates counters for at once. The counters
	// take 1/4096 of the memory that they describe.
	regionPages = 1 << 14
)

// A census records how much of each span the state uses. An object counts once for each reference to
// it, so an object that is widely shared makes its span dense.
type census struct {
	classes [smallBytesMax/sizeStep + 1]sizeClass // by size, in steps
	regions map[uintptr]*region
	// The region that was used last, which saves most lookups.
	last   *region
	lastAt uintptr
}

type sizeClass struct{ bytes, pages uint16 }

// A region has a counter for each page: the bytes used in its span, divided by the span's pages.
type region [regionPages]uint16

func newCensus() *census {
	c := &census{regions: map[uintptr]*region{}}
	var class sizeClass
	for i := 1; i < len(c.classes); i++ {
		if size := i * sizeStep; size > int(class.bytes) {
			class = classOf(size)
		}
		c.classes[i] = class
	}
	return c
}

// classOf asks the allocator for the class of a size that is a multiple of sizeStep.
func classOf(size int) sizeClass {
	const evenBytesMax = 32 // up to this size each step is a class, and a slice might be put on the stack
	if size > evenBytesMax {
		size = cap(slices.Grow([]byte(nil), size))
	}
	span := pageBytes
	for span%size >= span/size*slackBytes {
		span += pageBytes
	}
	return sizeClass{uint16(size), uint16(span / pageBytes)}
}

// span returns the first page of the span with the small object of n bytes at p, and its class.
func (c *census) span(p unsafe.Pointer, n int) (first uintptr, class sizeClass) {
	class = c.classes[(n+sizeStep-1)/sizeStep]
	page := uintptr(p) / pageBytes
	// A span's objects follow each other from its start, so only the span's first page is a whole number of
	// objects away from p.
	for back := uintptr(1); back < uintptr(class.pages); back++ {
		if offset := uintptr(p) - (page-back)*pageBytes; offset%uintptr(class.bytes) <= typeBytes {
			return page - back, class
		}
	}
	return page, class
}

func (c *census) counter(page uintptr) *uint16 {
	if at := page / regionPages; c.last == nil || at != c.lastAt {
		if c.regions[at] == nil {
			c.regions[at] = new(region)
		}
		c.last = c.regions[at]
		c.lastAt = at
	}
	return &c.last[page%regionPages]
}

// count adds the small object of n bytes at p.
func (c *census) count(p unsafe.Pointer, n int) {
	first, class := c.span(p, n)
	for i := range uintptr(class.pages) {
		used := c.counter(first + i)
		*used = min(*used+class.bytes/class.pages, pageBytes)
	}
}

// fill marks the span of the small object of n bytes at p as full.
func (c *census) fill(p unsafe.Pointer, n int) {
	first, class := c.span(p, n)
	for i := range uintptr(class.pages) {
		*c.counter(first + i) = pageBytes
	}
}

// used returns the counter for the page at p.
func (c *census) used(p unsafe.Pointer) uint16 { return *c.counter(uintptr(p) / pageBytes) }

// isSparse reports whether a page with the given counter is worth emptying. A page without a count has
// been allocated since the census.
func isSparse(used uint16) bool { return 0 < used && used < denseBytes }

// gaps returns the memory in sparse spans that the state does not use.
func (c *census) gaps() (bytes int64) {
	for _, r := range c.regions {
		for _, used := range r {
			if isSparse(used) {
				bytes += int64(pageBytes - used)
			}
		}
	}
	return bytes
}
