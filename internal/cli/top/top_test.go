package top

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire"
)

// sampleStatus returns the status of a cluster of three nodes: n1 is the leader, n2 runs a release
// that does not report call statistics, and n3 is unreachable. n1 has run for the given number of
// seconds and served the given number of counter:inc calls. Each call took 1 ms, and one in ten
// failed.
func sampleStatus(seconds, calls uint64) *client.Status {
	bucket := uint64(wire.LatencyBucket(1000))
	return &client.Status{
		Healthy: true, Health: client.Healthy, Cluster: "0123456789abcdef", Leader: "n1", Term: 7, Voters: 3, Index: client.StatusIndex{Commit: 1000, Applied: 1000},
		Nodes: []client.StatusNode{
			{Name: "n1", ID: "1", Role: "leader", Leader: "n1", Alive: true, Term: 7, Commit: 1000, Applied: 1000, UptimeSeconds: float64(seconds),
				Calls: &wire.Calls{
					Counts: []wire.CallCount{
						{Object: "counter", Method: "inc", Calls: calls, Failed: calls / 10, Latency: []uint64{bucket, calls}},
						{Object: "counter", Calls: 3, Latency: []uint64{bucket, 3}},
						{Calls: 1, Failed: 1, Latency: []uint64{bucket, 1}},
					},
					Slowest: []wire.CallSample{{Object: "counter", Method: "inc", Micros: 1500, AgoMs: 3000, Code: "ok"}},
					Failed:  []wire.CallSample{{Object: "counter", Method: "\x1b[2Jinc", Micros: 9, AgoMs: 2000, Code: "script", Message: "too\nmuch"}},
				}},
			{Name: "n2", ID: "2", Role: "follower", Leader: "n1", Alive: true, Term: 7, Commit: 990, Applied: 980, UptimeSeconds: 5},
			{Name: "n3", ID: "3", Role: "follower"},
		},
	}
}

func TestView(t *testing.T) {
	v := New(sampleStatus(100, 1000), sampleStatus(102, 1200))
	if v.Seconds != 2 || v.CallsPerSecond != 100 || v.FailedPerSecond != 10 || v.P50Ms == nil || *v.P50Ms < 0.9 || *v.P50Ms > 1.1 {
		t.Errorf("%+v", v.Rate)
	}
	n1, n2, n3 := v.Nodes[0], v.Nodes[1], v.Nodes[2]
	if n1.CallsPerSecond != 100 || !n1.Counts || n1.Trouble != "" || n1.Lag != 0 {
		t.Errorf("n1: %+v", n1)
	}
	if n2.Counts || n2.Lag != 20 || n2.P99Ms != nil {
		t.Errorf("n2: %+v", n2)
	}
	if n3.Trouble != "lost" || n3.Lag != 0 || n3.Alive {
		t.Errorf("n3: %+v", n3)
	}
	if m := v.Calls[0]; len(v.Calls) != 3 || m.Object+":"+m.Method != "counter:inc" || m.Calls != 1200 || m.Failed != 120 || m.CallsPerSecond != 100 || m.FailedPerSecond != 10 {
		t.Errorf("%+v", v.Calls)
	}
	if m := v.Calls[1]; m.CallsPerSecond != 0 || m.P50Ms != nil || m.Calls != 3 {
		t.Errorf("a method that was not called: %+v", m)
	}
}

// When a node restarts, its call counters are reset. The rates that top computes from them must
// then be neither negative nor inflated.
func TestRestartedNode(t *testing.T) {
	for _, calls := range []uint64{10, 2000} {
		v := New(sampleStatus(100, 1000), sampleStatus(1, calls))
		if v.Seconds != 0 || v.CallsPerSecond != 0 || v.P50Ms != nil || v.Calls[0].Calls != calls {
			t.Errorf("%+v", v)
		}
	}
	// Here the node has not restarted, because its uptime has kept growing, but the method's call
	// counter was reset. All 10 calls must count as new.
	v := New(sampleStatus(100, 1000), sampleStatus(101, 10))
	if v.CallsPerSecond != 10 {
		t.Errorf("%+v", v)
	}
	if v = New(nil, sampleStatus(100, 1000)); v.Seconds != 0 || v.CallsPerSecond != 0 {
		t.Errorf("the first picture: %+v", v)
	}
}

const picture = `healthy: leader n1, term 7, voters 3, failures tolerated 0
cluster 01234567, commit 1000, 100 calls/s, 10 failed/s, p50 0.99 ms, p99 0.99 ms

NODE  ROLE      TERM  APPLIED  LAG  CALLS/S  FAILED/S  P50 MS  P99 MS  HEALTH
n1    leader       7     1000    0      100        10    0.99    0.99  ok
n2    follower     7      980   20        -         -       -       -  ok
n3    follower     -        -    -        -         -       -       -  lost

OBJECT    METHOD    CALLS/S  FAILED/S  P50 MS  P99 MS  CALLS  FAILED
counter   inc           100        10    0.99    0.99   1200     120
counter   (fields)        0         0       -       -      3       0
(others)                  0         0       -       -      1       1

SLOWEST IN THE LAST MINUTE  NODE    MS  AGO  RESULT
counter:inc                 n1    1.50   3s  ok

RECENT FAILURES  NODE    MS  AGO  RESULT
counter:?[2Jinc  n1    0.01   2s  script: too much
`

func TestPlainDisplay(t *testing.T) {
	v := New(sampleStatus(100, 1000), sampleStatus(102, 1200))
	if got := strings.Join(v.Lines(Layout{}), "\n") + "\n"; got != picture {
		t.Errorf("got\n%s\nwant\n%s", got, picture)
	}
	if got := strings.Join(v.Lines(Layout{Colours: true}), "\n"); !strings.Contains(got, "\x1b[31mlost\x1b[0m") || !strings.Contains(got, "\x1b[1mleader n1\x1b[0m") {
		t.Errorf("%q", got)
	}
	none := sampleStatus(1, 1)
	none.Leader, none.Health = "", client.Unhealthy
	if got := New(nil, none).Lines(Layout{})[0]; got != "unhealthy: no leader, term 7, voters 3, failures tolerated 0" {
		t.Error(got)
	}
}

// The display must fit a terminal of any size, and its last line must be the footer.
func TestDisplayFits(t *testing.T) {
	now := sampleStatus(102, 1200)
	for i := range 40 {
		now.Nodes[0].Calls.Counts = append(now.Nodes[0].Calls.Counts, wire.CallCount{Object: "o", Method: fmt.Sprintf("m%d", i), Calls: 1})
		now.Nodes[0].Calls.Slowest = append(now.Nodes[0].Calls.Slowest, wire.CallSample{Object: "slow", Micros: 1})
		now.Nodes = append(now.Nodes, client.StatusNode{Name: fmt.Sprintf("x%d", i)})
	}
	v := New(nil, now)
	few := New(nil, sampleStatus(1, 1))
	for height := 1; height < 70; height++ {
		for _, width := range []int{1, 20, 80, 200} {
			for _, v := range []*View{v, few} {
				lines := v.Lines(Layout{Height: height, Width: width, Footer: "q to quit"})
				if len(lines) > height {
					t.Fatalf("%d lines of %d", len(lines), height)
				}
				for _, line := range lines {
					if utf8.RuneCountInString(line) > width {
						t.Fatalf("%d columns: %q", width, line)
					}
				}
				if last := lines[len(lines)-1]; width >= 20 && last != "q to quit" {
					t.Fatalf("the last of %d lines is %q", height, last)
				}
			}
		}
	}
	lines := v.Lines(Layout{Height: 60, Width: 80, Footer: "q"})
	if lines[len(lines)-2] == "" {
		t.Errorf("there is room left, and tables are cut:\n%s", strings.Join(lines, "\n"))
	}
	if lines = v.Lines(Layout{Height: 24, Width: 80, Footer: "q"}); !slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(l, "OBJECT") }) ||
		!slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(l, "RECENT FAILURES") }) {
		t.Errorf("24 lines lack a table:\n%s", strings.Join(lines, "\n"))
	}
}

// fakeSource stands in for a cluster. It returns the given statuses in order, one per request.
type fakeSource struct{ statuses []*client.Status }

func (s *fakeSource) StatusWithCalls(context.Context) (*client.Status, error) {
	if len(s.statuses) == 0 {
		return nil, errors.New("nobody answers")
	}
	a := s.statuses[0]
	s.statuses = s.statuses[1:]
	return a, nil
}

func TestOnce(t *testing.T) {
	v, err := Once(context.Background(), &fakeSource{[]*client.Status{sampleStatus(1, 10), sampleStatus(2, 30)}}, time.Millisecond)
	if err != nil || v.CallsPerSecond != 20 {
		t.Errorf("%+v, %v", v, err)
	}
	if _, err := Once(context.Background(), &fakeSource{[]*client.Status{sampleStatus(1, 10)}}, time.Millisecond); err == nil {
		t.Error("no error when the second question has no answer")
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := Once(ctx, &fakeSource{[]*client.Status{sampleStatus(1, 10)}}, time.Hour); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
