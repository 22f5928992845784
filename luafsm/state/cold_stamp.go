package state

import lua "github.com/yuin/gopher-lua"

// Each read of a cold table makes a new copy, so an address can't identify the table. The copy is therefore
// followed by a stamp, which names its page and offset. A version sees one form of each leaf, so stamps suffice for
// readers and forks. The writer may spill a leaf in the middle of a transaction, and knows its handles by their
// slots instead; see handles.

// A stamp identifies a cold table, or a table nested in one. The zero stamp stands for none.
type stamp uint64

const (
	stampBytes = 8
	stampBit   = 1 << 63 // no address has it
)

func stampOf(id pageID, offset int) stamp {
	return stamp(stampBit | id.serial()<<offsetBits | uint64(offset))
}

// A stamp is a lua.LValue only to be a result of identity.
func (stamp) String() string       { return "stamp" }
func (stamp) Type() lua.LValueType { return lua.LTUserData }

// stampedCopy returns a copy of the allocation of a packed table, which must have no stamp yet.
func stampedCopy(allocation []byte, st stamp) *packed {
	b := append(alignedBuffer(len(allocation)+stampBytes), allocation...)
	littleEndian.PutUint16(b, littleEndian.Uint16(b)|packedHasStamp)
	return packedAt(littleEndian.AppendUint64(b, uint64(st)))
}

func (p *packed) hasStamp() bool { return littleEndian.Uint16(p.size[:])&packedHasStamp != 0 }

// stamp returns the stamp of p, which must have one.
func (p *packed) stamp() stamp {
	b := p.allocation()
	return stamp(littleEndian.Uint64(b[len(b)-stampBytes:]))
}

// appendWithoutStamp is the inverse of stampedCopy, for any packed table.
func (p *packed) appendWithoutStamp(b []byte) []byte {
	head := len(b)
	b = append(b, p.allocation()...)
	if !p.hasStamp() {
		return b
	}
	littleEndian.PutUint16(b[head:], littleEndian.Uint16(b[head:])&^packedHasStamp)
	return b[:len(b)-stampBytes]
}

// id identifies p within a version, as long as the caller keeps p alive.
func (p *packed) id() uint64 {
	if p.hasStamp() {
		return uint64(p.stamp())
	}
	return p.address()
}

// readerStamp returns the stamp of a reader's handle, and 0 for any other table. Such a handle has no sum, so the
// stamp takes the place of the hash.
func (t *Table) readerStamp() stamp {
	if t.is(opened) && t.extraFields() == readers {
		return stamp(t.h.hash.lo)
	}
	return 0
}

func (t *Table) setReaderStamp(st stamp) { t.h.hash.lo = uint64(st) }

// inheritStamp gives a new reader's handle for a nested table a stamp, if the handle around it has one.
func (t *Table) inheritStamp(outer *Table) {
	if st := outer.readerStamp(); st != 0 && t.extraFields() == readers {
		offset := t.cur.Load().packedTable().address() - outer.cur.Load().packedTable().address()
		t.setReaderStamp(st + stamp(offset))
	}
}
