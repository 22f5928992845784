//go:build linux

package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// colours has one colour per pair of systems, from the colour-blind-safe Okabe-Ito palette.
var colours = []string{"#0072b2", "#d55e00", "#009e73"}

// panels are the workloads that have a row for each number in inFlight.
var panels = []workload{counter, read}

// chart draws throughput against requests in flight as SVG, with one panel per workload on
// a shared logarithmic axis. Each syncsh configuration is a solid line, and the system it
// is compared with is a dashed line of the same colour.
func (r *report) chart() string {
	const (
		width, height     = 900, 440
		left, top, bottom = 80, 60, 330
		panel, gap, inset = 380, 40, 40
	)
	low, high := math.Inf(1), math.Inf(-1) // the axis range, as exponents of ten
	for c := range r.samples {
		if c.setup != "" || !slices.Contains(panels, c.workload) {
			continue
		}
		low, high = min(low, math.Floor(math.Log10(r.rate(c)))), max(high, math.Floor(math.Log10(r.rate(c)))+1)
	}
	y := func(power float64) float64 { return bottom - (bottom-top)*(power-low)/(high-low) }

	b := newSVG(width, height)
	style := func(i int) string {
		return fmt.Sprintf(`stroke="%s" stroke-width="2.5" stroke-dasharray="%s"`, colours[i/2], []string{"none", "6 4"}[i%2])
	}
	b.text(left, 22, "start", "Operations per second (log scale, higher is better)")
	for power := low; power <= high; power++ {
		b.text(left-8, y(power)+4, "end", number(math.Pow(10, power)))
	}
	for p, w := range panels {
		x0 := float64(left + p*(panel+gap))
		x := func(i int) float64 { return x0 + inset + float64(i*(panel-2*inset)/(len(inFlight)-1)) }
		b.text(x0+panel/2, top-12, "middle", string(w))
		b.text(x0+panel/2, bottom+38, "middle", "requests in flight")
		for power := low; power <= high; power++ {
			b.line(fmt.Sprintf("%.0f,%.1f %.0f,%.1f", x0, y(power), x0+panel, y(power)), `stroke="#ddd"`)
		}
		for i, n := range inFlight {
			b.text(x(i), bottom+18, "middle", thousands(n))
		}
		for j, s := range systems {
			if !r.measured(s) || !s.has(w) {
				continue
			}
			var points []string
			for i, n := range inFlight {
				points = append(points, fmt.Sprintf("%.0f,%.1f", x(i), y(math.Log10(r.rate(cell{system: s, row: row{w, n}})))))
			}
			b.line(strings.Join(points, " "), style(j))
		}
	}
	for j, s := range systems {
		if r.measured(s) {
			x, y := float64(width/4+j/2*160), float64(bottom+68+j%2*20)
			b.line(fmt.Sprintf("%.0f,%.0f %.0f,%.0f", x, y, x+28, y), style(j))
			b.text(x+36, y+4, "start", string(s))
		}
	}
	return b.end()
}

// An svg is a chart that is being drawn.
type svg struct{ strings.Builder }

func newSVG(width, height int) *svg {
	b := new(svg)
	fmt.Fprintf(b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="13">`+"\n", width, height)
	b.WriteString(`<rect width="100%" height="100%" fill="white"/>` + "\n")
	return b
}

func (b *svg) text(x, y float64, anchor, s string) {
	fmt.Fprintf(b, `<text x="%.0f" y="%.0f" text-anchor="%s">%s</text>`+"\n", x, y, anchor, s)
}

func (b *svg) line(points, style string) {
	fmt.Fprintf(b, `<polyline points="%s" fill="none" %s/>`+"\n", points, style)
}

func (b *svg) end() string { return b.String() + "</svg>\n" }
