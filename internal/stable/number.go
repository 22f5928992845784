package stable

import (
	"math"
	"math/big"
	"math/bits"
	"strconv"
	"strings"
)

// digitsMax is the number of significant digits that Go 1.26 keeps. Every version reads a shorter
// numeral correctly.
const digitsMax = 800

// ParseFloat replaces strconv.ParseFloat(s, 64), for a numeral that is known to be well-formed.
//
// It keeps two mistakes of Go 1.26, which later versions make for other numerals. If there are more than
// digitsMax digits before the point, it may move the point to there. And it reads only five digits of
// an exponent.
func ParseFloat(s string) (float64, error) {
	if len(s) <= digitsMax || strings.ContainsAny(s, "xX") {
		return strconv.ParseFloat(s, 64)
	}
	sign, s := cutSign(s)
	mantissa, exponentText, _ := strings.Cut(strings.Replace(s, "E", "e", 1), "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := strings.TrimLeft(whole+fraction, "0")
	point := len(digits) - len(fraction) // how many of the digits precede it
	exponent := shortExponent(exponentText)
	if point > digitsMax && !leadingDigitsSuffice(digits, point+exponent) {
		point = digitsMax
	}
	return strconv.ParseFloat(sign+"0."+digits+"e"+strconv.Itoa(point+exponent), 64)
}

func cutSign(s string) (sign, rest string) {
	rest = strings.TrimLeft(s, "+-")
	return s[:len(s)-len(rest)], rest
}

// shortExponent returns the value of the first five significant digits in text, with its sign.
func shortExponent(text string) int {
	sign, digits := cutSign(text)
	digits = strings.TrimLeft(digits, "0")
	exponent, _ := strconv.Atoi(sign + digits[:min(len(digits), 5)]) // 0 without digits
	return exponent
}

// leadingDigitsSuffice reports whether Go 1.26 finds the value of 0.digits * 10^exponent from the
// first 19 digits. It then makes no mistake.
func leadingDigitsSuffice(digits string, exponent int) bool {
	const leading = 19
	n, _ := strconv.ParseUint(digits[:leading], 10, 64) // 19 digits always fit
	low, ok := estimate(n, exponent-leading)
	if !ok || strings.Trim(digits[leading:], "0") == "" {
		return ok
	}
	high, ok := estimate(n+1, exponent-leading)
	return ok && low == high
}

// estimate computes n * 10^exponent by the algorithm of Eisel and Lemire, which multiplies n by the
// leading 128 bits of the power. It fails if the result is not a normal float64, or if the product is
// too close to a point at which rounding changes.
func estimate(n uint64, exponent int) (f float64, ok bool) {
	const exponentMax = 350 // beyond it, no result is normal
	if exponent < -exponentMax || exponent > exponentMax {
		return 0, false
	}
	powerHigh, powerLow, scale := powerOfTen(exponent)
	shift := bits.LeadingZeros64(n)
	n <<= shift

	// The product is too low by less than n units of its last word, so that word may yet carry.
	const spare = 1<<9 - 1 // bits of the first word that a float64 never needs
	first, second := bits.Mul64(n, powerHigh)
	if first&spare == spare && second > math.MaxUint64-n {
		more, third := bits.Mul64(n, powerLow)
		var carry uint64
		second, carry = bits.Add64(second, more, 0)
		first += carry
		if first&spare == spare && second == math.MaxUint64 && third > math.MaxUint64-n {
			return 0, false
		}
	}

	dropped := bits.Len64(first) - 54 // a float64 has 53 bits, and one more decides the rounding
	halves := first >> dropped
	if halves%4 == 1 && first&spare == 0 && second == 0 { // perhaps a tie, which would round down
		return 0, false
	}
	fraction, binary := math.Frexp(float64((halves + 1) / 2))
	binary += dropped + 1 + scale - shift
	return math.Ldexp(fraction, binary), binary >= -1021 && binary <= 1024
}

// powerOfTen returns 10^exponent as a fraction of 128 bits, rounded down, times 2^scale.
func powerOfTen(exponent int) (high, low uint64, scale int) {
	const headroom = 1400 // bits that leave 128 after the largest division
	power := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(exponent, -exponent))), nil)
	x := new(big.Int).Lsh(big.NewInt(1), headroom)
	if exponent < 0 {
		x.Quo(x, power)
	} else {
		x.Mul(x, power)
	}
	scale = x.BitLen() - headroom
	x.Rsh(x, uint(x.BitLen()-128))
	low = new(big.Int).And(x, new(big.Int).SetUint64(math.MaxUint64)).Uint64()
	return x.Rsh(x, 64).Uint64(), low, scale
}
