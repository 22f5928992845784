package play

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/scripts"
)

// page drives the playground by sending the same requests as its web page, without a browser.
type page struct {
	t     *testing.T
	play  *Play
	world int
	// The field "last" holds the playground's latest response. A response may omit the log or the
	// objects, in which case the values from the previous response are kept.
	last  Answer
	text  strings.Builder
	kinds map[string]int // number of messages of each kind
}

// lastSeed is the random seed of the most recently created playground. It is increased for each new
// playground, so that every test cluster gets a different seed.
var lastSeed uint64

func openPage(t *testing.T, nodes int) *page {
	t.Helper()
	lastSeed += 10
	p, err := New(Default(), lastSeed)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	g := &page{t: t, play: p, kinds: map[string]int{}}
	g.world = g.ask(Request{Op: "new", Nodes: nodes}).World
	return g
}

func (g *page) ask(r Request) Answer {
	g.t.Helper()
	r.World = g.world
	b, _ := json.Marshal(r)
	var a Answer
	if err := json.Unmarshal(g.play.Ask(context.Background(), b), &a); err != nil {
		g.t.Fatal(err)
	}
	if a.Error != "" {
		g.t.Fatalf("%+v: %s", r, a.Error)
	}
	for _, l := range a.Lines {
		fmt.Fprintf(&g.text, "%s %s\n", l.Kind, l.Text)
	}
	for _, m := range a.Messages {
		g.kinds[string(m.Kind)]++
	}
	if r.Op == "new" || r.Op == "move" {
		if a.Log == nil {
			a.Log = g.last.Log
		}
		if a.Objects == nil {
			a.Objects = g.last.Objects
		}
		g.last = a
	}
	return a
}

// advanceUntil advances the simulated time until the given function returns true, and fails the
// test after one simulated minute. The first argument describes the condition, for the failure
// message.
func (g *page) advanceUntil(what string, so func() bool) {
	g.t.Helper()
	for began := g.last.Now; !so(); {
		if g.last.Now-began > 60_000 {
			g.t.Fatalf("%s: not within a minute\n%s\n%+v\n%s", what, g.text.String(), g.last.Nodes, g.last.Log)
		}
		g.ask(Request{Op: "move", By: 20})
	}
}

// run types a line at the playground's prompt, and returns the output shown below it.
func (g *page) run(input string) string {
	g.t.Helper()
	g.text.Reset()
	g.ask(Request{Op: "input", Text: input})
	g.advanceUntil(input, func() bool { return strings.Contains(g.text.String(), "end \n") })
	return strings.Replace(g.text.String(), "end \n", "", 1)
}

func (g *page) leader() string {
	for _, n := range g.last.Nodes {
		if n.Role == "leader" {
			return n.Name
		}
	}
	return ""
}

// rows returns the playground's Raft log view as text.
func (g *page) rows() string {
	var rows []Row
	json.Unmarshal(g.last.Log, &rows)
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
	old := g.world
	g.world = g.ask(Request{Op: "new", Nodes: 5}).World
	b, _ := json.Marshal(Request{Op: "move", World: old})
	if got := string(g.play.Ask(t.Context(), b)); !strings.Contains(got, `"error":"elsewhere"`) {
		t.Errorf("the old page: %s", got)
	}
	if g.run("counter:inc()"); len(g.last.Nodes) != 5 {
		t.Errorf("%d nodes", len(g.last.Nodes))
	}
}

// TestSteps does what a typical visitor of the playground would do: it makes a call, stops and
// restarts the leader, cuts the network link between two nodes, and deploys a script.
func TestSteps(t *testing.T) {
	g := openPage(t, 3)
	if got := g.run("counter:inc()"); got != "out 1\n" {
		t.Fatalf("the first call: %q", got)
	}
	if g.kinds["call"] < 2 || g.kinds["entries"] < 2 {
		t.Errorf("messages of a call: %v", g.kinds)
	}
	dead := g.leader()
	g.ask(Request{Op: "kill", Name: dead})
	if got := g.run("counter:inc()"); got != "out 2\n" {
		t.Fatalf("without the leader: %q", got)
	}
	if g.kinds["vote"] == 0 || g.leader() == dead {
		t.Errorf("%s leads, messages %v", g.leader(), g.kinds)
	}
	g.ask(Request{Op: "restart", Name: dead})
	g.advanceUntil("caught up", func() bool {
		for _, n := range g.last.Nodes {
			if len(n.State) == 0 || n.State[0].Text != "value = 2" {
				return false
			}
		}
		return strings.HasSuffix(g.rows(), "counter:inc() ccc\n")
	})
	g.ask(Request{Op: "cut", Name: "n1", Other: "n2"})
	if g.run("counter:inc()"); len(g.last.Cut) != 1 {
		t.Errorf("cut: %v", g.last.Cut)
	}
	g.ask(Request{Op: "mend", Name: "n1", Other: "n2"})

	s, _ := scripts.Get("counter.lua")
	g.text.Reset()
	g.ask(Request{Op: "deploy", Name: s.Name, Text: s.Source + "\nfunction Counter.replicated:double() self.value = self.value * 2 return self.value end\n"})
	g.advanceUntil("deployed", func() bool { return strings.Contains(g.text.String(), "deployed ") })
	if got := g.run("counter:double()"); got != "out 6\n" {
		t.Errorf("the new method: %q", got)
	}
	g.text.Reset()
	g.ask(Request{Op: "deploy", Name: s.Name, Text: "object 'x'\nfoo("})
	g.advanceUntil("refused", func() bool { return strings.Contains(g.text.String(), "refused ") })
	if text := g.text.String(); !strings.Contains(text, "counter.lua:2") {
		t.Errorf("refused: %s", text)
	}
}
