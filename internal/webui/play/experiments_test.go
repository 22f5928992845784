package play

import (
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// The tests in this file perform the experiments that ../page/page.html suggests. They check that the
// playground shows the outcome that the page describes.

// otherNodes returns all nodes except the named one.
func (g *fakePage) otherNodes(name string) (names []string) {
	for _, n := range g.lastResponse.Nodes {
		if n.Name != name {
			names = append(names, n.Name)
		}
	}
	return names
}

// awaitLogRow waits until a row of the playground's Raft log view matches the pattern.
func (g *fakePage) awaitLogRow(pattern string) {
	g.t.Helper()
	re := regexp.MustCompile("(?m)^" + pattern + "$")
	for start := g.lastResponse.Now; !re.MatchString(g.logView()); g.send(Request{Op: "move", By: 1}) {
		if g.lastResponse.Now-start > 30_000 {
			g.t.Fatalf("no row %s:\n%s%s", pattern, g.logView(), g.output.String())
		}
	}
}

// awaitSettled waits until all nodes are up and have applied the log up to the same index. Each
// node must also show wantState, such as "value = 1", as the state of its first object.
func (g *fakePage) awaitSettled(wantState string) {
	g.t.Helper()
	g.advanceUntil("settled", func() bool {
		for _, n := range g.lastResponse.Nodes {
			if n.Role == "off" || n.Applied != g.lastResponse.Nodes[0].Applied || len(n.State) == 0 || n.State[0].Text != wantState {
				return false
			}
		}
		return true
	})
}

// The split vote experiment must be able to produce an election in which two candidates run in the
// same term and neither wins a majority.
func TestSplitVote(t *testing.T) {
	effort.Long(t)
	const attempts = 40
	for range attempts {
		g := openPage(t, 3)
		old := g.lastResponse.Nodes[0].Term
		g.send(Request{Op: "kill", Name: g.leader()})
		candidates := 0
		for g.leader() == "" || candidates == 0 {
			g.send(Request{Op: "move", By: 5})
			now := 0
			for _, n := range g.lastResponse.Nodes {
				if n.Role == "candidate" {
					now++
				}
			}
			candidates = max(candidates, now)
		}
		if candidates == 2 {
			for _, n := range g.lastResponse.Nodes {
				if n.Role == "leader" && n.Term < old+2 {
					t.Errorf("%s leads in term %d, after a split vote behind term %d", n.Name, n.Term, old)
				}
			}
			return
		}
	}
	t.Errorf("no split vote in %d elections", attempts)
}

// A log entry that only a minority of the nodes has is never committed, and the next leader
// overwrites it.
func TestMinorityEntry(t *testing.T) {
	g := openPage(t, 3)
	leader := g.leader()
	g.send(Request{Op: "input", Text: "counter:inc()"})
	g.awaitLogRow(`6 counter:inc\(\) \.*w\.*`)
	for _, n := range g.otherNodes(leader) {
		g.send(Request{Op: "cut", Name: leader, Other: n})
	}
	g.advanceUntil("an answer", func() bool { return strings.Contains(g.output.String(), "end") })
	// The log view must now have two rows for index 6: the call, which only the old leader has
	// written ("w"), and the new leader's first entry, which is committed ("c"). The retried call
	// follows at index 7.
	g.awaitLogRow(`6 counter:inc\(\) \.*w\.*`)
	g.awaitLogRow(`6 new leader .*c.*`)
	g.awaitLogRow(`7 counter:inc\(\) .*c.*`)
	for _, n := range g.otherNodes(leader) {
		g.send(Request{Op: "mend", Name: leader, Other: n})
	}
	g.awaitSettled("value = 1")
	g.advanceUntil("one row for index 6", func() bool { return strings.Count(g.logView(), "\n6 ") == 1 })
	g.awaitLogRow(`6 new leader ccc`)
	if g.output.String() != "out 1\nend \n" {
		t.Errorf("%s", g.output.String())
	}
}

// The leader fails before it responds to a call. The client retries, so the call appears in the log
// twice, but it must execute only once.
func TestRetriedCallExecutesOnce(t *testing.T) {
	g := openPage(t, 3)
	leader := g.leader()
	g.send(Request{Op: "input", Text: "counter:inc()"})
	// Wait until a majority has written the entry (w), but no node knows yet that it is committed.
	g.awaitLogRow(`6 counter:inc\(\) [.w]*w[.w]*w[.w]*`)
	g.send(Request{Op: "kill", Name: leader})
	g.advanceUntil("an answer", func() bool { return strings.Contains(g.output.String(), "end") })
	g.send(Request{Op: "restart", Name: leader})
	g.awaitSettled("value = 1")
	if rows := g.logView(); strings.Count(rows, "counter:inc()") != 2 || g.output.String() != "out 1\nend \n" {
		t.Errorf("%s%s", rows, g.output.String())
	}
}

// A deploy that fails must not change any node. A call that fails must appear in every node's log,
// but must not change the state.
func TestFailures(t *testing.T) {
	g := openPage(t, 3)
	g.send(Request{Op: "deploy", Name: "guests.lua", Text: "local Guests = object 'guests'\nfunction Guests:init() self.names = nothing.there end"})
	g.advanceUntil("refused", func() bool { return strings.Contains(g.output.String(), "refused ") })
	if rows := g.logView(); strings.Contains(rows, "guests.lua") {
		t.Errorf("a deploy that fails is in the log:\n%s", rows)
	}
	if got := g.run(`counter:add("x")`); !strings.HasPrefix(got, "error ") {
		t.Errorf("a call that fails: %s", got)
	}
	g.awaitLogRow(`6 counter:add\("x"\) ccc`)
	g.awaitSettled("value = 0")
}

// A node that was down for a long time receives a snapshot instead of the log
// entries.
func TestSnapshot(t *testing.T) {
	g := openPage(t, 3)
	downNode := g.otherNodes(g.leader())[0]
	g.send(Request{Op: "kill", Name: downNode})
	g.run("for i = 1, 30 do counter:inc() end")
	g.send(Request{Op: "restart", Name: downNode})
	g.awaitSettled("value = 30")
	g.awaitLogRow(`6 counter:inc\(\) .*s.*`)
	g.awaitLogRow(`35 counter:inc\(\) ccc`)
	if g.messageCounts["snapshot"] == 0 {
		t.Errorf("messages: %v", g.messageCounts)
	}
}
