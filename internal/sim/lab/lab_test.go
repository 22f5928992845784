package lab

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// newCounterCluster returns a simulated three-node cluster with the counter object deployed.
func newCounterCluster(t *testing.T, seed uint64, trace func(string)) *World {
	t.Helper()
	w := New(Config{Seed: seed, Nodes: 3, Story: trace})
	s, _ := scripts.Get("counter.lua")
	must(t, w.NewClient("deploy"), wire.OpDeploy, command.AppendDeploy(nil, 0, 0, []command.Script{s}))
	return w
}

func must(t *testing.T, c *Client, op wire.Op, payload []byte) float64 {
	t.Helper()
	r, err := c.Exec(context.Background(), op, wire.Linearizable, payload)
	if err != nil {
		t.Fatal(err)
	}
	d := codec.NewDecoder(r.Values)
	if n, err := d.ArrayLen(); err != nil || n == 0 || d.Peek() == codec.KindString {
		return 0
	}
	v, _ := d.Number()
	return v
}

func inc() []byte {
	return command.AppendCall(nil, 0, 0, "counter", "inc", codec.AppendArrayLen(nil, 0))
}

func get() []byte { return command.AppendQuery(nil, "counter", "get", nil) }

// TestCallsHappenOnce increments a counter under faults. Each call that gets a response must have
// been executed exactly once, whichever messages were lost.
func TestCallsHappenOnce(t *testing.T) {
	const calls = 50
	var total Stats
	for seed := uint64(1); seed <= 20; seed++ {
		w := newCounterCluster(t, seed, nil)
		w.Faults()
		c := w.NewClient("c")
		for i := 1; i <= calls; i++ {
			if v := must(t, c, wire.OpPropose, inc()); v != float64(i) {
				t.Fatalf("seed %d: call %d returned %v", seed, i, v)
			}
		}
		if v := must(t, w.NewClient("other"), wire.OpQuery, get()); v != calls {
			t.Fatalf("seed %d: %v after %d calls", seed, v, calls)
		}
		total.Add(w.Stats())
	}
	if total.Leaders == 0 || total.Unheard == 0 || total.Cuts == 0 {
		t.Errorf("too little went wrong: %v", total)
	}
}

// TestSameSeedSameWorld checks that the simulation is deterministic. The same seed must give the
// same trace of events, and another seed must give a different trace.
func TestSameSeedSameWorld(t *testing.T) {
	runTrace := func(seed uint64) string {
		var trace []string
		w := newCounterCluster(t, seed, func(line string) { trace = append(trace, line) })
		w.SnapshotOften()
		w.Faults()
		c := w.NewClient("c")
		for range 100 {
			must(t, c, wire.OpPropose, inc())
		}
		for end := w.Elapsed() + time.Minute; w.Elapsed() < end; {
			w.Step()
		}
		return fmt.Sprintf("%s\n%v %d %v", strings.Join(trace, "\n"), w.Elapsed(), w.clock.Count, w.Stats())
	}
	first := runTrace(1)
	if again := runTrace(1); again != first {
		t.Errorf("seed 1:\n%s\n\nand then\n%s", first, again)
	}
	if runTrace(2) == first {
		t.Error("seeds 1 and 2 tell the same story")
	}
}

// TestControl isolates, kills and restarts simulated nodes, as a user's Lua test can. The cluster
// must keep serving calls for as long as a majority of its nodes is available.
func TestControl(t *testing.T) {
	w := newCounterCluster(t, 1, nil)
	c := w.NewClient("c")
	must(t, c, wire.OpPropose, inc())
	first := w.Leader()
	if err := w.Isolate(first); err != nil {
		t.Fatal(err)
	}
	must(t, c, wire.OpPropose, inc())
	if l := w.Leader(); l == first || l == "" {
		t.Errorf("%s was cut off and %q leads", first, l)
	}
	w.Heal()
	for _, name := range w.Nodes()[:2] {
		if err := w.Kill(name); err != nil {
			t.Fatal(err)
		}
	}
	began := w.Elapsed()
	_, err := c.Exec(context.Background(), wire.OpPropose, wire.Linearizable, inc())
	if e, ok := err.(*command.Error); !ok || (e.Code != command.CodeTimeout && e.Code != command.CodeNoLeader) {
		t.Errorf("without a majority: %v", err)
	}
	if took := w.Elapsed() - began; took < callTimeout || took > callTimeout+time.Second {
		t.Errorf("it gave up after %v", took)
	}
	if err := w.Restart(w.Nodes()[0]); err != nil {
		t.Fatal(err)
	}
	if v := must(t, c, wire.OpQuery, get()); v < 2 || v > 3 {
		t.Errorf("the counter is %v", v)
	}
	if err := w.Kill("n9"); err == nil || !strings.Contains(err.Error(), "the nodes are n1, n2, n3") {
		t.Errorf("n9: %v", err)
	}
}

// TestDeadClient kills a simulated client while its request is in flight. The request may still
// execute, but the client's callback for the response must not run.
func TestDeadClient(t *testing.T) {
	w := newCounterCluster(t, 1, nil)
	c := w.NewClient("c")
	must(t, c, wire.OpPropose, inc())
	c.Do(wire.OpPropose, wire.Linearizable, 0, inc(), func(command.Result, error) { t.Error("the dead are told") })
	c.Kill()
	for end := w.Elapsed() + time.Minute; w.Elapsed() < end; {
		w.Step()
	}
	if v := must(t, w.NewClient("other"), wire.OpQuery, get()); v < 1 || v > 2 {
		t.Errorf("the counter is %v", v)
	}
}

// TestOpenCalls starts far more calls than a client's session allows in flight at once. The excess
// calls must wait for their turn, and every call must execute exactly once.
func TestOpenCalls(t *testing.T) {
	effort.Long(t)
	const calls = 20_000
	w := newCounterCluster(t, 1, nil)
	c, responses := w.NewClient("c"), 0
	for range calls {
		c.Do(wire.OpPropose, wire.Linearizable, 10*time.Minute, inc(), func(_ command.Result, err error) {
			if err != nil {
				t.Fatal(err)
			}
			responses++
		})
	}
	for responses < calls && w.Step() {
	}
	if v := must(t, c, wire.OpQuery, get()); v != calls {
		t.Errorf("%v after %d calls", v, calls)
	}
}

// recordingView is a View (an observer of the simulation) that counts the messages sent, the
// messages lost, and the log entries that each node writes.
type recordingView struct {
	sent    map[MessageKind]int
	lost    int
	written map[string]int
}

func (v *recordingView) Sent(m Message) {
	v.sent[m.Kind]++
	if m.Lost {
		v.lost++
	}
}
func (v *recordingView) Started(node string, _ *persist.Recovered) { v.written[node] = 0 }
func (v *recordingView) Wrote(node string, s *raft.Save)           { v.written[node] += len(s.Entries) }

// TestView cuts and restores the link between the leader and a follower. The follower's status must
// show it falling behind and catching up. The View, which is the observer used to visualise a
// simulation, must be notified of messages and disk writes.
func TestView(t *testing.T) {
	v := &recordingView{sent: map[MessageKind]int{}, written: map[string]int{}}
	w := New(Config{Seed: 1, Nodes: 3, View: v})
	s, _ := scripts.Get("counter.lua")
	c := w.NewClient("c")
	must(t, c, wire.OpDeploy, command.AppendDeploy(nil, 0, 0, []command.Script{s}))
	leader := w.Leader()
	other := map[string]string{"n1": "n2", "n2": "n3", "n3": "n1"}[leader]
	behind := func() bool {
		var first, last raft.Index
		for _, n := range w.Look() {
			if n.Name == other {
				first = n.Applied
			}
			last = max(last, n.Applied)
		}
		return first < last
	}
	if err := w.Cut(leader, other); err != nil {
		t.Fatal(err)
	}
	must(t, c, wire.OpPropose, inc())
	if !behind() || v.lost == 0 || len(w.CutLinks()) != 1 {
		t.Errorf("cut: behind %v, %d lost, links %v", behind(), v.lost, w.CutLinks())
	}
	if err := w.Mend(other, leader); err != nil {
		t.Fatal(err)
	}
	for end := w.Elapsed() + 5*time.Second; w.StepBy(end); {
	}
	if behind() || len(w.CutLinks()) != 0 {
		t.Errorf("mended: behind %v, links %v", behind(), w.CutLinks())
	}
	r, err := w.Ask(other, get())
	if d := codec.NewReader(r.Values); err != nil || d.Len() != 1 || d.Uint() != 1 {
		t.Errorf("%s says %x, %v", other, r.Values, err)
	}
	if v.sent[MessageCall] == 0 || v.sent[MessageEntries] == 0 || v.sent[MessageVote] == 0 || v.sent[MessageHeartbeat] == 0 || v.written[other] < 4 {
		t.Errorf("told: %+v", v)
	}
}
