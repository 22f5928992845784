package stable

import (
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// longNumeral returns a numeral of about digitsMax digits. Many are exact floats or ties, or lie at an
// end of the range.
func longNumeral(r *rand.Rand) string {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	f := math.Ldexp(float64(1+r.Uint64N(1<<r.IntN(54))), r.IntN(60)-30)
	near := pick(strconv.FormatFloat(f, 'e', 18, 64), strconv.FormatFloat(f, 'e', 40, 64),
		"9.007199254740993e15", "1.7976931348623158e308", "2.2250738585072013e-308", "1e23",
		fmt.Sprintf("%de%d", r.Uint64(), r.IntN(800)-400), fmt.Sprintf("%de%d", 1+r.IntN(9), r.IntN(60)-30),
		fmt.Sprintf("%de0", 1<<53+r.Uint64N(1<<(53+r.IntN(10)))))
	mantissa, exponentText, _ := strings.Cut(near, "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	exponent, _ := strconv.Atoi(exponentText)
	padding := strings.Repeat(pick("0", "0", "0", "9"), digitsMax-30+r.IntN(130)) + pick("", "", "1")
	exponent -= len(fraction) + len(padding)
	return pick("", "-", "+", "00") + whole + fraction + padding + pick("", "", ".", ".5") + pick("e", "E") + strconv.Itoa(exponent)
}

// The checksum is that of strconv.ParseFloat in Go 1.26.
func TestLongNumeralsAreReadAsByGo126(t *testing.T) {
	const want = 0x9b711586
	zeros := strings.Repeat("0", 200_000)
	numerals := []string{zeros, "-" + zeros + ".", "1" + zeros, "." + zeros + "1e+200001", "1" + zeros + "e-200000",
		"." + zeros[:20_000] + "1e020001", "1e" + zeros, "0x1" + zeros + "p0"}
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		numerals = append(numerals, longNumeral(r))
	}
	sum := crc32.NewIEEE()
	for _, s := range numerals {
		f, err := ParseFloat(s)
		fmt.Fprintln(sum, math.Float64bits(f), err != nil)
	}
	if got := sum.Sum32(); got != want {
		t.Errorf("got the checksum %#08x, want %#08x", got, want)
	}
}
