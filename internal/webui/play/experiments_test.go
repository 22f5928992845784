package play

import (
	"regexp"
	"strings"
	"testing"
)

// The tests in this file perform the experiments that docs/PLAY.md suggests. They check that the
// playground shows the outcome that the document describes.

// otherNodes returns all nodes except the named one.
func (g *page) otherNodes(name string) (out []string) {
	for _, n := range g.last.Nodes {
		if n.Name != name {
			out = append(out, n.Name)
		}
	}
	return out
}

// awaitRow waits until a row of the playground's Raft log view matches the pattern.
func (g *page) awaitRow(pattern string) {
	g.t.Helper()
	re := regexp.MustCompile("(?m)^" + pattern + "$")
	for began := g.last.Now; !re.MatchString(g.rows()); g.ask(Request{Op: "move", By: 1}) {
		if g.last.Now-began > 30_000 {
			g.t.Fatalf("no row %s:\n%s%s", pattern, g.rows(), g.text.String())
		}
	}
}

// awaitSettled waits until all nodes are up and have applied the log up to the same index. Each
// node must also show the given text, such as "value = 1", as the state of its first object.
func (g *page) awaitSettled(value string) {
	g.t.Helper()
	g.advanceUntil("settled", func() bool {
		for _, n := range g.last.Nodes {
			if n.Role == "off" || n.Applied != g.last.Nodes[0].Applied || len(n.State) == 0 || n.State[0].Text != value {
				return false
			}
		}
		return true
	})
}

// The split vote experiment must be able to produce an election in which two candidates run in the
// same term and neither wins a majority.
func TestSplitVote(t *testing.T) {
	const tries = 40
	for range tries {
		g := openPage(t, 3)
		old := g.last.Nodes[0].Term
		g.ask(Request{Op: "kill", Name: g.leader()})
		candidates := 0
		for g.leader() == "" || candidates == 0 {
			g.ask(Request{Op: "move", By: 5})
			now := 0
			for _, n := range g.last.Nodes {
				if n.Role == "candidate" {
					now++
				}
			}
			candidates = max(candidates, now)
		}
		if candidates == 2 {
			for _, n := range g.last.Nodes {
				if n.Role == "leader" && n.Term < old+2 {
					t.Errorf("%s leads in term %d, after a split vote behind term %d", n.Name, n.Term, old)
				}
			}
			return
		}
	}
	t.Errorf("no split vote in %d elections", tries)
}

// A log entry that only a minority of the nodes has is never committed, and the next leader
// overwrites it.
func TestMinorityEntry(t *testing.T) {
	g := openPage(t, 3)
	leader := g.leader()
	g.ask(Request{Op: "input", Text: "counter:inc()"})
	g.awaitRow(`6 counter:inc\(\) \.*w\.*`)
	for _, n := range g.otherNodes(leader) {
		g.ask(Request{Op: "cut", Name: leader, Other: n})
	}
	g.advanceUntil("an answer", func() bool { return strings.Contains(g.text.String(), "end") })
	// The log view must now have two rows for index 6: the call, which only the old leader has
	// written ("w"), and the new leader's first entry, which is committed ("c"). The retried call
	// follows at index 7.
	g.awaitRow(`6 counter:inc\(\) \.*w\.*`)
	g.awaitRow(`6 new leader .*c.*`)
	g.awaitRow(`7 counter:inc\(\) .*c.*`)
	for _, n := range g.otherNodes(leader) {
		g.ask(Request{Op: "mend", Name: leader, Other: n})
	}
	g.awaitSettled("value = 1")
	g.advanceUntil("one row", func() bool { return strings.Count(g.rows(), "\n5 ") == 1 })
	if g.awaitRow(`6 new leader ccc`); g.text.String() != "out 1\nend \n" {
		t.Errorf("%s", g.text.String())
	}
}

// A call's response is lost when the leader fails. The client retries, so the log has
// the call twice, but it executes once.
func TestOnce(t *testing.T) {
	g := openPage(t, 3)
	leader := g.leader()
	g.ask(Request{Op: "input", Text: "counter:inc()"})
	// Wait until a majority has written the entry (w), but no node knows yet that it is committed.
	g.awaitRow(`6 counter:inc\(\) [.w]*w[.w]*w[.w]*`)
	g.ask(Request{Op: "kill", Name: leader})
	g.advanceUntil("an answer", func() bool { return strings.Contains(g.text.String(), "end") })
	g.ask(Request{Op: "restart", Name: leader})
	g.awaitSettled("value = 1")
	if rows := g.rows(); strings.Count(rows, "counter:inc()") != 2 || g.text.String() != "out 1\nend \n" {
		t.Errorf("%s%s", rows, g.text.String())
	}
}

// A failed deploy changes no node. A failed call appears in every node's log, but
// changes no state.
func TestFailures(t *testing.T) {
	g := openPage(t, 3)
	g.ask(Request{Op: "deploy", Name: "guests.lua", Text: "local Guests = object 'guests'\nfunction Guests:init() self.names = nothing.there end"})
	g.advanceUntil("refused", func() bool { return strings.Contains(g.text.String(), "refused ") })
	if rows := g.rows(); strings.Contains(rows, "guests.lua") {
		t.Errorf("a deploy that fails is in the log:\n%s", rows)
	}
	if got := g.run(`counter:add("x")`); !strings.HasPrefix(got, "error ") {
		t.Errorf("a call that fails: %s", got)
	}
	g.awaitRow(`6 counter:add\("x"\) ccc`)
	g.awaitSettled("value = 0")
}

// A node that was down for a long time receives a snapshot instead of the log
// entries.
func TestSnapshot(t *testing.T) {
	g := openPage(t, 3)
	away := g.otherNodes(g.leader())[0]
	g.ask(Request{Op: "kill", Name: away})
	g.run("for i = 1, 30 do counter:inc() end")
	g.ask(Request{Op: "restart", Name: away})
	g.awaitSettled("value = 30")
	g.awaitRow(`6 counter:inc\(\) .*s.*`)
	g.awaitRow(`35 counter:inc\(\) ccc`)
	if g.kinds["snapshot"] == 0 {
		t.Errorf("messages: %v", g.kinds)
	}
}
