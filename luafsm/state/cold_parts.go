package state

import (
	"slices"
	"sort"
	"strings"
)

// A leaf whose entries exceed pageBytesMax has several parts, each with a page. Reads load one part at a time, and
// spilling the leaf again rewrites only the parts that have changed. Any other leaf is a single part.

// A part is a range of a cold leaf's keys, which ends where the next part starts.
type part struct {
	page   *extent
	first  key // the least key, or noKey in the first part
	before int // the number of the leaf's entries in earlier parts, including those in the overlay
}

func (e *extent) partCount() int {
	if e.parts == nil {
		return 1
	}
	return len(*e.parts)
}

func (e *extent) part(i int) part {
	if e.parts == nil {
		return part{page: e}
	}
	return (*e.parts)[i]
}

// lastPart returns the last part for which starts is true, or else the first. starts must be true for a prefix of the parts.
func (e *extent) lastPart(starts func(part) bool) int {
	return sort.Search(e.partCount()-1, func(i int) bool { return !starts(e.part(i + 1)) })
}

// partFor returns the part that covers k.
func (e *extent) partFor(k key) int {
	return e.lastPart(func(p part) bool { return !k.less(p.first) })
}

// partAt returns the part with the entry at a position in the leaf.
func (e *extent) partAt(position int) int {
	return e.lastPart(func(p part) bool { return p.before <= position })
}

// overlayOf returns the cells of an overlay that part i covers.
func (e *extent) overlayOf(i int, overlay []cell) []cell {
	if i+1 < e.partCount() {
		end, _ := search(overlay, e.part(i+1).first)
		overlay = overlay[:end]
	}
	start, _ := search(overlay, e.part(i).first)
	return overlay[start:]
}

// appendCells appends all the entries of a cold leaf, given its overlay. It bypasses the cache.
func (e *extent) appendCells(cells, overlay []cell, buffer *[]byte) []cell {
	for i := range e.partCount() {
		p := e.part(i).page.read(buffer)
		cells = p.appendCells(cells, e.overlayOf(i, overlay))
	}
	return cells
}

// storedBytes returns the length of all of a leaf's pages.
func (e *extent) storedBytes() (bytes int) {
	for i := range e.partCount() {
		bytes += e.part(i).page.id.storedBytes()
	}
	return bytes
}

// A leafWriter writes the pages of leaves. It reuses its buffers.
type leafWriter struct {
	to     *Spill
	parts  []part // the last part is the one that page builds
	page   pageBuilder
	entry  []byte
	buffer []byte // for reading
}

// write returns an extent with the entries of old, which may be nil, and with the cells that can spill. There must
// be such a cell. write returns nil if the Scratch refuses a page.
func (w *leafWriter) write(to *Spill, old *extent, cells []cell) *extent {
	w.to = to
	w.parts = w.parts[:0]
	defer func() { clear(w.parts) }() // the buffer must keep no page from being freed
	if old == nil {
		w.rewrite(part{}, cells)
	}
	for i := 0; old != nil && i < old.partCount(); i++ {
		if overlay := old.overlayOf(i, cells); spillableBytes(overlay) > 0 {
			w.rewrite(old.part(i), overlay)
		} else {
			w.parts = append(w.parts, old.part(i))
		}
	}
	switch {
	case w.refused():
		return nil
	case len(w.parts) == 1:
		return w.parts[0].page
	}
	e := &extent{parts: new(slices.Clone(w.parts))}
	if old != nil && e.isFragmented() {
		clear(w.parts)
		return w.write(to, nil, old.appendCells(nil, cells, &w.buffer))
	}
	return e
}

// replacePart returns an extent in which cells are all the entries of old's part i. They are more by added, and at least
// one can spill. It returns nil if the Scratch refuses a page, or if the whole leaf should be rewritten.
func (w *leafWriter) replacePart(to *Spill, old *extent, i int, cells []cell, added int) *extent {
	w.to = to
	w.parts = append(w.parts[:0], (*old.parts)[:i]...)
	defer func() { clear(w.parts) }()
	replaced := part{before: old.part(i).before}
	if i > 0 {
		replaced.first = cells[0].key()
	}
	w.rewrite(replaced, cells)
	for _, later := range (*old.parts)[i+1:] {
		later.before += added
		w.parts = append(w.parts, later)
	}
	e := &extent{parts: new(slices.Clone(w.parts))}
	if w.refused() || e.isFragmented() {
		return nil
	}
	return e
}

func (w *leafWriter) refused() bool {
	return slices.ContainsFunc(w.parts, func(p part) bool { return p.page == nil })
}

// isFragmented reports whether a leaf's pages have shrunk so much that its parts take too much memory.
func (e *extent) isFragmented() bool { return e.storedBytes() < e.partCount()*pageBytesMax/4 }

// rewrite adds one or more parts with the entries of old, whose page may be nil, and those of its overlay.
func (w *leafWriter) rewrite(old part, overlay []cell) {
	var from page
	if old.page != nil {
		from = old.page.read(&w.buffer)
	}
	w.parts = append(w.parts, part{first: old.first, before: old.before})
	position := old.before
	add := func(k key, entry encoded) {
		if !w.page.hasRoomFor(entry) {
			w.endPart()
			w.parts = append(w.parts, part{first: key{k.n, strings.Clone(k.s)}, before: position})
		}
		w.page.add(entry)
	}
	stored := func(i int, k key) {
		add(k, from.entry(i))
		position++
	}
	held := func(it *cell) {
		if k, v := it.key(), it.val.value(); canSpill(k, v) {
			w.entry = appendPageEntry(w.entry[:0], k, v)
			add(k, w.entry)
		}
		position++
	}
	from.eachWith(overlay, stored, held)
	w.endPart()
}

func (w *leafWriter) endPart() { w.parts[len(w.parts)-1].page = w.to.store(w.page.finish()) }
