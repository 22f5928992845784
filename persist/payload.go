package persist

import (
	"fmt"
	"math"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

// A record's payload is a sequence of items. Each is a msgpack array of its kind and the
// fields listed here.
const (
	itemHardState = 1 // fields: term, vote, commit index
	itemTruncate  = 2 // field: the index after which entries are removed
	itemEntry     = 3 // fields: index, term, span, kind, data
	itemReset     = 4 // field: the index after which the emptied log continues
	itemHead      = 5 // fields: index and term of the last entry before this segment; always the first item
	itemSeal      = 6 // field: the number of the next segment, which is already durable
)

// itemHeadMax is the maximum encoded size of an item, excluding entry data.
const itemHeadMax = 48

func appendHardState(b []byte, h raft.HardState) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, 4), itemHardState, uint64(h.Term), uint64(h.Vote), uint64(h.Commit))
}

func appendEntry(b []byte, e *raft.Entry) []byte {
	b = codec.AppendUints(codec.AppendArrayLen(b, 6), itemEntry, uint64(e.Index), uint64(e.Term), uint64(e.Span), uint64(e.Kind))
	return codec.AppendBytes(b, e.Data)
}

func appendItem(b []byte, kind, n uint64) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, 2), kind, n)
}

func appendHead(b []byte, index raft.Index, term raft.Term) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, 3), itemHead, uint64(index), uint64(term))
}

// itemLens gives the array length of each kind of item.
var itemLens = [...]int{itemHardState: 4, itemTruncate: 2, itemEntry: 6, itemReset: 2, itemHead: 3, itemSeal: 2}

type item struct {
	kind  uint64
	n     uint64    // the first field of a truncate, reset, head or seal item
	term  raft.Term // head items only
	hard  raft.HardState
	entry raft.Entry // Data aliases the payload
}

func readItem(r *codec.Reader) (it item, err error) {
	n := r.Len()
	it.kind = r.UintIn("item of kind", itemHardState, itemSeal)
	if r.Err() == nil && n != itemLens[it.kind] {
		return it, fmt.Errorf("item of kind %d has the wrong number of values (%d)", it.kind, n)
	}
	switch it.kind {
	case itemHardState:
		it.hard = raft.HardState{Term: raft.Term(r.Uint()), Vote: raft.ID(r.Uint()), Commit: raft.Index(r.Uint())}
	case itemEntry:
		index := r.Uint()
		it.entry = raft.Entry{
			Index: raft.Index(index), Term: raft.Term(r.Uint()), Span: uint32(r.UintIn("span", 1, min(index, math.MaxUint32))),
			Kind: raft.EntryKind(r.UintIn("entry of kind", 0, 255)), Data: r.Bytes(),
		}
	case itemHead:
		it.n, it.term = r.Uint(), raft.Term(r.Uint())
	default:
		it.n = r.Uint()
	}
	return it, r.Err()
}
