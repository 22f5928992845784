package state

import (
	"math"

	lua "github.com/yuin/gopher-lua"
)

// A key is a table key in sortable form, ordered by n and then by s. The values of n are:
//
//	1, 2                         false, true
//	000f_ffff_ffff_ffff - fff0_0000_0000_0000  numbers -Inf to +Inf (all NaNs lie outside)
//	fff1 and 48 bits             strings; the bits are the first six bytes
//	fff2 and 48 bits             tables, functions...: insertion order (see refs)
type key struct {
	n uint64
	s string
}

const (
	keyFalse   = 1
	keyTrue    = 2
	keyNumMin  = 0x000f_ffff_ffff_ffff
	keyNumMax  = 0xfff0_0000_0000_0000
	keyStrMin  = 0xfff1 << 48
	keyRefMin  = 0xfff2 << 48
	signBit    = 1 << 63
	indexBound = 1 << 53 // largest index that can belong to a sequence
)

func (a key) less(b key) bool {
	if a.n != b.n {
		return a.n < b.n
	}
	return a.s < b.s
}

// follows reports whether the key a may come after the key last, among the keys outside a sequence of n values.
func (a key) follows(last key, n int) bool {
	i := a.index()
	return last.less(a) && (i == 0 || i > n+1)
}

// same reports whether a == b. Strings that fit entirely in key.n are not compared again.
func (a key) same(b key) bool {
	return a.n == b.n && len(a.s) == len(b.s) && (len(a.s) <= 6 || a.s == b.s)
}

func stringKey(s string) key {
	var p uint64
	if len(s) >= 6 {
		p = uint64(s[0])<<40 | uint64(s[1])<<32 | uint64(s[2])<<24 | uint64(s[3])<<16 | uint64(s[4])<<8 | uint64(s[5])
	} else {
		for i := range len(s) {
			p |= uint64(s[i]) << uint8(40-8*i)
		}
	}
	return key{n: keyStrMin | p, s: s}
}

// numberKey returns the key for f, which must not be NaN.
func numberKey(f float64) key {
	b := math.Float64bits(f)
	if f == 0 {
		b = 0 // -0 is 0
	}
	if b&signBit != 0 {
		b = ^b
	} else {
		b |= signBit
	}
	return key{n: b}
}

func boolKey(b bool) key {
	if b {
		return key{n: keyTrue}
	}
	return key{n: keyFalse}
}

func (a key) isString() bool { return a.n >= keyStrMin && a.n < keyRefMin }
func (a key) isNumber() bool { return a.n >= keyNumMin && a.n <= keyNumMax }
func (a key) isRef() bool    { return a.n >= keyRefMin }

func (a key) number() float64 {
	b := a.n
	if b&signBit != 0 {
		b &^= signBit
	} else {
		b = ^b
	}
	return math.Float64frombits(b)
}

// index returns the key as a sequence position, or 0 if it cannot be one.
func (a key) index() int {
	if a.n <= signBit || a.n > keyNumMax { // not a positive number
		return 0
	}
	return floatIndex(a.number())
}

func floatIndex(f float64) int {
	if f >= 1 && f <= indexBound {
		if i := int(f); float64(i) == f {
			return i
		}
	}
	return 0
}

func indexKey(i int) key { return key{n: math.Float64bits(float64(i)) | signBit} }

// value returns the key as a Lua value. The key must not be a reference.
func (a key) value() lua.LValue {
	switch {
	case a.n >= keyStrMin:
		return lua.LString(a.s)
	case a.n == keyFalse:
		return lua.LFalse
	case a.n == keyTrue:
		return lua.LTrue
	}
	return number(a.number())
}

// smallNumbers is the number of small integers that are preallocated.
const smallNumbers = 1024

var smallNumber = func() (out [smallNumbers]lua.LValue) {
	for i := range out {
		out[i] = lua.LNumber(i)
	}
	return out
}()

// nanBits is the only NaN that tables store.
const nanBits = 0x7ff8000000000000

// number returns f as a separately allocated LNumber, with -0 and NaN normalised.
// gopher-lua allocates numbers in blocks of 32, so storing a number that it allocated would
// keep the whole block alive.
func number(f float64) lua.LValue {
	if f >= 0 && f < smallNumbers {
		if i := int(f); float64(i) == f {
			return smallNumber[i] // also turns -0 into 0
		}
	}
	if f != f {
		f = math.Float64frombits(nanBits)
	}
	return lua.LNumber(f)
}
