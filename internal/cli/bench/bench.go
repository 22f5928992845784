// Package bench is the load generator for `syncsh bench`. It keeps several calls in flight
// on each of many connections, records a latency histogram, and finally checks that every
// acknowledged call was applied exactly once.
//
// The client often shares a host with the nodes it measures, so it must be cheap. Each call
// is issued from the previous call's callback, which costs two goroutines per connection
// and no allocations per call.
package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Defaults and limits for Options.
const (
	ClientsDefault  = 64
	ClientsMax      = 4096
	PipelineDefault = 16
	PipelineMax     = 4096
	DurationDefault = 10 * time.Second

	// Latencies are in microseconds, to three significant digits, up to latencyMax.
	latencyMax    = int64(10 * time.Minute / time.Microsecond)
	latencyDigits = 3
	// pauseRefused is the delay before a rejected call is sent again. Without it, the
	// benchmark would spin while there is no leader.
	pauseRefused = 10 * time.Millisecond
)

// ErrCheck is returned when the counter's growth does not match the acknowledged calls.
var ErrCheck = errors.New("bench: acknowledged calls and the object's value do not match")

// ErrNothing is returned when no call succeeded. Run wraps it with a failed call's error.
var ErrNothing = errors.New("bench: no call succeeded")

// ErrIncomplete is returned, wrapped with the cause, when the cluster does not serve a read
// after the run.
var ErrIncomplete = errors.New("bench: the final check could not be made")

// ErrOptions is returned, wrapped, for invalid Options.
var ErrOptions = errors.New("bench: invalid options")

// Options configures a run.
type Options struct {
	client.Config // client i starts with address i mod len(Addrs)
	Object        string
	Method        string // replicated or query
	Args          []any
	Clients       int  // connections
	Pipeline      int  // calls in flight per connection
	HTTP          bool // send HTTP batches of Pipeline calls; requires a cluster without a key
	Duration      time.Duration
	Progress      func(Progress) // called several times a second, unless nil
	Warn          func(string)   // receives warnings, unless nil
}

// Progress is a periodic update on a run.
type Progress struct {
	Elapsed      time.Duration
	Acknowledged uint64  // total since the start
	PerSecond    float64 // since the last Progress
	Errors       uint64  // total since the start
}

const progressPeriod = 200 * time.Millisecond

func (o *Options) check() error {
	if o.Timeout == 0 {
		o.Timeout = client.DefaultTimeout
	}
	switch {
	case o.Clients < 1 || o.Clients > ClientsMax:
		return fmt.Errorf("%w: --clients %d: must be between 1 and %d", ErrOptions, o.Clients, ClientsMax)
	case o.Pipeline < 1 || o.Pipeline > PipelineMax:
		return fmt.Errorf("%w: --pipeline %d: must be between 1 and %d", ErrOptions, o.Pipeline, PipelineMax)
	case o.Duration <= 0:
		return fmt.Errorf("%w: --duration %v: must be positive", ErrOptions, o.Duration)
	case o.Timeout < 0:
		return fmt.Errorf("%w: --timeout %v: must be positive", ErrOptions, o.Timeout)
	case o.HTTP && (o.User != "" || o.KeyFile != ""):
		return fmt.Errorf("%w: --http requires a cluster without a key", ErrOptions)
	case len(o.Addrs) == 0:
		return fmt.Errorf("%w: no address", ErrOptions)
	}
	return nil
}

// Run generates load until o.Duration has elapsed or ctx is done. It returns a report if
// the error is nil, ErrCheck, ErrNothing or ErrIncomplete.
func Run(ctx context.Context, o Options) (*Report, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	r := &run{o: o}
	defer r.close()
	if err := r.connect(ctx); err != nil {
		return nil, err
	}
	if err := r.prepare(ctx); err != nil {
		return nil, err
	}
	before, skip, err := r.value(ctx)
	if code := client.CodeOf(err); code.Retry() != command.Never {
		return nil, err
	} else if err != nil { // the object has no such query, or the user may not use it
		skip = fmt.Sprintf("%s.get: %v", o.Object, err)
	}
	report := r.load(ctx)
	report.Check, report.CheckDetail = CheckSkipped, skip
	if last := r.lastError(); report.Acknowledged == 0 && last != nil {
		report.CheckDetail = "no call succeeded"
		return report, fmt.Errorf("%w: %w", ErrNothing, last)
	}
	// Check the acknowledged calls even after an interrupt.
	if err := r.finalCheck(context.WithoutCancel(ctx), report, before, skip != ""); err != nil {
		report.Check, report.CheckDetail = CheckIncomplete, err.Error()
		return report, fmt.Errorf("%w: %w", ErrIncomplete, err)
	}
	if o.Warn != nil {
		r.warnOfFullNodes(ctx)
	}
	if report.Check == CheckFailed {
		return report, fmt.Errorf("%w: %s", ErrCheck, report.CheckDetail)
	}
	return report, nil
}

// finalCheck compares the counter with the acknowledged calls. If that is skipped, it still
// makes a read, because figures from a cluster that has died are no measurement.
func (r *run) finalCheck(ctx context.Context, report *Report, before float64, skipped bool) error {
	if skipped {
		_, err := r.workers[0].c.Describe(ctx)
		return err
	}
	after, skip, err := r.value(ctx)
	switch {
	case err != nil:
		return err
	case skip != "" && before+r.step*float64(report.Acknowledged+report.Unknown) >= exactMax: // our own calls took it out of range
		report.CheckDetail = "value after the run: " + skip
	case skip != "":
		report.Check, report.CheckDetail = CheckFailed, "value after the run: "+skip+"; did another client change it?"
	default:
		report.compare(before, after, r.step)
	}
	return nil
}

type run struct {
	o       Options
	op      wire.Op
	payload []byte
	step    float64 // counter increment per call; 0 if unknown
	workers []*worker
	started time.Time
	stopped atomic.Bool
	open    sync.WaitGroup // calls in flight
}

// A worker is one connection. Nearly all its callbacks run on the client's reader
// goroutine, so mu is rarely contended.
type worker struct {
	r *run
	c *client.Client

	mu       sync.Mutex
	latency  *hdrhistogram.Histogram
	acked    uint64
	inWindow uint64 // calls acknowledged within Options.Duration
	unknown  uint64
	errors   map[client.Code]uint64
	last     error
}

// A slot keeps one call of a worker's pipeline in flight.
type slot struct {
	w     *worker
	began time.Duration
	done  func(command.Result, error) // bound once, to avoid allocating a closure per call
}

func (r *run) connect(ctx context.Context) error {
	for i := range r.o.Clients {
		at := i % len(r.o.Addrs)
		conf := r.o.Config
		conf.Addrs, conf.Name = append(slices.Clone(r.o.Addrs[at:]), r.o.Addrs[:at]...), "bench"
		c, err := client.Dial(ctx, conf)
		if err != nil {
			return err
		}
		r.workers = append(r.workers, &worker{
			r: r, c: c, latency: hdrhistogram.New(1, latencyMax, latencyDigits), errors: map[client.Code]uint64{},
		})
	}
	return nil
}

// warnOfFullNodes warns of each node that has too many clients. Its surplus clients keep reconnecting,
// so they add little load, but get no errors.
func (r *run) warnOfFullNodes(ctx context.Context) {
	isFull := func(a client.Alarm) bool { return a.Name == wire.AlarmTooManyClients }
	for _, w := range r.workers[:min(len(r.workers), len(r.o.Addrs))] {
		if s, err := w.c.NodeStatus(ctx); err == nil && slices.ContainsFunc(s.Alarms, isFull) {
			r.o.Warn(fmt.Sprintf("%s has the alarm %s, so fewer than %d clients may have been connected at once", s.Name, wire.AlarmTooManyClients, r.o.Clients))
		}
	}
}

func (r *run) close() {
	for _, w := range r.workers {
		w.c.Close()
	}
}

func (r *run) prepare(ctx context.Context) error {
	d, err := r.workers[0].c.Describe(ctx)
	if err != nil {
		return err
	}
	object, ok := d.Object(r.o.Object)
	if !ok {
		return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("no object %q is deployed", r.o.Object)}
	}
	method, ok := object.Method(r.o.Method)
	if !ok {
		return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("%s has no method %q", r.o.Object, r.o.Method)}
	}
	args, err := client.EncodeArgs(r.o.Args...)
	if err != nil {
		return err
	}
	switch method.Kind {
	case command.Replicated:
		r.op, r.payload = wire.OpPropose, command.AppendCall(nil, 0, 0, r.o.Object, r.o.Method, args)
	case command.QueryOnly:
		r.op, r.payload = wire.OpQuery, command.AppendQuery(nil, r.o.Object, r.o.Method, args)
	default:
		return &client.Error{Code: client.CodeBadArgument, Message: fmt.Sprintf("%s.%s is a %v method, which runs in the client", r.o.Object, r.o.Method, method.Kind)}
	}
	r.step = step(r.o)
	return nil
}

// step returns how much each call adds to the counter: 1 for inc(), n for inc(n), and 0 if
// the amount is unknown.
func step(o Options) float64 {
	if o.Method != "inc" || len(o.Args) > 1 {
		return 0
	}
	if len(o.Args) == 0 {
		return 1
	}
	n, ok := number(o.Args[0])
	if !ok || n <= 0 || !exact(n) {
		return 0
	}
	return n
}

// exactMax is the end of the range in which float64 represents every integer.
const exactMax = 1 << 53

// exact reports whether n is an integer that float64 represents exactly. Rounding would
// make the final check fail spuriously.
func exact(n float64) bool { return n == math.Trunc(n) && math.Abs(n) <= exactMax }

func number(v any) (float64, bool) {
	switch v := v.(type) {
	case int:
		return float64(v), true
	case int64:
		return float64(v), true
	case float64:
		return v, true
	}
	return 0, false
}

// value reads the counter. If the final check must be skipped, skip gives the reason.
func (r *run) value(ctx context.Context) (v float64, skip string, err error) {
	if r.step == 0 {
		return 0, fmt.Sprintf("%s.%s is not an 'inc' call with a positive integer step", r.o.Object, r.o.Method), nil
	}
	values, err := r.workers[0].c.Query(ctx, r.o.Object, "get")
	if err != nil {
		return 0, "", err
	}
	if len(values) == 1 {
		n, ok := number(values[0])
		if ok && exact(n) {
			return n, "", nil
		}
		if ok {
			return 0, fmt.Sprintf("%s.get returns %v, which can't be incremented exactly", r.o.Object, n), nil
		}
	}
	return 0, fmt.Sprintf("%s.get does not return a single number", r.o.Object), nil
}

func (r *run) load(ctx context.Context) *Report {
	ctx, cancel := context.WithTimeout(ctx, r.o.Duration)
	defer cancel()
	r.started = time.Now()
	transport := &http.Transport{MaxIdleConnsPerHost: r.o.Clients}
	defer transport.CloseIdleConnections()
	for i, w := range r.workers {
		if r.o.HTTP {
			r.open.Add(1)
			go w.post(context.WithoutCancel(ctx), r.o.Addrs[i%len(r.o.Addrs)], transport)
			continue
		}
		for range r.o.Pipeline {
			s := &slot{w: w}
			s.done = s.ended
			r.open.Add(1)
			s.issue(0)
		}
	}
	r.watch(ctx)
	r.stopped.Store(true)
	window := time.Since(r.started)
	r.open.Wait()
	return r.report(window)
}

func (s *slot) issue(now time.Duration) {
	s.began = now
	s.w.c.Do(s.w.r.op, client.Linearizable, 0, s.w.r.payload, s.done)
}

// ended records a response and issues the next call.
func (s *slot) ended(_ command.Result, err error) {
	w := s.w
	now := time.Since(w.r.started)
	stopped := w.r.stopped.Load()
	code := client.CodeOf(err)
	w.mu.Lock()
	if code == client.CodeOK {
		w.acked++
		if !stopped {
			w.inWindow++
		}
		_ = w.latency.RecordValue(min(int64((now-s.began)/time.Microsecond), latencyMax)) // min keeps the value in range
	} else {
		w.errors[code]++
		w.last = err
		if code.Outcome() == command.Unknown {
			w.unknown++
		}
	}
	w.mu.Unlock()
	switch {
	case stopped || code == client.CodeClosed:
		w.r.open.Done()
	case code.Outcome() != command.Nothing:
		s.issue(now)
	default:
		time.AfterFunc(pauseRefused, func() { s.issue(time.Since(w.r.started)) })
	}
}

// lastError returns the last error of any one worker, or nil if no call has failed.
func (r *run) lastError() error {
	for _, w := range r.workers {
		w.mu.Lock()
		err := w.last
		w.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) watch(ctx context.Context) {
	if r.o.Progress == nil {
		<-ctx.Done()
		return
	}
	tick := time.NewTicker(progressPeriod)
	defer tick.Stop()
	var last Progress
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := Progress{Elapsed: time.Since(r.started)}
		for _, w := range r.workers {
			w.mu.Lock()
			now.Acknowledged += w.acked
			for _, e := range w.errors {
				now.Errors += e
			}
			w.mu.Unlock()
		}
		now.PerSecond = float64(now.Acknowledged-last.Acknowledged) / (now.Elapsed - last.Elapsed).Seconds()
		r.o.Progress(now)
		last = now
	}
}
