package signature

import (
	"encoding/binary"
	"math"

	"github.com/zeebo/xxh3"
)

// An ID is a hash that tells a type from all different ones.
type ID = xxh3.Uint128

// A Hasher computes an ID. The zero value is ready to use.
type Hasher struct{ input []byte }

// Sum returns the ID of all that has been added, and starts over.
func (h *Hasher) Sum() ID {
	id := xxh3.Hash128(h.input)
	h.input = h.input[:0]
	return id
}

// Int adds a number.
func (h *Hasher) Int(n int) { h.input = binary.AppendVarint(h.input, int64(n)) }

// Float adds a number.
func (h *Hasher) Float(f float64) {
	h.input = binary.LittleEndian.AppendUint64(h.input, math.Float64bits(f))
}

// Flags adds a few booleans.
func (h *Hasher) Flags(flags ...bool) {
	n := 0
	for i, set := range flags {
		if set {
			n |= 1 << i
		}
	}
	h.Int(n)
}

// ID adds another hash.
func (h *Hasher) ID(id ID) {
	h.input = binary.LittleEndian.AppendUint64(h.input, id.Hi)
	h.input = binary.LittleEndian.AppendUint64(h.input, id.Lo)
}

// Text adds a string. A long one is not copied, since a generic type may use it thousands of times.
func (h *Hasher) Text(s string) {
	h.Int(len(s))
	if len(s) > 16 {
		h.ID(xxh3.HashString128(s))
	} else {
		h.input = append(h.input, s...)
	}
}

// Type adds all of a type.
func (h *Hasher) Type(t Type) {
	h.Int(int(t.Kind))
	h.Text(t.Text)
	h.Text(t.Unchecked)
	h.literal(t.Value)
	h.Int(len(t.Of))
	for _, part := range t.Of {
		h.Type(part)
	}
	h.Int(len(t.Fields))
	for _, f := range t.Fields {
		h.field(f)
	}
	h.Flags(t.Exact != nil)
	if t.Exact != nil {
		h.Type(*t.Exact)
	}
}

func (h *Hasher) field(f Field) {
	h.Text(f.Name)
	h.Text(f.Doc)
	h.Flags(f.Optional)
	h.literal(f.Key)
	h.Type(f.Type)
}

func (h *Hasher) literal(value any) {
	switch v := value.(type) {
	case string:
		h.Int(int(String))
		h.Text(v)
	case float64:
		h.Int(int(Number))
		h.Float(v)
	case bool:
		h.Int(int(Boolean))
		h.Flags(v)
	default:
		h.Int(int(Nil))
	}
}

// pairID returns the ID of two versions of a type.
func (h *Hasher) pairID(was, is Type) ID {
	h.Type(was)
	h.Type(is)
	return h.Sum()
}
