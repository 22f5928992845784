package state

import "unsafe"

// A content and its values are a single allocation. Go allocates a struct only by its type,
// so each of the sizes needs a type of its own.

// roomMax is the number of values in the largest compact content.
const roomMax = intsMax + shapeKeysMax

// contentSizes lists the sizes in ascending order. With 64-bit words, each but the last fills
// one of the allocator's size classes.
var contentSizes = [...]contentSize{
	{1, func() *content { return new(content) }},
	sizeWith[[2]word](), sizeWith[[4]word](), sizeWith[[6]word](), sizeWith[[8]word](),
	sizeWith[[10]word](), sizeWith[[12]word](), sizeWith[[14]word](), sizeWith[[16]word](), sizeWith[[20]word](),
	sizeWith[[24]word](), sizeWith[[28]word](), sizeWith[[36]word](), sizeWith[[44]word](), sizeWith[[60]word](),
	sizeWith[[75]word](), sizeWith[[91]word](), sizeWith[[107]word](), sizeWith[[139]word](), sizeWith[[roomMax - 1]word](),
}

type contentSize struct {
	room     uint8
	allocate func() *content
}

// sizeWith returns the size of a content that is followed by the array More.
func sizeWith[More any]() contentSize {
	var more More
	return contentSize{
		room: uint8(1 + unsafe.Sizeof(more)/unsafe.Sizeof(word{})),
		allocate: func() *content {
			return &new(struct {
				content
				more More
			}).content
		},
	}
}

// sizeFor has the smallest size for each number of values.
var sizeFor = func() (sizes [roomMax + 1]contentSize) {
	next := 0
	for n := range sizes {
		if n > int(contentSizes[next].room) {
			next++
		}
		sizes[n] = contentSizes[next]
	}
	return sizes
}()

// newContent returns a content without values that has room for at least n, up to roomMax.
func newContent(epoch uint64, l *layout, n int) *content {
	size := &sizeFor[min(n, roomMax)]
	return size.allocate().prepare(epoch, l, size.room)
}

// prepare sets up an empty content, and returns it.
func (c *content) prepare(epoch uint64, l *layout, room uint8) *content {
	c.layout, c.room = l, room
	c.epochHigh, c.epochLow = uint16(epoch>>32), uint32(epoch)
	return c
}

// vals returns the values of a compact content. Its capacity is the content's room.
func (c *content) vals() []word {
	return (*[1 << 8]word)(unsafe.Pointer(&c.first))[:c.used:c.room]
}

// allocation returns the address and size of c and its values.
func (c *content) allocation() (unsafe.Pointer, int) {
	return unsafe.Pointer(c), int(unsafe.Offsetof(c.first) + uintptr(c.room)*unsafe.Sizeof(c.first))
}

// fill sets the values of a new content, which must have room for them.
func (c *content) fill(vals []word) {
	c.used = uint8(len(vals))
	copy(c.vals(), vals)
}

// replace makes next t's content in place of c, which no version may see. Readers follow the prev link
// from t's content to the older content that they see, so next inherits that link before readers can
// find next.
func (t *Table) replace(c, next *content) *content {
	if prev := c.prev.Load(); prev != nil {
		next.prev.Store(prev)
	}
	t.cur.Store(next)
	return next
}

// resize replaces t's writable content c with a copy that has room for n values.
func (t *Table) resize(c *content, n int) *content {
	next := t.Store().newContent(c.epoch(), c.layout, n)
	next.fill(c.vals())
	return t.replace(c, next)
}

// insertValue inserts w at position j of t's writable content c. If c is full, its room doubles or, if
// exact is set, grows as little as possible.
func (t *Table) insertValue(c *content, j int, w word, exact bool) {
	n := int(c.used)
	switch {
	case c.used < c.room:
	case exact:
		c = t.resize(c, n+1)
	default:
		c = t.resize(c, 2*n)
	}
	c.used++
	vals := c.vals()
	if j < len(vals)-1 {
		copy(vals[j+1:], vals[j:])
	}
	vals[j] = w
}

// removeValue removes position j of t's writable content c, and shrinks c once well over half of its
// room is unused. A small record is shrunk sooner, because its counted size covers less unused room.
func (t *Table) removeValue(c *content, j int) {
	vals := c.vals()
	n := len(vals) - 1
	if j < n {
		copy(vals[j:], vals[j+1:])
	}
	vals[n] = word{}
	c.used--
	spare := n + n/2 + 2
	if n <= flatFieldsMax && c.len() == 0 {
		spare = 2
	}
	if int(c.room) > n+spare {
		t.resize(c, n)
	}
}

// trim frees the spare capacity of a table that enters the state, since most stored tables
// never grow.
func (t *Table) trim() {
	if c := t.cur.Load(); c.epoch() > t.Store().live {
		if c = t.narrow(c); c.room > sizeFor[c.used].room {
			t.resize(c, int(c.used))
		}
	}
}
