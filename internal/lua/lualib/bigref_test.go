package lualib

import (
	"math"
	"math/big"
)

// This file has slow, high-precision reference versions of the math functions, computed as series
// in big.Float. The tests use them to generate tables.go and to measure the rounding error of the
// functions in math.go. The reference versions have a precision of refBits bits. That is far more
// than the 53 bits of a float64, so a reference value rounds to the correct float64 unless it lies
// halfway between two adjacent ones.

const refBits = 320

func bigFloat(f float64) *big.Float { return newBig().SetFloat64(f) }

func newBig() *big.Float { return new(big.Float).SetPrec(refBits) }

func add(x, y *big.Float) *big.Float { return newBig().Add(x, y) }
func sub(x, y *big.Float) *big.Float { return newBig().Sub(x, y) }
func mul(x, y *big.Float) *big.Float { return newBig().Mul(x, y) }
func quo(x, y *big.Float) *big.Float { return newBig().Quo(x, y) }

func shift(x *big.Float, n int) *big.Float {
	return newBig().SetMantExp(x, n)
}

// isNegligible reports whether x is so much smaller than y that adding it to y has no effect at the
// precision refBits.
func isNegligible(x, y *big.Float) bool {
	return x.Sign() == 0 || (y.Sign() != 0 && x.MantExp(nil) < y.MantExp(nil)-refBits)
}

// atanSeries sums the Taylor series of atan(x) if sign is -1, or that of atanh(x) if sign is 1.
func atanSeries(x *big.Float, sign int) *big.Float {
	sum, power, square := newBig().Set(x), newBig().Set(x), mul(x, x)
	if sign < 0 {
		square.Neg(square)
	}
	for n := 3; ; n += 2 {
		power = mul(power, square)
		term := quo(power, bigFloat(float64(n)))
		if isNegligible(term, sum) {
			return sum
		}
		sum = add(sum, term)
	}
}

var (
	bigPi = func() *big.Float {
		a, b := atanSeries(quo(bigFloat(1), bigFloat(5)), -1), atanSeries(quo(bigFloat(1), bigFloat(239)), -1)
		return sub(mul(bigFloat(16), a), mul(bigFloat(4), b))
	}()
	bigLn2 = mul(bigFloat(2), atanSeries(quo(bigFloat(1), bigFloat(3)), 1))
)

func bigExp(x *big.Float) *big.Float {
	k, _ := quo(x, bigLn2).Int64()
	r := shift(sub(x, mul(bigFloat(float64(k)), bigLn2)), -16)
	sum, term := bigFloat(1), bigFloat(1)
	for n := 1; ; n++ {
		term = quo(mul(term, r), bigFloat(float64(n)))
		if isNegligible(term, sum) {
			break
		}
		sum = add(sum, term)
	}
	for range 16 {
		sum = mul(sum, sum)
	}
	return shift(sum, int(k))
}

func bigLog(x *big.Float) *big.Float {
	m := newBig()
	e := x.MantExp(m)
	if m.Cmp(bigFloat(0.75)) < 0 {
		m, e = shift(m, 1), e-1
	}
	s := mul(bigFloat(2), atanSeries(quo(sub(m, bigFloat(1)), add(m, bigFloat(1))), 1))
	return add(s, mul(bigFloat(float64(e)), bigLn2))
}

// bigSinCos returns the sine and cosine of x, which may be any finite float64.
func bigSinCos(x *big.Float) (sin, cos *big.Float) {
	r, q := x, 0
	if x.MantExp(nil) > 0 {
		halfPi := shift(bigPiLong, -1)
		k := new(big.Float).SetPrec(piLongBits).Quo(x, halfPi)
		i, _ := k.Add(k, big.NewFloat(0.5*float64(x.Sign()))).Int(nil)
		long := new(big.Float).SetPrec(piLongBits).SetInt(i)
		long.Mul(long, bigPiLongHalf)
		r = newBig().Set(long.Sub(new(big.Float).SetPrec(piLongBits).Set(x), long))
		q = int(new(big.Int).And(i, big.NewInt(3)).Int64())
	}
	square := mul(r, r)
	square.Neg(square)
	series := func(sum *big.Float, n int) *big.Float {
		term := newBig().Set(sum)
		for ; ; n += 2 {
			term = quo(mul(term, square), bigFloat(float64(n*(n+1))))
			if isNegligible(term, sum) {
				return sum
			}
			sum = add(sum, term)
		}
	}
	sin, cos = series(r, 2), series(bigFloat(1), 1)
	for range q {
		sin, cos = cos, newBig().Neg(sin)
	}
	return sin, cos
}

// piLongBits is the precision, in bits, to which pi is computed for sine and cosine. It is enough
// to reduce even the largest float64, about 2^1024, modulo pi/2.
const piLongBits = 1600

var bigPiLong = func() *big.Float {
	series := func(n int64) *big.Float {
		inv := new(big.Float).SetPrec(piLongBits).Quo(big.NewFloat(1).SetPrec(piLongBits), new(big.Float).SetInt64(n))
		sum, power := new(big.Float).Copy(inv), new(big.Float).Copy(inv)
		for k := int64(3); power.MantExp(nil) > -piLongBits; k += 2 {
			power.Quo(power, new(big.Float).SetInt64(-n*n))
			sum.Add(sum, new(big.Float).SetPrec(piLongBits).Quo(power, new(big.Float).SetInt64(k)))
		}
		return sum
	}
	a, b := series(5), series(239)
	a.Mul(a, big.NewFloat(16))
	b.Mul(b, big.NewFloat(4))
	return a.Sub(a, b)
}()

var bigPiLongHalf = new(big.Float).SetPrec(piLongBits).SetMantExp(bigPiLong, -1)

// bigAtan returns the arctangent of x. It first halves the angle until the series converges
// quickly.
func bigAtan(x *big.Float) *big.Float {
	halvings := 0
	for x.MantExp(nil) > -8 && x.Sign() != 0 {
		root := newBig().Sqrt(add(bigFloat(1), mul(x, x)))
		x = quo(x, add(bigFloat(1), root))
		halvings++
	}
	return shift(atanSeries(x, -1), halvings)
}

// bigAtan2 returns the angle of the point (x, y), which must not be the origin.
func bigAtan2(y, x *big.Float) *big.Float {
	if x.Sign() == 0 {
		return mul(shift(bigPi, -1), bigFloat(float64(y.Sign())))
	}
	a := bigAtan(quo(y, x))
	if x.Sign() > 0 {
		return a
	}
	if y.Sign() < 0 {
		return sub(a, bigPi)
	}
	return add(a, bigPi)
}

// ulpError returns the difference between a computed result and its exact reference value, in units
// in the last place (ulp) of the reference value as a float64.
func ulpError(got float64, want *big.Float) float64 {
	if want.Sign() == 0 {
		if got == 0 {
			return 0
		}
		return math.Inf(1)
	}
	if math.IsInf(got, 0) || math.IsNaN(got) {
		if f, _ := want.Float64(); f == got {
			return 0
		}
		return math.Inf(1)
	}
	exp := max(want.MantExp(nil)-53, -1074)
	d, _ := shift(sub(bigFloat(got), want), -exp).Float64()
	return math.Abs(d)
}
