package lualib

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"math"
	"os"
	"strings"
	"testing"
)

// goldenRounds is the number of random inputs on which TestGolden runs each math function.
const goldenRounds = 100000

type goldenHash struct{ hash.Hash }

func (h goldenHash) float(f float64) {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], math.Float64bits(f))
	h.Write(b[:])
}

// TestGolden hashes the exact results of each math function and compares the hashes with those in
// testdata. Run it under an emulator to check that another CPU architecture gives identical
// results. The flag -update rewrites the file.
func TestGolden(t *testing.T) {
	var names []string
	sums := map[string]string{}
	run := func(name string, f func(r *Rand, h goldenHash)) {
		h := goldenHash{sha256.New()}
		r := NewRand(0x5eed)
		for range goldenRounds {
			f(&r, h)
		}
		names = append(names, name)
		sums[name] = fmt.Sprintf("%x", h.Sum(nil)[:16])
	}
	for _, c := range unaryFuncs {
		run(c.name, func(r *Rand, h goldenHash) { h.float(c.f(randomFloat(r, c.lo, c.hi))) })
		run(c.name+" of any bits", func(r *Rand, h goldenHash) { h.float(c.f(math.Float64frombits(r.Uint64()))) })
	}
	anyFloat := func(r *Rand) float64 { return math.Float64frombits(r.Uint64()) }
	moderateFloat := func(r *Rand) float64 { return float64((r.Float64() - 0.5) * 200) }
	run("pow", func(r *Rand, h goldenHash) { h.float(Pow(moderateFloat(r)+100, moderateFloat(r))) })
	run("pow whole", func(r *Rand, h goldenHash) { h.float(Pow(math.Floor(moderateFloat(r)), math.Floor(moderateFloat(r)))) })
	run("pow of any bits", func(r *Rand, h goldenHash) { h.float(Pow(anyFloat(r), anyFloat(r))) })
	// Internally, results are computed as the sum of two float64 values (the type dd). Hash both
	// values, because rounding them to a single float64 would hide most of the differences that a
	// fused multiply-add causes in the smaller one.
	hashBothParts := func(h goldenHash, x dd) { h.float(x.hi); h.float(x.lo) }
	run("exp unrounded", func(r *Rand, h goldenHash) {
		y, k := expDD(twoProd(moderateFloat(r), 1.1))
		hashBothParts(h, y)
		h.float(float64(k))
	})
	run("log unrounded", func(r *Rand, h goldenHash) {
		hashBothParts(h, logDD(moderateFloat(r)+101))
		hashBothParts(h, logDD(math.Abs(math.Float64frombits(r.Uint64()>>2))+0.5).mul(ddInvLn10))
	})
	run("sin cos unrounded", func(r *Rand, h goldenHash) {
		s, c := sinCosDD(moderateFloat(r))
		hashBothParts(h, s)
		hashBothParts(h, c)
		hashBothParts(h, s.div(c))
	})
	run("sinh cosh unrounded", func(r *Rand, h goldenHash) {
		x := math.Abs(moderateFloat(r)) / 1000
		hashBothParts(h, sinhDD(x))
		hashBothParts(h, coshDD(x*100))
	})
	run("angle unrounded", func(r *Rand, h goldenHash) {
		x := r.Float64()
		hashBothParts(h, anglePositive(dd{hi: x}, cofactor(x)))
	})
	run("atan2", func(r *Rand, h goldenHash) { h.float(Atan2(moderateFloat(r), moderateFloat(r))) })
	run("atan2 of any bits", func(r *Rand, h goldenHash) { h.float(Atan2(anyFloat(r), anyFloat(r))) })
	run("fmod", func(r *Rand, h goldenHash) { h.float(Fmod(anyFloat(r), anyFloat(r))) })
	run("frexp", func(r *Rand, h goldenHash) { m, e := Frexp(anyFloat(r)); h.float(m); h.float(float64(e)) })
	run("ldexp", func(r *Rand, h goldenHash) { h.float(Ldexp(anyFloat(r), moderateFloat(r)*10)) })
	run("modf", func(r *Rand, h goldenHash) { w, f := Modf(anyFloat(r)); h.float(w); h.float(f) })
	for name, f := range map[string]func(float64) float64{"sqrt": Sqrt, "floor": Floor, "ceil": Ceil, "abs": Abs, "deg": Deg, "rad": Rad} {
		run(name, func(r *Rand, h goldenHash) { h.float(f(anyFloat(r))); h.float(f(moderateFloat(r))) })
	}
	run("max min", func(r *Rand, h goldenHash) {
		h.float(Max(anyFloat(r), anyFloat(r)))
		h.float(Min(anyFloat(r), anyFloat(r)))
	})
	run("random", func(r *Rand, h goldenHash) { h.float(r.Float64()); h.float(float64(r.Int(-3, 1<<40))) })
	run("number text", func(r *Rand, h goldenHash) {
		s := FourteenDigits.Format(anyFloat(r)) + " " + FourteenDigits.Format(moderateFloat(r))
		h.Write([]byte(s))
		f, _ := ParseNumber(s[:strings.IndexByte(s, ' ')])
		h.float(f)
	})
	run("integers", func(r *Rand, h goldenHash) {
		x := anyFloat(r)
		if r.Int(0, 1) == 0 {
			x = moderateFloat(r) * 1e18
		}
		i, ok := Integer(x)
		fmt.Fprint(h, i, ok, ClampInt(x))
		s, err := Format(&testMeter{}, "%d %x %c %.3f %g", numberArgs{x, x, x, x, x})
		fmt.Fprint(h, s, err)
	})
	compareGolden(t, "testdata/golden.txt", names, sums)
}

func compareGolden(t *testing.T, path string, names []string, sums map[string]string) {
	if *update {
		var b strings.Builder
		for _, name := range sortedCopy(names) {
			fmt.Fprintf(&b, "%s  %s\n", sums[name], name)
		}
		if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	lines := 0
	for sc := bufio.NewScanner(f); sc.Scan(); lines++ {
		sum, name, _ := strings.Cut(sc.Text(), "  ")
		if sums[name] != sum {
			t.Errorf("%s: %s, golden is %s", name, sums[name], sum)
		}
	}
	if lines != len(names) {
		t.Errorf("%d golden hashes for %d functions", lines, len(names))
	}
}

func sortedCopy(a []string) []string {
	b := append([]string(nil), a...)
	_ = MergeSort(&testMeter{}, b, func(x, y string) (bool, error) { return x < y, nil })
	return b
}
