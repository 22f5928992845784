package codec

import (
	"bytes"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// A Form is what a declaration says about a table. Lua has one kind of table, whereas clients have
// lists and maps, and the keys alone don't tell them apart. The values appear in the client protocol.
type Form uint8

const (
	AnyForm   Form = iota // nothing is declared
	ListForm              // an array, unless it has a gap
	KeyedForm             // a map whose keys may be numbers or booleans, even if they are 1..n
	NamedForm             // a map with string keys
)

// String returns "list", "map", or "" for AnyForm.
func (f Form) String() string {
	switch f {
	case ListForm:
		return "list"
	case KeyedForm, NamedForm:
		return "map"
	}
	return ""
}

// An empty table of KeyedForm has a 16-bit header. That is the one exception to the shortest encoding.
// It is an empty table to any decoder, and one that cares can choose a type that holds such keys.
var (
	emptyKeyedMap     = []byte{msgpcode.Map16, 0, 0}
	emptyKeyedEntries = []byte{msgpcode.Array16, 0, 0}
)

// AppendEmptyKeyedMap appends an empty table of KeyedForm.
func AppendEmptyKeyedMap(b []byte) []byte { return append(b, emptyKeyedMap...) }

// AppendEmptyKeyedEntries is like AppendEmptyKeyedMap, for a format that has a table's entries in an array.
func AppendEmptyKeyedEntries(b []byte) []byte { return append(b, emptyKeyedEntries...) }

// IsEmptyKeyed reports whether the next value is from AppendEmptyKeyedMap or AppendEmptyKeyedEntries.
func (r *Reader) IsEmptyKeyed() bool {
	rest := r.decoder().Rest()
	return bytes.HasPrefix(rest, emptyKeyedMap) || bytes.HasPrefix(rest, emptyKeyedEntries)
}

// IsSequence reports whether the next value is a map with the keys 1..n, n >= 1. It does not advance r.
func (r *Reader) IsSequence() bool {
	ahead := *r
	n := ahead.MapLen()
	for i := range n {
		if ahead.Peek() != KindInt || ahead.Number() != float64(i+1) {
			return false
		}
		ahead.Raw()
	}
	return n > 0
}

// IsTable reports whether k is an array or a map.
func (k Kind) IsTable() bool { return k == KindArray || k == KindMap }
