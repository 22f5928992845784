package bench

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/syncsh/syncsh/internal/cli/tty"
)

// Values of Report.Check.
const (
	CheckOK      = "ok"
	CheckFailed  = "failed"
	CheckSkipped = "skipped" // the method's effect can't be checked
	// CheckIncomplete means that the cluster did not serve a read after the run.
	CheckIncomplete = "incomplete"
)

// Report is the result of a run, as printed by `syncsh bench --json`.
type Report struct {
	Object         string            `json:"object"`
	Method         string            `json:"method"`
	Clients        int               `json:"clients"`
	Pipeline       int               `json:"pipeline"`
	Seconds        float64           `json:"seconds"`
	CallsPerSecond float64           `json:"calls_per_second"` // counts only calls acknowledged within Seconds
	Latency        Latency           `json:"latency_us"`
	Errors         map[string]uint64 `json:"errors"` // by code
	Check          string            `json:"check"`  // ok, failed, skipped, incomplete
	CheckDetail    string            `json:"check_detail,omitempty"`
	Acknowledged   uint64            `json:"acknowledged"` // includes calls that finished after Seconds
	Grew           float64           `json:"grew"`         // the counter's growth, in calls
	Unknown        uint64            `json:"unknown"`      // calls with an unknown outcome

	step float64 // what one call adds to the counter
}

// Latency summarises the latency of acknowledged calls, in microseconds.
type Latency struct {
	Mean float64 `json:"mean"`
	P50  int64   `json:"p50"`
	P90  int64   `json:"p90"`
	P99  int64   `json:"p99"`
	P999 int64   `json:"p99_9"`
	Max  int64   `json:"max"`
}

// report merges the workers' results. It must be called after all calls have finished.
func (r *run) report(window time.Duration) *Report {
	out := &Report{
		Object: r.o.Object, Method: r.o.Method, Clients: r.o.Clients, Pipeline: r.o.Pipeline,
		Seconds: window.Seconds(), Errors: map[string]uint64{},
	}
	all := hdrhistogram.New(1, latencyMax, latencyDigits)
	inWindow := uint64(0)
	for _, w := range r.workers {
		w.mu.Lock()
		all.Merge(w.latency)
		inWindow += w.inWindow
		out.Acknowledged += w.acked
		out.Unknown += w.unknown
		for code, n := range w.errors {
			out.Errors[code.String()] += n
		}
		w.mu.Unlock()
	}
	out.CallsPerSecond = float64(inWindow) / out.Seconds
	out.Latency = Latency{
		Mean: all.Mean(), P50: all.ValueAtQuantile(50), P90: all.ValueAtQuantile(90),
		P99: all.ValueAtQuantile(99), P999: all.ValueAtQuantile(99.9), Max: all.Max(),
	}
	return out
}

// compare checks the counter's growth against the acknowledged calls. Calls with an unknown
// outcome may or may not have been applied.
func (r *Report) compare(before, after, step float64) {
	r.Grew, r.step = (after-before)/step, step
	least, most := float64(r.Acknowledged), float64(r.Acknowledged+r.Unknown)
	r.Check, r.CheckDetail = CheckOK, ""
	if !(r.Grew >= least && r.Grew <= most) {
		r.Check = CheckFailed
		r.CheckDetail = fmt.Sprintf("%s and %d with an unknown outcome, but the value grew by %s; did another client change it?",
			tty.Count(int(r.Acknowledged), "acknowledged call"), r.Unknown, r.grewText())
	}
}

// WriteText writes the report as a table.
func (r *Report) WriteText(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	line := func(name, format string, args ...any) { fmt.Fprintf(t, name+"\t"+format+"\n", args...) }
	line("call", "%s.%s", r.Object, r.Method)
	line("load", "%s x %d in flight, %.1f s", tty.Count(r.Clients, "client"), r.Pipeline, r.Seconds)
	line("calls/s", "%.0f", r.CallsPerSecond)
	for _, q := range []struct {
		name string
		us   int64
	}{{"p50", r.Latency.P50}, {"p90", r.Latency.P90}, {"p99", r.Latency.P99}, {"p99.9", r.Latency.P999}, {"max", r.Latency.Max}} {
		if r.Acknowledged == 0 {
			line(q.name, "-")
			continue
		}
		line(q.name, "%.3f ms", float64(q.us)/1000)
	}
	line("errors", "%s", r.errorsText())
	switch {
	case r.step == 0: // nothing was compared
		line("check", "%s: %s", r.Check, r.CheckDetail)
	default:
		line("check", "%s: %d acknowledged, grew by %s, %d unknown", r.Check, r.Acknowledged, r.grewText(), r.Unknown)
	}
	return t.Flush()
}

// grewText formats the growth as a multiple of the step and without an exponent, for comparison
// with the call counts.
func (r *Report) grewText() string {
	calls := strconv.FormatFloat(r.Grew, 'f', -1, 64)
	if r.step == 1 {
		return calls
	}
	return fmt.Sprintf("%s x %v", calls, r.step)
}

func (r *Report) errorsText() string {
	if len(r.Errors) == 0 {
		return "none"
	}
	var out []string
	for code, n := range r.Errors {
		out = append(out, fmt.Sprintf("%s %d", code, n))
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}
