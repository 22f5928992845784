package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"math"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// counterNode is a fake node that serves one counter. If overrideResponse is set, it is called for
// each call of inc with the number of that call, and can replace the response.
type counterNode struct {
	value            atomic.Int64
	calls            atomic.Int64
	overrideResponse func(n int64, r wire.Request, b []byte) ([]byte, bool)
	// If onThousandthCall is set, the node runs it on the 1000th call of inc. runLoad uses it to
	// end the benchmark.
	onThousandthCall func()
}

var catalogResult = command.AppendCatalogResult(nil, command.CatalogResult{Objects: []command.Object{{
	Name: "counter", Methods: []command.Method{{Name: "get", Kind: command.QueryOnly}, {Name: "hold", Kind: command.Local}, {Name: "inc", Kind: command.Replicated}, {Name: "reset", Kind: command.Replicated}},
}}})

func (k *counterNode) start(t testing.TB) string {
	n := &wiretest.Node{Handle: k.handle}
	addr, err := n.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Stop)
	return addr
}

func (k *counterNode) handle(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
	switch {
	case r.Op == wire.OpPropose && bytes.Equal(r.Payload, command.AppendOpenPrivate(nil)):
		return appendNumber(b, r.ID, 1)
	case r.Op == wire.OpPropose:
		n := k.calls.Add(1)
		if n == 1000 && k.onThousandthCall != nil {
			k.onThousandthCall()
		}
		if k.overrideResponse != nil {
			if b, ok := k.overrideResponse(n, r, b); ok {
				return b
			}
		}
		return appendNumber(b, r.ID, k.value.Add(1))
	case r.Op == wire.OpQuery && command.QueryKind(r.Payload[1]) == command.Catalog:
		return wire.AppendReply(b, r.ID, command.AppendOK(nil, 1, catalogResult))
	case r.Op == wire.OpQuery:
		return appendNumber(b, r.ID, k.value.Load())
	}
	return wire.AppendReply(b, r.ID, command.AppendError(nil, 0, client.CodeDenied, "", "", nil))
}

// appendNumber appends a complete reply whose result is the number n, without allocating.
func appendNumber(b []byte, id uint64, n int64) []byte {
	b = wire.AppendReply(b, id, nil)
	b = command.AppendOKHead(b, uint64(n))
	return codec.AppendInt(codec.AppendArrayLen(b, 1), n)
}

// runLoad runs the benchmark until the fake node has received a thousand calls, however long that
// takes.
func (k *counterNode) runLoad(t *testing.T, clients, pipeline int) (*Report, error) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	k.onThousandthCall = cancel
	return Run(ctx, Options{Addrs: []string{k.start(t)}, Object: "counter", Method: "inc", Clients: clients, Pipeline: pipeline, Duration: wiretest.Patience})
}

func TestRun(t *testing.T) {
	k := &counterNode{}
	k.value.Store(7)
	r, err := k.runLoad(t, 3, 4)
	if err != nil {
		t.Fatal(err)
	}
	if r.Check != CheckOK || r.Acknowledged == 0 || r.Grew != float64(r.Acknowledged) || r.Unknown != 0 || len(r.Errors) != 0 || r.CallsPerSecond <= 0 {
		t.Errorf("%+v", r)
	}
	if l := r.Latency; l.P50 <= 0 || l.P50 > l.P90 || l.P90 > l.P99 || l.P99 > l.P999 || l.P999 > l.Max {
		t.Errorf("%+v", l)
	}
	var text bytes.Buffer
	if err := r.WriteText(&text); err != nil || !strings.Contains(text.String(), "3 clients x 4 in flight") || !strings.Contains(text.String(), "check    ok: "+strconv.FormatUint(r.Acknowledged, 10)+" acknowledged") {
		t.Errorf("%v\n%s", err, text.String())
	}
	b, err := json.Marshal(r)
	if err != nil || !strings.Contains(string(b), `"check":"ok","acknowledged":`) || !strings.Contains(string(b), `"p99_9":`) {
		t.Errorf("%s, %v", b, err)
	}
}

// The benchmark's final check of the counter fails if the node lost an acknowledged call or applied
// one twice.
func TestCheckFails(t *testing.T) {
	for name, delta := range map[string]int64{"lost": -1, "doubled": +1} {
		t.Run(name, func(t *testing.T) {
			k := &counterNode{}
			k.overrideResponse = func(n int64, r wire.Request, b []byte) ([]byte, bool) {
				if n == 50 {
					k.value.Add(delta)
				}
				return nil, false
			}
			r, err := k.runLoad(t, 2, 2)
			if !errors.Is(err, ErrCheck) || r.Check != CheckFailed || r.Grew != float64(r.Acknowledged)+float64(delta) {
				t.Errorf("%+v, %v", r, err)
			}
		})
	}
}

// If the counter ends at a value that the calls can't explain, the check fails and is not skipped.
func TestUnusableFinalValueFails(t *testing.T) {
	k := &counterNode{}
	k.overrideResponse = func(n int64, r wire.Request, b []byte) ([]byte, bool) {
		if n == 50 {
			k.value.Add(1 << 60)
		}
		return nil, false
	}
	if r, err := k.runLoad(t, 2, 2); !errors.Is(err, ErrCheck) || r.Check != CheckFailed {
		t.Errorf("%+v, %v", r, err)
	}
}

// The report must print the counter's increase with all its digits, even if it is a million or
// more, so that the user can compare it with the number of calls.
func TestReportOfMillions(t *testing.T) {
	r := Report{Acknowledged: 1521949, Unknown: 1}
	for increase, want := range map[float64]string{1521950: "ok: 1521949 acknowledged, grew by 1521950 x 2, 1 unknown", 2521949: "failed: 1521949 acknowledged, grew by 2521949 x 2, 1 unknown"} {
		r.compare(7, 7+2*increase, 2)
		var text bytes.Buffer
		if err := r.WriteText(&text); err != nil || !strings.Contains(text.String(), want) {
			t.Errorf("%v, want %q in\n%s", err, want, text.String())
		}
		if r.Check == CheckFailed && !strings.Contains(r.CheckDetail, "the value grew by 2521949 x 2;") {
			t.Error(r.CheckDetail)
		}
	}
}

// A call without a response may or may not have been applied. The benchmark's final check of the
// counter must pass in both cases.
func TestUnknownIsAllowed(t *testing.T) {
	for name, applied := range map[string]bool{"happened": true, "did not": false} {
		t.Run(name, func(t *testing.T) {
			k := &counterNode{}
			k.overrideResponse = func(n int64, r wire.Request, b []byte) ([]byte, bool) {
				if n%1000 != 10 {
					return nil, false
				}
				if applied {
					k.value.Add(1)
				}
				return b, true
			}
			o := Options{Addrs: []string{k.start(t)}, Timeout: 50 * time.Millisecond, Object: "counter", Method: "inc", Clients: 2, Pipeline: 2}
			for {
				o.Duration = 3 * o.Timeout
				r, err := Run(context.Background(), o)
				if err == nil && r.Check == CheckOK && r.Unknown > 0 && r.Errors["timeout"] == r.Unknown {
					return
				}
				// On a busy host, requests that the node does answer may time out too. Run the
				// benchmark again with a longer timeout.
				if o.Timeout *= 2; o.Timeout > time.Minute || (r != nil && r.Check == CheckFailed) {
					t.Fatalf("%+v, %v", r, err)
				}
			}
		})
	}
}

func TestErrorsAreCounted(t *testing.T) {
	k := &counterNode{}
	k.overrideResponse = func(n int64, r wire.Request, b []byte) ([]byte, bool) {
		if n%3 != 0 {
			return nil, false
		}
		return wire.AppendReply(b, r.ID, command.AppendError(nil, 0, client.CodeOverloaded, "full", "", nil)), true
	}
	r, err := k.runLoad(t, 2, 2)
	if err != nil || r.Check != CheckOK || r.Errors["overloaded"] == 0 || r.Unknown != 0 {
		t.Errorf("%+v, %v", r, err)
	}
	if text := r.errorsText(); !strings.HasPrefix(text, "overloaded ") {
		t.Error(text)
	}
}

// A run in which no call succeeded must not be reported as a valid measurement.
func TestNothingSucceeded(t *testing.T) {
	k := &counterNode{overrideResponse: func(_ int64, r wire.Request, b []byte) ([]byte, bool) {
		return wire.AppendReply(b, r.ID, command.AppendError(nil, 0, client.CodeScript, "boom", "", nil)), true
	}}
	report, err := Run(t.Context(), Options{Addrs: []string{k.start(t)}, Object: "counter", Method: "inc", Clients: 2, Pipeline: 2, Duration: 20 * time.Millisecond})
	if !errors.Is(err, ErrNothing) || client.CodeOf(err) != client.CodeScript {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := report.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(text.String(), "p50      -\n") {
		t.Errorf("latencies of no call:\n%s", text.String())
	}
}

func TestCheckSkipped(t *testing.T) {
	k := &counterNode{}
	addr := k.start(t)
	for _, o := range []Options{{Method: "get"}, {Method: "reset"}, {Method: "inc", Args: []any{"x"}}, {Method: "inc", Args: []any{1, 2}}, {Method: "inc", Args: []any{-1}}, {Method: "inc", Args: []any{0.1}}} {
		o.Addrs, o.Object, o.Duration = []string{addr}, "counter", 20*time.Millisecond
		o.Clients, o.Pipeline = ClientsDefault, PipelineDefault
		r, err := Run(context.Background(), o)
		if err != nil || r.Check != CheckSkipped || !strings.Contains(r.CheckDetail, "is not an 'inc' call with a positive integer step") || r.Acknowledged == 0 {
			t.Errorf("%s%v: %+v, %v", o.Method, o.Args, r, err)
		}
	}
}

// Above 2^53, a float64 counter can't be incremented exactly. The counter's increase then can't be
// compared with the number of calls, so the benchmark skips that check.
func TestCheckSkippedWhereRounded(t *testing.T) {
	k := &counterNode{}
	k.value.Store(1<<53 + 2)
	r, err := Run(context.Background(), Options{Addrs: []string{k.start(t)}, Object: "counter", Method: "inc", Clients: 1, Pipeline: 1, Duration: 20 * time.Millisecond})
	if err != nil || r.Check != CheckSkipped || !strings.Contains(r.CheckDetail, "which can't be incremented exactly") {
		t.Errorf("%+v, %v", r, err)
	}
	for n, want := range map[float64]bool{0: true, -3: true, 1 << 53: true, 0.1: false, 1259369.2: false, 1<<53 + 2: false, math.Inf(1): false} {
		if exact(n) != want {
			t.Errorf("%v: want %v", n, want)
		}
	}
}

func TestBadOptions(t *testing.T) {
	addr, nobody := (&counterNode{}).start(t), wiretest.Addrs(t, 1)[0]
	for _, c := range []struct {
		o    Options
		code client.Code
		want string
	}{
		{Options{Addrs: []string{addr}, Object: "nobody", Method: "inc"}, client.CodeNotFound, `no object "nobody"`},
		{Options{Addrs: []string{addr}, Object: "counter", Method: "nothing"}, client.CodeNotFound, `counter has no method "nothing"`},
		{Options{Addrs: []string{addr}, Object: "counter", Method: "hold"}, client.CodeBadArgument, "local method"},
		{Options{Addrs: []string{addr}, Object: "counter", Method: "inc", Args: []any{func() {}}}, client.CodeBadArgument, "argument 1"},
		{Options{Addrs: []string{nobody}}, client.CodeNoLeader, nobody + ": connection refused"},
	} {
		c.o.Clients, c.o.Pipeline, c.o.Duration = 1, 1, time.Second
		_, err := Run(context.Background(), c.o)
		if client.CodeOf(err) != c.code || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c.o, err)
		}
	}
}

// An invalid benchmark option causes an error, instead of being replaced by a default.
func TestOptions(t *testing.T) {
	for want, change := range map[string]func(o *Options){
		"--clients 0:":     func(o *Options) { o.Clients = 0 },
		"--clients -1:":    func(o *Options) { o.Clients = -1 },
		"--clients 4097:":  func(o *Options) { o.Clients = ClientsMax + 1 },
		"--pipeline 0:":    func(o *Options) { o.Pipeline = 0 },
		"--pipeline -1:":   func(o *Options) { o.Pipeline = -1 },
		"--pipeline 4097:": func(o *Options) { o.Pipeline = PipelineMax + 1 },
		"--duration 0s":    func(o *Options) { o.Duration = 0 },
		"--duration -1s":   func(o *Options) { o.Duration = -time.Second },
		"--timeout -1s":    func(o *Options) { o.Timeout = -time.Second },
		"no address":       func(o *Options) { o.Addrs = nil },
	} {
		o := Options{Addrs: []string{"127.0.0.1:1"}, Clients: 1, Pipeline: 1, Duration: time.Second}
		change(&o)
		if _, err := Run(context.Background(), o); !errors.Is(err, ErrOptions) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// An interrupt ends the run early, but the counter is still checked against the acknowledged calls.
func TestInterrupt(t *testing.T) {
	k := &counterNode{}
	ctx, cancel := context.WithCancel(context.Background())
	k.overrideResponse = func(n int64, _ wire.Request, _ []byte) ([]byte, bool) {
		if n == 100 {
			cancel()
		}
		return nil, false
	}
	r, err := Run(ctx, Options{Addrs: []string{k.start(t)}, Object: "counter", Method: "inc", Clients: 1, Pipeline: PipelineDefault, Duration: time.Hour})
	if err != nil || r.Check != CheckOK || r.Acknowledged < 100 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestProgress(t *testing.T) {
	var told []Progress
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r, err := Run(ctx, Options{Addrs: []string{(&counterNode{}).start(t)}, Object: "counter", Method: "inc", Clients: 1, Pipeline: 1, Duration: wiretest.Patience, Progress: func(p Progress) { told = append(told, p); cancel() }})
	if err != nil || len(told) == 0 {
		t.Fatalf("%v, %+v", err, told)
	}
	for i, p := range told {
		if p.Elapsed <= 0 || p.Acknowledged > r.Acknowledged || p.Errors != 0 || (i > 0 && p.Acknowledged < told[i-1].Acknowledged) {
			t.Errorf("%d: %+v", i, p)
		}
	}
}

// BenchmarkRun measures the throughput and latency of the benchmark's own client. The fake node
// runs in the same process and only increments a counter.
func BenchmarkRun(b *testing.B) {
	k := &counterNode{}
	addr := k.start(b)
	for b.Loop() {
		r, err := Run(context.Background(), Options{Addrs: []string{addr}, Object: "counter", Method: "inc", Clients: ClientsDefault, Pipeline: PipelineDefault, Duration: 2 * time.Second})
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(r.CallsPerSecond, "calls/s")
		b.ReportMetric(float64(r.Latency.P99), "p99-us")
		if testing.Verbose() {
			if err := r.WriteText(os.Stdout); err != nil {
				b.Fatal(err)
			}
		}
	}
}

func TestSingulars(t *testing.T) {
	r := &Report{Clients: 1, Acknowledged: 1}
	r.compare(0, 5, 1)
	var text strings.Builder
	if err := r.WriteText(&text); err != nil || !strings.Contains(text.String(), "1 client x") || !strings.HasPrefix(r.CheckDetail, "1 acknowledged call and") {
		t.Errorf("%v\n%s%s", err, &text, r.CheckDetail)
	}
}

// A node that has too many clients causes no errors, so the report would claim more load than there was.
func TestFullNodeIsReported(t *testing.T) {
	for _, alarms := range [][]wire.Alarm{nil, {{Name: wire.AlarmTooManyClients}}} {
		status, err := wire.EncodeNodeStatus(&wire.NodeStatus{Name: "n1", Alarms: alarms})
		if err != nil {
			t.Fatal(err)
		}
		k := new(counterNode)
		n := &wiretest.Node{Handle: func(c *wiretest.Conn, r wire.Request, b []byte) []byte {
			if r.Op == wire.OpStatus {
				return wire.AppendReply(b, r.ID, command.AppendOK(nil, 1, codec.AppendBytes(codec.AppendArrayLen(nil, 1), status)))
			}
			return k.handle(c, r, b)
		}}
		addr, err := n.Start()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Stop)
		var warnings []string
		_, err = Run(t.Context(), Options{
			Addrs: []string{addr}, Timeout: wiretest.Patience, Object: "counter", Method: "inc", Clients: 2, Pipeline: 1,
			Duration: time.Millisecond, Warn: func(text string) { warnings = append(warnings, text) },
		})
		if err != nil || len(warnings) != len(alarms) || (len(alarms) > 0 && !strings.HasPrefix(warnings[0], "n1 has the alarm too_many_clients")) {
			t.Errorf("alarms %v: %v, warnings %q", alarms, err, warnings)
		}
	}
}
