package lualib

import "math"

// dd is a double-double number with about 106 bits: the unrounded sum hi+lo, where |lo| is
// at most half an ulp of hi. The functions in math.go compute in dd, with an error near
// 2^-65, and round once. Their results are thus within 0.51 ulp of the true value, and
// identical wherever float64 is IEEE 754.
//
// Every product that is added or returned is written float64(a*b). Without the conversion,
// the compiler may fuse the operations on arm64, s390x, ppc64 and riscv64, even across
// inlined calls. math.FMA is used to obtain a product's exact rounding error; it is
// specified bit for bit, and emulated where the CPU lacks it.
type dd struct{ hi, lo float64 }

// twoSum returns a+b exactly.
func twoSum(a, b float64) dd {
	s := a + b
	bb := s - a
	return dd{s, (a - (s - bb)) + (b - bb)}
}

// quickTwoSum returns a+b exactly when |a| >= |b| or a is 0.
func quickTwoSum(a, b float64) dd {
	s := a + b
	return dd{s, b - (s - a)}
}

// twoProd returns a*b exactly, unless it is close to overflow or underflow.
func twoProd(a, b float64) dd {
	p := float64(a * b)
	return dd{p, math.FMA(a, b, -p)}
}

func (x dd) neg() dd { return dd{-x.hi, -x.lo} }

func (x dd) add(y dd) dd {
	s, t := twoSum(x.hi, y.hi), twoSum(x.lo, y.lo)
	s = quickTwoSum(s.hi, s.lo+t.hi)
	return quickTwoSum(s.hi, s.lo+t.lo)
}

func (x dd) addFloat(y float64) dd {
	s := twoSum(x.hi, y)
	return quickTwoSum(s.hi, s.lo+x.lo)
}

func (x dd) mul(y dd) dd {
	p := twoProd(x.hi, y.hi)
	return quickTwoSum(p.hi, p.lo+(float64(x.hi*y.lo)+float64(x.lo*y.hi)))
}

func (x dd) mulFloat(y float64) dd {
	p := twoProd(x.hi, y)
	return quickTwoSum(p.hi, p.lo+float64(x.lo*y))
}

func (x dd) div(y dd) dd {
	q := x.hi / y.hi
	r := x.add(y.mulFloat(q).neg())
	q2 := r.hi / y.hi
	r = r.add(y.mulFloat(q2).neg())
	return quickTwoSum(q, q2).addFloat(r.hi / y.hi)
}

// sqrt returns the square root of x > 0.
func (x dd) sqrt() dd {
	s := math.Sqrt(x.hi)
	r := x.add(twoProd(s, s).neg())
	return quickTwoSum(s, r.hi/float64(2*s))
}

// half returns x/2 exactly.
func (x dd) half() dd { return dd{float64(x.hi * 0.5), float64(x.lo * 0.5)} }

func (x dd) round() float64 { return x.hi + x.lo }

// scaled returns x times 2^k, rounded once, even if the result is subnormal or infinite.
func (x dd) scaled(k int) float64 { return math.Ldexp(x.round(), k) }
