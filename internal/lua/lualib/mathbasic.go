package lualib

import (
	"math"
	"math/bits"
)

// Sqrt returns the square root, which IEEE 754 specifies exactly.
func Sqrt(x float64) float64 { return Canonical(math.Sqrt(x)) }

func Floor(x float64) float64 { return Canonical(math.Floor(x)) }

func Ceil(x float64) float64 { return Canonical(math.Ceil(x)) }

func Abs(x float64) float64 { return Canonical(math.Abs(x)) }

// radian is one degree in radians, as defined in Lua 5.1.
const radian = math.Pi / 180

func Deg(x float64) float64 { return Canonical(x / radian) }

func Rad(x float64) float64 { return Canonical(float64(x * radian)) }

// Max returns b if b > a, and otherwise a. So, as in Lua 5.1, math.max(NaN, 1) is NaN and
// math.max(1, NaN) is 1.
func Max(a, b float64) float64 {
	if b > a {
		return b
	}
	return Canonical(a)
}

// Min returns b if b < a, and otherwise a.
func Min(a, b float64) float64 {
	if b < a {
		return b
	}
	return Canonical(a)
}

// Modf returns x's integer and fractional parts, both with the sign of x. The fractional
// part of an infinity is 0.
func Modf(x float64) (whole, fraction float64) {
	whole = Canonical(math.Trunc(x))
	if math.Abs(x) > math.MaxFloat64 {
		return x, math.Copysign(0, x)
	}
	return whole, Canonical(math.Copysign(x-whole, x))
}

// Frexp returns m and e such that x = m * 2^e and 0.5 <= |m| < 1. For zero, NaN and
// infinities it returns x and 0.
func Frexp(x float64) (m float64, e int) {
	m, e = math.Frexp(x)
	return Canonical(m), e
}

// ldexpMax is an exponent large enough to make any number overflow. Likewise, -ldexpMax
// makes any number underflow.
const ldexpMax = 2200

// Ldexp returns x * 2^n, rounded once. n is truncated; if it is NaN, so is the result. (Lua
// 5.1 converts n to a C int, which is platform-dependent.)
func Ldexp(x, n float64) float64 {
	if x != x || n != n {
		return math.NaN()
	}
	return math.Ldexp(x, int(math.Trunc(min(max(n, -ldexpMax), ldexpMax))))
}

// Modulo returns a % b by Lua 5.1's formula, which may round and is NaN for an infinite b.
// It takes constant time.
func Modulo(a, b float64) float64 {
	return Canonical(a - float64(math.Floor(a/b)*b))
}

// Fmod returns the remainder of x/y with the sign of x; it is exact.
func Fmod(x, y float64) float64 {
	a, b := math.Abs(x), math.Abs(y)
	switch {
	case x != x || y != y || a > math.MaxFloat64 || b == 0:
		return math.NaN()
	case a < b:
		return x
	}
	// Write a = m * 2^e and b = n * 2^k for integers m and n. The loop multiplies m by
	// 2^(e-k) modulo n. Each step shifts m as far as it can without overflow, which is at
	// least 11 bits.
	m, e := mantissa(a)
	n, k := mantissa(b)
	for m %= n; e > k && m != 0; {
		s := min(e-k, bits.LeadingZeros64(n))
		m = m << s % n
		e -= s
	}
	if m == 0 {
		return math.Copysign(0, x)
	}
	return math.Copysign(math.Ldexp(float64(m), k), x)
}

// mantissa returns m and e such that x = m * 2^e and m < 2^53. It requires a finite x > 0.
func mantissa(x float64) (m uint64, e int) {
	b := math.Float64bits(x)
	m, e = b&(1<<52-1), int(b>>52)
	if e == 0 {
		return m, -1074
	}
	return m | 1<<52, e - 1075
}
