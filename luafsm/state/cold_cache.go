package state

import (
	"sync"
	"sync/atomic"
)

// A pageCache holds recently loaded pages. A page's serial number determines its slot, so a lookup takes no lock.
type pageCache struct {
	limit     int
	slots     []atomic.Pointer[cachedPage] // nil until a page has been stored, since the collector has to scan them
	allocated sync.Once

	mu    sync.Mutex
	bytes int // the sum of the weights in slots
	hand  int // the slot that was last evicted for room
}

// A cachedPage is immutable once it is in a cache.
type cachedPage struct {
	page
	weight int // its memory

	// At most one decoded form is set, once a reader has needed more than one entry.
	leaf *node
	ints *intNode
	set  *setNode
}

const (
	// cachedPageBytes is the memory of a cachedPage, without the page's bytes.
	cachedPageBytes = 128
	// slotBytes is the room in a cache for each of its slots. Most pages are larger.
	slotBytes = 1024
)

// allocate must precede the first use of a page.
func (c *pageCache) allocate() {
	c.allocated.Do(func() { c.slots = make([]atomic.Pointer[cachedPage], c.limit/slotBytes+1) })
}

func (c *pageCache) slot(id pageID) *atomic.Pointer[cachedPage] {
	return &c.slots[id.serial()%uint64(len(c.slots))]
}

// get returns nil if the page is not cached.
func (c *pageCache) get(id pageID) *cachedPage {
	if p := c.slot(id).Load(); p != nil && p.id == id {
		return p
	}
	return nil
}

// put adds p, even if it exceeds the limit alone.
func (c *pageCache) put(p *cachedPage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evict(c.slot(p.id))
	for c.bytes > 0 && c.bytes+p.weight > c.limit {
		c.hand = (c.hand + 1) % len(c.slots)
		c.evict(&c.slots[c.hand])
	}
	c.slot(p.id).Store(p)
	c.bytes += p.weight
}

func (c *pageCache) evict(slot *atomic.Pointer[cachedPage]) {
	if old := slot.Load(); old != nil {
		slot.Store(nil)
		c.bytes -= old.weight
	}
}
