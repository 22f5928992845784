//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/client"
)

// The overload benchmark calls a slow method at multiples of its capacity, and a cheap one beside it.

// loads are those multiples.
var loads = []float64{0.5, 1, 3, 10}

const (
	callTimeout = 2 * time.Second
	cheapRate   = 20 // calls per second

	// The probe is a timer that does a part of the slow method's work.
	probeRate  = 4 // calls per second
	probeParts = 4 // so many of them equal one slow call

	// The requirements, at a load of overloadMin or more:
	overloadMin     = 3
	acknowledgedMin = 0.8  // of the capacity
	unknownMax      = 0.02 // of the slow calls
	cheapMin        = 0.99 // of the cheap calls succeed

	// A point is a result only if it has offered its load:
	startedMin   = 0.95 // of the scheduled calls; otherwise the generator is too slow
	loadErrorMax = 0.15 // of the intended load; otherwise the capacity has changed meanwhile
	attemptsMax  = 4    // to get a result
)

// A point is the result of one client at one load.
type point struct {
	client   string
	load     float64
	capacity float64 // calls per second
	keptUp   bool    // the generator started its calls on schedule

	offered, acknowledged float64 // rates of slow calls, divided by the capacity
	refused, unknown      float64 // shares of the slow calls
	cheap                 float64 // share of the cheap calls that succeeded
	cheapP99              float64 // their latency in seconds
}

// newPoint evaluates the outcomes of an offer. The rate of acknowledgements omits the first timeout,
// during which no call is late yet, and the time after the last call has started.
func newPoint(client string, load, capacity float64, o offer, got outcomes) point {
	p := point{client: client, load: load, capacity: capacity}
	p.keptUp = float64(len(got.Slow)) >= startedMin*o.SlowRate*o.Seconds
	steady := count(got.Slow, func(c outcome) bool { return c.acknowledged() && c.Ended >= o.Timeout && c.Ended < o.Seconds })
	p.offered = float64(len(got.Slow)) / o.Seconds / p.capacity
	p.acknowledged = float64(steady) / (o.Seconds - o.Timeout) / p.capacity
	p.unknown = share(got.Slow, outcome.unknown)
	p.refused = share(got.Slow, func(c outcome) bool { return !c.acknowledged() && !c.unknown() })
	p.cheap = share(got.Cheap, outcome.acknowledged)
	latencies := slices.Sorted(slices.Values(each(got.Cheap, func(c outcome) float64 { return c.Ended - c.Sent })))
	p.cheapP99 = latencies[len(latencies)*99/100]
	return p
}

func count(calls []outcome, matches func(outcome) bool) (n int) {
	for _, c := range calls {
		if matches(c) {
			n++
		}
	}
	return n
}

func share(calls []outcome, matches func(outcome) bool) float64 {
	return float64(count(calls, matches)) / float64(len(calls))
}

// isResult reports whether the intended load was offered.
func (p point) isResult() bool {
	return p.keptUp && math.Abs(p.offered/p.load-1) <= loadErrorMax
}

// misses returns the requirements that p doesn't meet, or why it is no result.
func (p point) misses() (errs []error) {
	if !p.isResult() {
		cause := "the capacity changed meanwhile; use an idle host"
		if !p.keptUp {
			cause = "the generator fell behind; raise -loops"
		}
		return []error{fmt.Errorf("%s at %g times the capacity: no result: offered %.1f times, because %s", p.client, p.load, p.offered, cause)}
	}
	require := func(met bool, format string, args ...any) {
		if !met && p.load >= overloadMin {
			errs = append(errs, fmt.Errorf("%s at %g times the capacity: %s", p.client, p.load, fmt.Sprintf(format, args...)))
		}
	}
	require(p.acknowledged >= acknowledgedMin, "%.2f of the capacity was acknowledged, required %g", p.acknowledged, acknowledgedMin)
	require(p.unknown < unknownMax, "%s of the outcomes are unknown, required under %s", percent(p.unknown), percent(unknownMax))
	require(p.cheap >= cheapMin, "%s of the cheap calls succeeded, required %s", percent(p.cheap), percent(cheapMin))
	return errs
}

// overloadBench is one node with workloads/work.lua.
type overloadBench struct {
	*testbed
	node *client.Client
	addr string

	expected float64 // the capacity before the next point, which sets its rate of calls
}

// runOverload measures the selected points, writes the report and checks the requirements.
func (t *testbed) runOverload() error {
	r := &overloadReport{options: t.options, host: describeHost(t.dir)}
	node, addr, err := t.startSyncsh("work", "work", 1, "fsync")
	if err != nil {
		return err
	}
	defer node.Close()
	if err := node.SetSetting(t.ctx, "instructions", float64(10*t.loops+1e6)); err != nil {
		return err
	}
	b := &overloadBench{testbed: t, node: node, addr: addr}
	if _, err := node.Call(t.ctx, "work", "probe", t.loops/probeParts, 1.0/probeRate); err != nil {
		return err
	}
	if err := b.estimateCapacity(); err != nil {
		return err
	}
	for _, c := range []struct {
		name    string
		prepare func(addr string) (generator, error)
	}{
		{"Go", func(string) (generator, error) { return t.offerNative, nil }},
		{"plain HTTP", func(string) (generator, error) { return t.offerHTTP, nil }},
		{"Python", t.pythonGenerator},
		{"TypeScript", t.typeScriptGenerator},
	} {
		if !t.systems.MatchString(c.name) {
			continue
		}
		generate, err := c.prepare(addr)
		if err != nil {
			return err
		}
		for _, load := range loads {
			if !t.rows.MatchString(fmt.Sprint(load)) {
				continue
			}
			p, err := firstResult(func() (point, error) { return b.measure(c.name, load, generate) })
			if err != nil {
				return fmt.Errorf("%s at %g times the capacity: %w", c.name, load, err)
			}
			r.points = append(r.points, p)
		}
	}
	if len(r.points) == 0 {
		return errors.New("-rows and -systems select nothing")
	}
	fmt.Print(r.markdown())
	return errors.Join(r.write(), errors.Join(slices.Concat(each(r.points, point.misses)...)...))
}

// firstResult repeats a measurement until it has offered its load. One that misses a requirement is
// not repeated.
func firstResult(measure func() (point, error)) (point, error) {
	for attempt := 1; ; attempt++ {
		p, err := measure()
		if err != nil || p.isResult() || attempt == attemptsMax {
			return p, err
		}
		log.Printf("%s offered %.1f times the capacity instead of %g; repeating it", p.client, p.offered, p.load)
	}
}

// measure offers one load, and checks that the callers were told the truth. The host's speed changes
// within seconds, so the point's capacity comes from the probe's calls during the point.
func (b *overloadBench) measure(name string, load float64, generate generator) (point, error) {
	expected := b.expected
	before, err := b.workDone()
	if err != nil {
		return point{}, err
	}
	o := offer{Addr: b.addr, Loops: b.loops, SlowRate: load * expected, CheapRate: cheapRate, Seconds: b.duration.Seconds(), Timeout: callTimeout.Seconds()}
	got, err := generate(o)
	if err != nil {
		return point{}, err
	}
	after, err := b.workDone()
	if err != nil {
		return point{}, err
	}
	ran := int(after.calls - before.calls)
	acknowledged := count(got.Slow, outcome.acknowledged)
	unknown := count(got.Slow, outcome.unknown)
	if ran < acknowledged || ran > acknowledged+unknown {
		return point{}, fmt.Errorf("%d calls ran, but %d were acknowledged and %d have an unknown outcome", ran, acknowledged, unknown)
	}
	if after.probes == before.probes {
		return point{}, errors.New("the probe did not run")
	}
	p := newPoint(name, load, after.capacitySince(before), o, got)
	if err := b.estimateCapacity(); err != nil {
		return point{}, err
	}
	log.Printf("%s at %g times the capacity: %.2f acknowledged, of %.1f calls a second (before: %.1f, after: %.1f)",
		name, load, p.acknowledged, p.capacity, expected, b.expected)
	if !p.isResult() { // a partly idle core can be slower than the samples' busy one
		b.expected = p.capacity
	}
	return p, nil
}

// work is what the node has done since it started.
type work struct {
	calls        int64 // of the slow method
	probes       uint64
	probeSeconds float64 // in the state machine
}

// capacitySince returns how many slow calls the state machine could have run each second since an earlier time.
func (w work) capacitySince(earlier work) float64 {
	return float64(w.probes-earlier.probes) / probeParts / (w.probeSeconds - earlier.probeSeconds)
}

func (b *overloadBench) workDone() (work, error) {
	value, err := b.node.Get(b.ctx, "work", "count")
	calls, err := integer([]any{value}, err)
	if err != nil {
		return work{}, err
	}
	status, err := b.node.StatusWithCalls(b.ctx)
	if err != nil {
		return work{}, err
	}
	done := work{calls: calls}
	for _, timer := range status.Nodes[0].Calls.Timers { // the probe is the only one
		done.probes += timer.Calls
		done.probeSeconds += timer.Seconds
	}
	return done, nil
}

// estimateCapacity sets b.expected to the median of several samples. A single stall would otherwise
// lower it, and with it the load of the next point.
func (b *overloadBench) estimateCapacity() error {
	samples := make([]float64, 5)
	for i := range samples {
		var err error
		if samples[i], err = b.sampleCapacity(); err != nil {
			return err
		}
	}
	slices.Sort(samples)
	b.expected = samples[len(samples)/2]
	return nil
}

// sampleCapacity returns the slow method's calls per second, with enough in flight to keep the node busy.
func (b *overloadBench) sampleCapacity() (float64, error) {
	const callers, length = 8, 500 * time.Millisecond
	ctx, fail := context.WithCancelCause(b.ctx)
	defer fail(nil)
	var calls atomic.Int64
	var all sync.WaitGroup
	start := time.Now()
	for range callers {
		all.Go(func() {
			for time.Since(start) < length && ctx.Err() == nil {
				if _, err := b.node.Call(ctx, "work", "slow", b.loops); err != nil {
					fail(err)
				}
				calls.Add(1)
			}
		})
	}
	all.Wait()
	return float64(calls.Load()) / time.Since(start).Seconds(), context.Cause(ctx)
}
