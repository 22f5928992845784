//go:build linux

package main

import (
	"fmt"
	"math"
)

// An estimate is the ratio of two cells' figures.
type estimate struct {
	ratio  float64
	noise  float64 // the standard error, as a fraction of the ratio; 0 after a single round
	rounds int     // 0 unless both cells were measured
}

// divide estimates the ratio of two cells of one trial. It divides their figures round by round, so
// that a change of the host's speed between rounds cancels out, and takes the geometric mean.
func (r *report) divide(of func(sample) float64, c, base cell) estimate {
	rounds := min(len(r.samples[c]), len(r.samples[base]))
	if rounds == 0 || c == base {
		return estimate{}
	}
	n := float64(rounds)
	logs := make([]float64, rounds)
	var mean float64
	for i := range logs {
		logs[i] = math.Log(of(r.samples[c][i]) / of(r.samples[base][i]))
		mean += logs[i] / n
	}
	var squares float64
	for _, l := range logs {
		squares += (l - mean) * (l - mean)
	}
	variance := squares / max(n-1, 1)
	return estimate{ratio: math.Exp(mean), noise: math.Sqrt(variance / n), rounds: rounds}
}

// String formats the ratio with its standard error, as far as they are known.
func (e estimate) String() string {
	switch e.rounds {
	case 0:
		return ""
	case 1:
		return number(e.ratio)
	}
	return fmt.Sprintf("%s ± %.0f %%", number(e.ratio), 100*e.noise)
}

// relative formats the ratio of two cells' figures, or returns "" unless both were measured.
func (r *report) relative(of func(sample) float64, c, base cell) string {
	return r.divide(of, c, base).String()
}

// typicalError returns the median of the estimates' standard errors, in percent.
func typicalError(estimates []estimate) float64 {
	return 100 * median(each(estimates, func(e estimate) float64 { return e.noise }))
}
