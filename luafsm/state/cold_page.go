package state

import (
	"sort"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// A page holds some entries of a cold leaf. Its format never leaves the process:
//
//	each entry, in key order   a key and a value, encoded as in packed.go; a table may be followed by its hash
//	each entry's offset        two bytes, little-endian
//	the number of entries      one byte
//
// The pages of sets have another format; see cold_set.go.
type page struct {
	id  pageID
	raw []byte
}

const (
	// pageBytesMax limits the length of a leaf's page, and so what one lookup reads and one update rewrites.
	pageBytesMax = 8 << 10
	offsetBytes  = 2
	// coldEntryMax limits the strings of an entry that may become cold. It is part of the machine version: see pinned.go.
	coldEntryMax = smallSizeMax
	// decodedBytes is the memory of a decoded entry, besides its encoding.
	decodedBytes = 64
)

// canSpill reports whether an entry may be part of a page.
func canSpill(k key, v lua.LValue) bool {
	switch v := v.(type) {
	case lua.LString:
		return !k.isRef() && len(k.s)+len(v) <= coldEntryMax
	case lua.LNumber, lua.LBool, *packed, *coldValue:
		return !k.isRef() && len(k.s) <= coldEntryMax
	}
	return false
}

// footprint returns about the memory of an entry. It leaves out a table that has a header.
func footprint(k key, v lua.LValue) int {
	switch v := v.(type) {
	case lua.LString:
		return decodedBytes + len(k.s) + len(v)
	case *packed:
		return decodedBytes + len(k.s) + len(v.bytes())
	}
	return decodedBytes/2 + len(k.s)
}

// spillableBytes returns the memory that spilling would free.
func spillableBytes(cells []cell) (bytes int) {
	for i := range cells {
		if k, v := cells[i].key(), cells[i].val.value(); canSpill(k, v) {
			bytes += footprint(k, v)
		}
	}
	return bytes
}

// unspillable returns the cells that must stay in an overlay.
func unspillable(cells []cell) (overlay []cell) {
	for _, it := range cells {
		if !canSpill(it.key(), it.val.value()) {
			overlay = insertAt(overlay, len(overlay), it)
		}
	}
	return overlay
}

// count returns the number of entries. The zero page has none.
func (p *page) count() int {
	if p.raw == nil {
		return 0
	}
	return int(p.raw[len(p.raw)-1])
}

// offsetsAt returns where the entries end.
func (p *page) offsetsAt() int { return len(p.raw) - 1 - offsetBytes*p.count() }

func (p *page) offset(i int) int {
	return int(littleEndian.Uint16(p.raw[p.offsetsAt()+offsetBytes*i:]))
}

// key returns the key of entry i, whose text points into the page.
func (p *page) key(i int) key { return encoded(p.raw[p.offset(i):]).key() }

// entry returns the encoding of entry i.
func (p *page) entry(i int) encoded {
	if i+1 == p.count() {
		return p.raw[p.offset(i):p.offsetsAt()]
	}
	return p.raw[p.offset(i):p.offset(i+1)]
}

// value returns a copy of the value of entry i.
func (p *page) value(i int) lua.LValue {
	switch e := p.entry(i).rest(); {
	case e.isText():
		return lua.LString(strings.Clone(e.text()))
	case e.isTable():
		return stampedCopy(e[1:], stampOf(p.id, p.offset(i)))
	default:
		return e.value()
	}
}

// get returns a copy of the value at k, or nil.
func (p *page) get(k key) lua.LValue {
	i := sort.Search(p.count(), func(i int) bool { return !p.key(i).less(k) })
	if i == p.count() || p.key(i) != k {
		return nil
	}
	return p.value(i)
}

// cell returns a copy of entry i.
func (p *page) cell(i int) cell {
	k := p.key(i)
	k.s = strings.Clone(k.s)
	return cellOf(k, wordOf(p.value(i)))
}

// eachWith visits the entries of p and of an overlay in key order. It passes the position of an entry of p to
// stored, unless the overlay has the same key.
func (p *page) eachWith(overlay []cell, stored func(i int, k key), held func(*cell)) {
	for i := range p.count() {
		k, hidden := p.key(i), false
		for len(overlay) > 0 && !k.less(overlay[0].key()) {
			hidden = overlay[0].key() == k
			held(&overlay[0])
			overlay = overlay[1:]
		}
		if !hidden {
			stored(i, k)
		}
	}
	for i := range overlay {
		held(&overlay[i])
	}
}

// appendCells appends the entries that eachWith visits.
func (p *page) appendCells(cells, overlay []cell) []cell {
	p.eachWith(overlay,
		func(i int, _ key) { cells = append(cells, p.cell(i)) },
		func(it *cell) { cells = append(cells, *it) })
	return cells
}

// appendPageEntry appends the encoding of an entry for which canSpill is true.
func appendPageEntry(b []byte, k key, v lua.LValue) []byte {
	b = appendPackedKey(b, k)
	v = warmValue(v)
	if p, isPacked := v.(*packed); isPacked {
		return p.appendWithoutStamp(append(b, packedTable))
	}
	return appendPackedValue(b, v)
}

// A pageBuilder encodes one page at a time.
type pageBuilder struct {
	entries []byte
	offsets []byte
}

func (b *pageBuilder) hasRoomFor(entry encoded) bool {
	return len(b.entries)+len(b.offsets)+len(entry)+offsetBytes+1 <= pageBytesMax
}

func (b *pageBuilder) add(entry encoded) {
	b.offsets = littleEndian.AppendUint16(b.offsets, uint16(len(b.entries)))
	b.entries = append(b.entries, entry...)
}

// finish returns the page's bytes, which are valid until the next add, and empties b.
func (b *pageBuilder) finish() []byte {
	raw := append(b.entries, b.offsets...)
	raw = append(raw, byte(len(b.offsets)/offsetBytes))
	b.entries = raw[:0]
	b.offsets = b.offsets[:0]
	return raw
}
