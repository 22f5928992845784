package codec

import (
	"fmt"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// Reader is a Decoder for input with a known layout. Its methods record the first error
// instead of returning it, so the caller checks Err or End only at the end and in loops.
// Values read after an error are meaningless.
type Reader Decoder

func NewReader(b []byte) Reader { return Reader{buf: b} }

// Reader returns a Reader that shares d's input and position.
func (d *Decoder) Reader() *Reader { return (*Reader)(d) }

func (r *Reader) decoder() *Decoder { return (*Decoder)(r) }

func (r *Reader) Err() error { return r.err }

// End returns the first error or, if there was none and unread bytes remain, ErrTrailing.
func (r *Reader) End() error {
	if r.err == nil && r.off != len(r.buf) {
		r.err = r.decoder().End()
	}
	return r.err
}

// Refuse records err unless an error has already been recorded. A nil err has no effect.
func (r *Reader) Refuse(err error) {
	if r.err == nil {
		r.err = err
	}
}

// kept records err and returns v.
func kept[T any](r *Reader, v T, err error) T {
	if err != nil {
		r.Refuse(err)
	}
	return v
}

func (r *Reader) Uint() uint64 {
	if r.off < len(r.buf) && r.buf[r.off] <= msgpcode.PosFixedNumHigh { // fast path for small integers
		r.off++
		return uint64(r.buf[r.off-1])
	}
	v, negative, err := r.decoder().integer()
	if err == nil && negative {
		err = r.decoder().fail(ErrRange)
	}
	return kept(r, v, err)
}

// UintIn reads an integer in the range [least, most]. The first argument labels any error.
func (r *Reader) UintIn(what string, least, most uint64) uint64 {
	v := r.Uint()
	if v < least || v > most {
		r.Refuse(fmt.Errorf("%s %d, want %d to %d: %w", what, v, least, most, ErrRange))
	}
	return v
}

// Int reads an integer that fits an int64.
func (r *Reader) Int() int64 {
	v, err := r.decoder().Int()
	return kept(r, v, err)
}

// Number reads an integer or a float.
func (r *Reader) Number() float64 {
	v, err := r.decoder().Number()
	return kept(r, v, err)
}

func (r *Reader) Bool() bool {
	v, err := r.decoder().Bool()
	return kept(r, v, err)
}

// Bytes reads a string or binary value. The result aliases the input.
func (r *Reader) Bytes() []byte {
	p, err := r.decoder().Bytes()
	return kept(r, p, err)
}

// Binary is like Bytes but rejects strings.
func (r *Reader) Binary() []byte {
	r.want(KindBytes)
	return r.Bytes()
}

// String reads a string or binary value.
func (r *Reader) String() string { return string(r.Bytes()) }

// StringMax reads a string or binary value of at most bytesMax bytes.
func (r *Reader) StringMax(bytesMax int) string {
	p := r.Bytes()
	if len(p) > bytesMax {
		r.Refuse(fmt.Errorf("text of %d bytes, at most %d: %w", len(p), bytesMax, ErrRange))
		return ""
	}
	return string(p)
}

// Raw skips one value and returns its encoding, which aliases the input.
func (r *Reader) Raw() []byte {
	p, err := r.decoder().Raw()
	return kept(r, p, err)
}

// RawArray is like Raw but requires an array.
func (r *Reader) RawArray() []byte {
	r.want(KindArray)
	return r.Raw()
}

// RawOrNil is like Raw but returns nil for a msgpack nil.
func (r *Reader) RawOrNil() []byte {
	if r.Peek() == KindNil {
		r.off++
		return nil
	}
	return r.Raw()
}

func (r *Reader) want(k Kind) {
	if r.Peek() != k {
		r.Refuse(r.decoder().wrong())
	}
}

func (r *Reader) Left() int { return r.decoder().Left() }

// Peek returns the kind of the next value without consuming it.
func (r *Reader) Peek() Kind { return r.decoder().Peek() }

// Array reads the header of an array that must have exactly n elements.
func (r *Reader) Array(n int) { r.Refuse(r.decoder().FixedArray(n)) }

// Len reads an array header; see Decoder.ArrayLen.
func (r *Reader) Len() int {
	n, err := r.decoder().ArrayLen()
	return kept(r, n, err)
}

// MapLen reads a map header; see Decoder.MapLen.
func (r *Reader) MapLen() int {
	n, err := r.decoder().MapLen()
	return kept(r, n, err)
}

// List reads an array, calling the given function for each element. On error it returns
// nil.
func List[T any](r *Reader, one func(*Reader) T) (list []T) {
	for range r.Len() {
		list = append(list, one(r))
		if r.err != nil {
			return nil
		}
	}
	return list
}

// HasNilElement reads a value, and reports whether an array in it contains nil, at any depth.
// It stops at the first one.
func (r *Reader) HasNilElement() bool {
	switch r.Peek() {
	case KindArray:
		for range r.Len() {
			if r.Peek() == KindNil || r.HasNilElement() {
				return true
			}
		}
	case KindMap:
		for range 2 * r.MapLen() {
			if r.HasNilElement() {
				return true
			}
		}
	default:
		r.Raw()
	}
	return false
}
