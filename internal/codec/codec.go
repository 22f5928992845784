// Package codec encodes and decodes msgpack wherever the bytes must be canonical or
// decoding must be bounded: log entries, calls, results, dumps and both wire protocols.
//
// The encoder appends to a byte slice and always uses the shortest form, so equal values
// have equal encodings; form.go has the one exception. Numbers that are exactly representable as an int64 are written as
// integers, and all others as float64. -0 becomes 0, and every NaN becomes one canonical
// NaN. 32-bit floats, extensions and timestamps are never written, and the decoder rejects
// them.
//
// The decoder reads from a byte slice and checks each declared length against the remaining
// input before allocating. The output is standard msgpack; codec_test.go cross-checks it
// against github.com/vmihailenco/msgpack/v5, whose format codes this package uses.
package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

func AppendNil(b []byte) []byte { return append(b, msgpcode.Nil) }

func AppendBool(b []byte, v bool) []byte {
	if v {
		return append(b, msgpcode.True)
	}
	return append(b, msgpcode.False)
}

func AppendUint(b []byte, v uint64) []byte {
	switch {
	case v <= math.MaxInt8:
		return append(b, byte(v))
	case v <= math.MaxUint8:
		return append(b, msgpcode.Uint8, byte(v))
	case v <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, msgpcode.Uint16), uint16(v))
	case v <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, msgpcode.Uint32), uint32(v))
	}
	return binary.BigEndian.AppendUint64(append(b, msgpcode.Uint64), v)
}

func AppendUints(b []byte, vs ...uint64) []byte {
	for _, v := range vs {
		b = AppendUint(b, v)
	}
	return b
}

func AppendInt(b []byte, v int64) []byte {
	switch {
	case v >= 0:
		return AppendUint(b, uint64(v))
	case v >= -32:
		return append(b, byte(v))
	case v >= math.MinInt8:
		return append(b, msgpcode.Int8, byte(v))
	case v >= math.MinInt16:
		return binary.BigEndian.AppendUint16(append(b, msgpcode.Int16), uint16(v))
	case v >= math.MinInt32:
		return binary.BigEndian.AppendUint32(append(b, msgpcode.Int32), uint32(v))
	}
	return binary.BigEndian.AppendUint64(append(b, msgpcode.Int64), uint64(v))
}

const canonicalNaN = 0x7ff8000000000000

// These constants bound the float64 values that fit in an int64. The range is checked
// before converting, because out-of-range conversions differ between amd64 and arm64.
const (
	intMin = -1 << 63
	intMax = 1 << 63 // exclusive upper bound
)

// AppendNumber appends v as an integer if it is exactly an int64, and otherwise as a
// float64.
func AppendNumber(b []byte, v float64) []byte {
	if v >= intMin && v < intMax && math.Trunc(v) == v {
		return AppendInt(b, int64(v))
	}
	bits := math.Float64bits(v)
	if v != v {
		bits = canonicalNaN
	}
	return binary.BigEndian.AppendUint64(append(b, msgpcode.Double), bits)
}

// AppendString appends a string; its bytes need not be UTF-8.
func AppendString(b []byte, s string) []byte {
	return append(appendStringLen(b, len(s)), s...)
}

// AppendStringBytes is like AppendString but takes a byte slice.
func AppendStringBytes(b, s []byte) []byte {
	return append(appendStringLen(b, len(s)), s...)
}

func appendStringLen(b []byte, n int) []byte {
	if n < 32 {
		return append(b, msgpcode.FixedStrLow|byte(n))
	}
	return appendLen(b, n, msgpcode.Str8)
}

// appendLen appends a format code and an 8-, 16- or 32-bit length. code8 is the code for
// the 8-bit form; the other two codes follow it numerically.
func appendLen(b []byte, n int, code8 byte) []byte {
	if n <= math.MaxUint8 {
		return append(b, code8, byte(n))
	}
	return appendLen16(b, n, code8+1)
}

// AppendBytes appends a binary value. These are used for nested messages.
func AppendBytes(b, p []byte) []byte {
	return append(AppendBytesLen(b, len(p)), p...)
}

// AppendBytesLen appends the header of an n-byte binary value. The caller appends the
// bytes.
func AppendBytesLen(b []byte, n int) []byte { return appendLen(b, n, msgpcode.Bin8) }

// AppendArrayLen appends the header of an array. The caller appends its n elements.
func AppendArrayLen(b []byte, n int) []byte {
	if n < 16 {
		return append(b, msgpcode.FixedArrayLow|byte(n))
	}
	return appendLen16(b, n, msgpcode.Array16)
}

// appendLen16 appends a format code and a 16- or 32-bit length. code16 is the code for the
// 16-bit form; the 32-bit code is code16+1.
func appendLen16(b []byte, n int, code16 byte) []byte {
	if n <= math.MaxUint16 {
		return binary.BigEndian.AppendUint16(append(b, code16), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(b, code16+1), uint32(n))
}

// AppendMapLen appends the header of a map. The caller appends its n key-value pairs.
func AppendMapLen(b []byte, n int) []byte {
	if n < 16 {
		return append(b, msgpcode.FixedMapLow|byte(n))
	}
	return appendLen16(b, n, msgpcode.Map16)
}

// Kind is the type of a msgpack value.
type Kind uint8

const (
	KindInvalid Kind = iota
	KindNil
	KindBool
	KindInt // fits an int64 or a uint64
	KindFloat
	KindString
	KindBytes
	KindArray
	KindMap
)

func (k Kind) String() string {
	return [...]string{"invalid", "nil", "boolean", "integer", "float", "string", "binary", "array", "map"}[k]
}

// Decoding errors. They are wrapped with the offset at which they occurred.
var (
	// ErrTruncated is returned when a value extends past the end of the input.
	ErrTruncated = errors.New("truncated")
	// ErrType is returned when the next value has an unexpected kind.
	ErrType = errors.New("unexpected type")
	// ErrRange is returned when a number is outside the requested range.
	ErrRange = errors.New("number out of range")
	// ErrDepth is returned when values are nested deeper than DepthMax.
	ErrDepth = errors.New("nested too deep")
	// ErrTrailing is returned by End when unread bytes remain.
	ErrTrailing = errors.New("trailing bytes")
)

// DepthMax is the maximum nesting depth that Skip accepts.
const DepthMax = 256

// Decoder reads values from a byte slice. The zero value has no input; use Reset to supply
// it. After an error, the position is unspecified.
type Decoder struct {
	buf []byte
	off int
	err error // used only by Reader
}

func NewDecoder(b []byte) Decoder { return Decoder{buf: b} }

func (d *Decoder) Reset(b []byte) { *d = Decoder{buf: b} }

// Offset returns the position of the next value.
func (d *Decoder) Offset() int { return d.off }

func (d *Decoder) Left() int { return len(d.buf) - d.off }

func (d *Decoder) Rest() []byte { return d.buf[d.off:] }

// Advance skips n bytes that the caller has examined through Rest.
func (d *Decoder) Advance(n int) { d.off += n }

// End returns ErrTrailing if unread bytes remain.
func (d *Decoder) End() error {
	if d.off != len(d.buf) {
		return d.fail(ErrTrailing)
	}
	return nil
}

func (d *Decoder) fail(err error) error { return fmt.Errorf("msgpack at byte %d: %w", d.off, err) }

// Peek returns the kind of the next value without consuming it. It returns KindInvalid at
// the end of the input and for unsupported formats.
func (d *Decoder) Peek() Kind {
	if d.off >= len(d.buf) {
		return KindInvalid
	}
	return kinds[d.buf[d.off]]
}

// kinds maps a value's first byte to its Kind.
var kinds = func() (kinds [256]Kind) {
	for _, r := range []struct {
		low, high byte
		kind      Kind
	}{
		{0, msgpcode.PosFixedNumHigh, KindInt}, {msgpcode.NegFixedNumLow, 255, KindInt},
		{msgpcode.Uint8, msgpcode.Uint64, KindInt}, {msgpcode.Int8, msgpcode.Int64, KindInt},
		{msgpcode.FixedMapLow, msgpcode.FixedMapHigh, KindMap}, {msgpcode.Map16, msgpcode.Map32, KindMap},
		{msgpcode.FixedArrayLow, msgpcode.FixedArrayHigh, KindArray}, {msgpcode.Array16, msgpcode.Array32, KindArray},
		{msgpcode.FixedStrLow, msgpcode.FixedStrHigh, KindString}, {msgpcode.Str8, msgpcode.Str32, KindString},
		{msgpcode.Bin8, msgpcode.Bin32, KindBytes}, {msgpcode.Nil, msgpcode.Nil, KindNil},
		{msgpcode.False, msgpcode.True, KindBool}, {msgpcode.Double, msgpcode.Double, KindFloat},
	} {
		for c := int(r.low); c <= int(r.high); c++ {
			kinds[c] = r.kind
		}
	}
	return kinds
}()

func (d *Decoder) code() (byte, error) {
	if d.off >= len(d.buf) {
		return 0, d.fail(ErrTruncated)
	}
	c := d.buf[d.off]
	d.off++
	return c, nil
}

// number reads a big-endian unsigned integer of n bytes.
func (d *Decoder) number(n int) (uint64, error) {
	if d.Left() < n {
		return 0, d.fail(ErrTruncated)
	}
	p := d.buf[d.off : d.off+n]
	d.off += n
	switch n {
	case 1:
		return uint64(p[0]), nil
	case 2:
		return uint64(binary.BigEndian.Uint16(p)), nil
	case 4:
		return uint64(binary.BigEndian.Uint32(p)), nil
	}
	return binary.BigEndian.Uint64(p), nil
}

func (d *Decoder) Nil() error {
	if d.Peek() != KindNil {
		return d.wrong()
	}
	d.off++
	return nil
}

// wrong returns the error to report when the next value is missing or of the wrong kind.
func (d *Decoder) wrong() error {
	if d.off >= len(d.buf) {
		return d.fail(ErrTruncated)
	}
	return d.fail(ErrType)
}

func (d *Decoder) Bool() (bool, error) {
	if d.Peek() != KindBool {
		return false, d.wrong()
	}
	c := d.buf[d.off]
	d.off++
	return c == msgpcode.True, nil
}

// integer reads an integer and returns its 64 bits and whether it is negative.
func (d *Decoder) integer() (v uint64, negative bool, err error) {
	if p := d.buf[d.off:]; len(p) > 4 { // fast path for indexes, session IDs, sequence numbers and timeouts
		switch p[0] {
		case msgpcode.Uint16:
			d.off += 3
			return uint64(binary.BigEndian.Uint16(p[1:])), false, nil
		case msgpcode.Uint32:
			d.off += 5
			return uint64(binary.BigEndian.Uint32(p[1:])), false, nil
		case msgpcode.Uint64:
			if len(p) > 8 {
				d.off += 9
				return binary.BigEndian.Uint64(p[1:]), false, nil
			}
		}
	}
	if d.Peek() != KindInt {
		return 0, false, d.wrong()
	}
	c, _ := d.code()
	switch {
	case c <= msgpcode.PosFixedNumHigh:
		return uint64(c), false, nil
	case c >= msgpcode.NegFixedNumLow:
		return uint64(int64(int8(c))), true, nil
	case c <= msgpcode.Uint64:
		v, err = d.number(1 << (c - msgpcode.Uint8))
		return v, false, err
	}
	bytes := 1 << (c - msgpcode.Int8)
	v, err = d.number(bytes)
	unused := 64 - 8*bytes // high bits to sign-extend into
	v = uint64(int64(v<<unused) >> unused)
	return v, int64(v) < 0, err
}

// Uint reads a non-negative integer.
func (d *Decoder) Uint() (uint64, error) {
	// Fast path: most integers are small, and each request has half a dozen.
	if d.off < len(d.buf) && d.buf[d.off] <= msgpcode.PosFixedNumHigh {
		d.off++
		return uint64(d.buf[d.off-1]), nil
	}
	v, negative, err := d.integer()
	if err == nil && negative {
		err = d.fail(ErrRange)
	}
	return v, err
}

// Int reads an integer that fits an int64.
func (d *Decoder) Int() (int64, error) {
	v, negative, err := d.integer()
	if err == nil && !negative && v > math.MaxInt64 {
		err = d.fail(ErrRange)
	}
	return int64(v), err
}

// Number reads an integer or a float as a float64.
func (d *Decoder) Number() (float64, error) {
	if d.Peek() == KindFloat {
		d.off++
		v, err := d.number(8)
		if err != nil {
			return 0, err
		}
		f := math.Float64frombits(v)
		if f != f {
			f = math.Float64frombits(canonicalNaN)
		}
		return f, nil
	}
	v, negative, err := d.integer()
	if negative {
		return float64(int64(v)), err
	}
	return float64(v), err
}

// Bytes reads a string or binary value. The result aliases the input.
func (d *Decoder) Bytes() ([]byte, error) {
	if d.off < len(d.buf) { // fast path for short strings, such as names
		c := d.buf[d.off]
		end := d.off + 1 + int(c&msgpcode.FixedStrMask)
		if c >= msgpcode.FixedStrLow && c <= msgpcode.FixedStrHigh && end <= len(d.buf) {
			p := d.buf[d.off+1 : end : end]
			d.off = end
			return p, nil
		}
		if p := d.buf[d.off:]; c == msgpcode.Bin8 && len(p) > 1 && 2+int(p[1]) <= len(p) { // fast path for short commands
			n := 2 + int(p[1])
			d.off += n
			return p[2:n:n], nil
		}
	}
	k := d.Peek()
	if k != KindString && k != KindBytes {
		return nil, d.wrong()
	}
	c, _ := d.code()
	var n uint64
	var err error
	switch {
	case k == KindBytes:
		n, err = d.number(1 << (c - msgpcode.Bin8))
	case c >= msgpcode.Str8:
		n, err = d.number(1 << (c - msgpcode.Str8))
	default:
		n = uint64(c & msgpcode.FixedStrMask)
	}
	if err != nil {
		return nil, err
	}
	if n > uint64(d.Left()) {
		return nil, d.fail(ErrTruncated)
	}
	p := d.buf[d.off : d.off+int(n) : d.off+int(n)]
	d.off += int(n)
	return p, nil
}

// String reads a string or binary value.
func (d *Decoder) String() (string, error) {
	p, err := d.Bytes()
	return string(p), err
}

// ArrayLen reads an array header. The length never exceeds the number of unread bytes,
// since each element takes at least one byte.
func (d *Decoder) ArrayLen() (int, error) {
	if d.off < len(d.buf) { // fast path for short arrays, such as commands and frames
		c := d.buf[d.off]
		n := int(c & 0x0f)
		if c >= msgpcode.FixedArrayLow && c <= msgpcode.FixedArrayHigh && n < len(d.buf)-d.off {
			d.off++
			return n, nil
		}
	}
	return d.head(KindArray, msgpcode.FixedArrayLow, msgpcode.FixedArrayHigh, msgpcode.Array16, 1)
}

// MapLen reads a map header. The length never exceeds half the number of unread bytes.
func (d *Decoder) MapLen() (int, error) {
	return d.head(KindMap, msgpcode.FixedMapLow, msgpcode.FixedMapHigh, msgpcode.Map16, 2)
}

func (d *Decoder) head(want Kind, low, high, code16 byte, each uint64) (int, error) {
	if d.Peek() != want {
		return 0, d.wrong()
	}
	c, _ := d.code()
	var n uint64
	var err error
	switch {
	case c >= low && c <= high:
		n = uint64(c & 0x0f)
	case c == code16:
		n, err = d.number(2)
	default:
		n, err = d.number(4)
	}
	if err != nil {
		return 0, err
	}
	if n*each > uint64(d.Left()) {
		return 0, d.fail(ErrTruncated)
	}
	return int(n), nil
}

// FixedArray reads the header of an array that must have exactly n elements.
func (d *Decoder) FixedArray(n int) error {
	got, err := d.ArrayLen()
	if err == nil && got != n {
		err = fmt.Errorf("msgpack at byte %d: array of %d values, want %d: %w", d.off, got, n, ErrType)
	}
	return err
}

// Skip skips one value, including any nested values.
func (d *Decoder) Skip() error { return d.skip(0) }

func (d *Decoder) skip(depth int) error {
	if depth > DepthMax {
		return d.fail(ErrDepth)
	}
	var err error
	n := 0
	switch d.Peek() {
	case KindNil, KindBool:
		d.off++
	case KindInt, KindFloat:
		_, err = d.Number()
	case KindString, KindBytes:
		_, err = d.Bytes()
	case KindArray:
		n, err = d.ArrayLen()
	case KindMap:
		n, err = d.MapLen()
		n *= 2
	default:
		return d.wrong()
	}
	for ; err == nil && n > 0; n-- {
		if depth == DepthMax || !d.skipShort() {
			err = d.skip(depth + 1)
		}
	}
	return err
}

// skipShort is a fast path of skip. It skips the next value if that is complete and its first byte gives its size.
func (d *Decoder) skipShort() bool {
	if d.off >= len(d.buf) {
		return false
	}
	size := int(shortSizes[d.buf[d.off]])
	if size == 0 || size > len(d.buf)-d.off {
		return false
	}
	d.off += size
	return true
}

// shortSizes maps a value's first byte to its size, or to 0 if that depends on more.
var shortSizes = func() (sizes [256]uint8) {
	for i, kind := range kinds {
		switch c := byte(i); {
		case c >= msgpcode.Uint8 && c <= msgpcode.Uint64:
			sizes[c] = 1 + 1<<(c-msgpcode.Uint8)
		case c >= msgpcode.Int8 && c <= msgpcode.Int64:
			sizes[c] = 1 + 1<<(c-msgpcode.Int8)
		case msgpcode.IsFixedString(c):
			sizes[c] = 1 + c&msgpcode.FixedStrMask
		case kind == KindFloat:
			sizes[c] = 9
		case kind == KindNil, kind == KindBool, kind == KindInt:
			sizes[c] = 1
		}
	}
	return sizes
}()

// Raw skips one value and returns its encoding, which aliases the input.
func (d *Decoder) Raw() ([]byte, error) {
	start := d.off
	if err := d.Skip(); err != nil {
		return nil, err
	}
	return d.buf[start:d.off:d.off], nil
}
