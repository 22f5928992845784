package play

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/scripts"
)

// fakePage drives the playground by sending the same requests as its web page, without a browser.
type fakePage struct {
	t         *testing.T
	play      *Play
	clusterID int
	// lastResponse is the playground's latest description of the cluster. A response may omit the
	// log or the objects, in which case the values from the previous response are kept.
	lastResponse  Answer
	output        strings.Builder
	messageCounts map[string]int // number of messages of each kind
}

// lastSeed is the random seed of the most recently created playground. It is increased for each new
// playground, so that every test cluster gets a different seed.
var lastSeed uint64

func openPage(t *testing.T, nodes int) *fakePage {
	t.Helper()
	lastSeed += 10
	p, err := New(Default(), lastSeed)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	g := &fakePage{t: t, play: p, messageCounts: map[string]int{}}
	g.clusterID = g.send(Request{Op: "new", Nodes: nodes}).World
	return g
}

func (g *fakePage) send(r Request) Answer {
	g.t.Helper()
	r.World = g.clusterID
	b, _ := json.Marshal(r)
	var a Answer
	if err := json.Unmarshal(g.play.Ask(context.Background(), b), &a); err != nil {
		g.t.Fatal(err)
	}
	if a.Error != "" {
		g.t.Fatalf("%+v: %s", r, a.Error)
	}
	for _, l := range a.Lines {
		fmt.Fprintf(&g.output, "%s %s\n", l.Kind, l.Text)
	}
	for _, m := range a.Messages {
		g.messageCounts[string(m.Kind)]++
	}
	if r.Op == "new" || r.Op == "move" {
		if a.Log == nil {
			a.Log = g.lastResponse.Log
		}
		if a.Objects == nil {
			a.Objects = g.lastResponse.Objects
		}
		g.lastResponse = a
	}
	return a
}

// advanceUntil advances the simulated time until done returns true. After one simulated minute it
// fails the test, with description in the message.
func (g *fakePage) advanceUntil(description string, done func() bool) {
	g.t.Helper()
	for start := g.lastResponse.Now; !done(); {
		if g.lastResponse.Now-start > 60_000 {
			g.t.Fatalf("%s: not within a minute\n%s\n%+v\n%s", description, g.output.String(), g.lastResponse.Nodes, g.lastResponse.Log)
		}
		g.send(Request{Op: "move", By: 20})
	}
}

// run types a line at the playground's prompt, and returns the output shown below it.
func (g *fakePage) run(input string) string {
	g.t.Helper()
	g.output.Reset()
	g.send(Request{Op: "input", Text: input})
	g.advanceUntil(input, func() bool { return strings.Contains(g.output.String(), "end \n") })
	return strings.Replace(g.output.String(), "end \n", "", 1)
}

func (g *fakePage) leader() string {
	for _, n := range g.lastResponse.Nodes {
		if n.Role == "leader" {
			return n.Name
		}
	}
	return ""
}

// logView returns the playground's Raft log view as text, with one line per entry. A line has the
// entry's index, its description, and one character per node: "." (absent), "w" (written), "c"
// (committed) or "s" (in a snapshot).
func (g *fakePage) logView() string {
	var rows []Row
	json.Unmarshal(g.lastResponse.Log, &rows)
	var b strings.Builder
	for _, r := range rows {
		fmt.Fprintf(&b, "%d %s %s\n", r.Index, r.Text, r.On)
	}
	return b.String()
}

// A playground runs only one cluster at a time. When a second web page connects, it gets a new
// cluster, and requests from the first page must fail with the error "elsewhere".
func TestNewPageReplacesOld(t *testing.T) {
	g := openPage(t, 3)
	oldClusterID := g.clusterID
	g.clusterID = g.send(Request{Op: "new", Nodes: 5}).World
	b, _ := json.Marshal(Request{Op: "move", World: oldClusterID})
	if got := string(g.play.Ask(t.Context(), b)); !strings.Contains(got, `"error":"elsewhere"`) {
		t.Errorf("the old page: %s", got)
	}
	g.run("counter:inc()")
	if len(g.lastResponse.Nodes) != 5 {
		t.Errorf("%d nodes", len(g.lastResponse.Nodes))
	}
}

// TestTypicalVisit does what a typical visitor of the playground would do: it makes a call, stops
// and restarts the leader, cuts the network link between two nodes, and deploys a script.
func TestTypicalVisit(t *testing.T) {
	g := openPage(t, 3)
	if got := g.run("counter:inc()"); got != "out 1\n" {
		t.Fatalf("the first call: %q", got)
	}
	if g.messageCounts["call"] < 2 || g.messageCounts["entries"] < 2 {
		t.Errorf("messages of a call: %v", g.messageCounts)
	}
	dead := g.leader()
	g.send(Request{Op: "kill", Name: dead})
	if got := g.run("counter:inc()"); got != "out 2\n" {
		t.Fatalf("without the leader: %q", got)
	}
	if g.messageCounts["vote"] == 0 || g.leader() == dead {
		t.Errorf("%s leads, messages %v", g.leader(), g.messageCounts)
	}
	g.send(Request{Op: "restart", Name: dead})
	g.advanceUntil("caught up", func() bool {
		for _, n := range g.lastResponse.Nodes {
			if len(n.State) == 0 || n.State[0].Text != "value = 2" {
				return false
			}
		}
		return strings.HasSuffix(g.logView(), "counter:inc() ccc\n")
	})
	g.send(Request{Op: "cut", Name: "n1", Other: "n2"})
	g.run("counter:inc()")
	if len(g.lastResponse.Cut) != 1 {
		t.Errorf("cut: %v", g.lastResponse.Cut)
	}
	g.send(Request{Op: "mend", Name: "n1", Other: "n2"})

	s, _ := scripts.Get("counter.lua")
	g.output.Reset()
	g.send(Request{Op: "deploy", Name: s.Name, Text: s.Source + "\nfunction Counter.replicated:double() self.value = self.value * 2 return self.value end\n"})
	g.advanceUntil("deployed", func() bool { return strings.Contains(g.output.String(), "deployed ") })
	if got := g.run("counter:double()"); got != "out 6\n" {
		t.Errorf("the new method: %q", got)
	}
	g.output.Reset()
	g.send(Request{Op: "deploy", Name: s.Name, Text: "object 'x'\nfoo("})
	g.advanceUntil("refused", func() bool { return strings.Contains(g.output.String(), "refused ") })
	if text := g.output.String(); !strings.Contains(text, "counter.lua:2") {
		t.Errorf("refused: %s", text)
	}
}
