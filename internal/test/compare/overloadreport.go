//go:build linux

package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const overloadChartFile = "overload.svg"

type overloadReport struct {
	options
	host   string
	points []point // by client, and then by load
}

func percent(share float64) string {
	return strings.TrimSuffix(fmt.Sprintf("%.1f", 100*share), ".0") + " %"
}

func (r *overloadReport) markdown() string {
	var b strings.Builder
	capacities := each(r.points, func(p point) float64 { return p.capacity })
	fmt.Fprintf(&b, "- Host: %s.\n", r.host)
	fmt.Fprintf(&b, "- Run: %s, %v for each row. The slow method's capacity was %.0f to %.0f calls a second.\n",
		time.Now().Format(time.DateOnly), r.duration, slices.Min(capacities), slices.Max(capacities))
	fmt.Fprintf(&b, "\n![Acknowledged calls against offered load, for each client](%s)\n", overloadChartFile)
	// The chart shows the lower loads. A run without a page has no chart.
	rows := slices.DeleteFunc(slices.Clone(r.points), func(p point) bool {
		inChart := r.page != "" && p.load < slices.Max(loads)
		return inChart && p.isResult() && len(p.misses()) == 0
	})
	writeTable(&b, "Rates are multiples of the capacity. **Bold** marks a row that misses a requirement:", 1,
		[]string{"client", "offered", "acknowledged", "refused", "outcome unknown", "cheap calls that succeed", "their p99, ms"},
		each(rows, func(p point) []string {
			name := p.client
			if len(p.misses()) > 0 {
				name = "**" + name + "**"
			}
			if !p.isResult() {
				return []string{name, fmt.Sprintf("no result at %g", p.load), "", "", "", "", ""}
			}
			return []string{name, fmt.Sprintf("%.1f", p.offered), fmt.Sprintf("%.2f", p.acknowledged),
				percent(p.refused), percent(p.unknown), percent(p.cheap), number(1e3 * p.cheapP99)}
		}))
	return b.String()
}

// chart draws acknowledged calls against offered load as SVG, with one line per client.
func (r *overloadReport) chart() string {
	const left, right, top, bottom = 60, 500, 44, 284
	styles := []string{
		`stroke="#0072b2"`, `stroke="#d55e00" stroke-dasharray="10 4"`,
		`stroke="#009e73" stroke-dasharray="5 4"`, `stroke="#cc79a7" stroke-dasharray="2 3"`,
	}
	lowest, highest := loads[0], loads[len(loads)-1]
	ceiling := max(1.2, slices.Max(each(r.points, func(p point) float64 { return p.acknowledged })))
	x := func(load float64) float64 { return left + (right-left)*math.Log(load/lowest)/math.Log(highest/lowest) }
	y := func(rate float64) float64 { return bottom - (bottom-top)*rate/ceiling }
	at := func(load, rate float64) string { return fmt.Sprintf("%.1f,%.1f", x(load), y(rate)) }

	b := newSVG(660, 340)
	b.text(left, 22, "start", "Acknowledged calls ÷ capacity (higher is better)")
	b.text((left+right)/2, bottom+42, "middle", "offered calls ÷ capacity (log scale)")
	for tenths := 0; tenths <= 12; tenths += 2 {
		rate := float64(tenths) / 10
		b.line(at(lowest, rate)+" "+at(highest, rate), `stroke="#ddd"`)
		b.text(left-8, y(rate)+4, "end", fmt.Sprintf("%.1f", rate))
	}
	for _, load := range loads {
		b.text(x(load), bottom+20, "middle", fmt.Sprint(load))
	}
	b.line(at(overloadMin, acknowledgedMin)+" "+at(highest, acknowledgedMin), `stroke="#555"`)
	b.text(right, y(acknowledgedMin)+16, "end", "required")
	for i, client := range slices.Compact(each(r.points, func(p point) string { return p.client })) {
		var points []string
		for _, p := range r.points {
			if p.client == client && p.isResult() {
				points = append(points, at(p.offered, p.acknowledged))
			}
		}
		style, legend := styles[i]+` stroke-width="2.5"`, float64(top+20+22*i)
		b.line(strings.Join(points, " "), style)
		b.line(fmt.Sprintf("%d,%.0f %d,%.0f", right+24, legend, right+56, legend), style)
		b.text(right+64, legend+4, "start", client)
	}
	return b.end()
}

// write updates the page and the chart next to it, if the options name a page.
func (r *overloadReport) write() error {
	if r.page == "" {
		return nil
	}
	if err := replaceGenerated(r.page, "overload", r.markdown()); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(filepath.Dir(r.page), overloadChartFile), []byte(r.chart()), 0o644)
}
