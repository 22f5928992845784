package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm/internal/runqueue"
)

// runsUntil runs live queries until each of the clients has the given number of results, and
// returns the number of runs.
func runsUntil(t *testing.T, l *Live, results int, clients ...*liveClient) int {
	t.Helper()
	before := l.Runs
	for _, c := range clients {
		for len(c.results) < results {
			if !l.Run() {
				t.Fatalf("%s has %d results and no query is waiting, want %d results", c.caller, len(c.results), results)
			}
		}
	}
	return l.Runs - before
}

// Strangers have 200 searches waiting. A visitor's query waits for about one turn of them, whether it
// is new or runs again, and even if it is as expensive as theirs, or is one of theirs.
func TestUsersOfLiveQueriesTakeTurns(t *testing.T) {
	effort.Long(t)
	const searches, turnRuns = 200, runqueue.TurnSteps/runqueue.CheapStepsMax + 1
	for name, query := range map[string]struct {
		method string
		args   []byte
	}{
		"cheap":     {"sold", args()},
		"expensive": {"slow", args(-1)},
		"shared":    {"slow", args(searches / 2)},
	} {
		r, l := newLiveBox(t)
		l.Advance(r.m.LiveStep(true))
		var strangers []*liveClient
		for i := range searches {
			strangers = append(strangers, subscribe(l, "visitor:", "box", "slow", args(i)))
		}
		ann := subscribe(l, "visitor:ann", "box", query.method, query.args)
		for results := 1; results <= 3; results++ {
			runs := runsUntil(t, l, results, ann)
			if runs > turnRuns+1 {
				t.Errorf("%s: result %d needed %d runs, want at most %d", name, results, runs, turnRuns+1)
			}
			if runs += runsUntil(t, l, results, strangers...); runs > searches+1 {
				t.Errorf("%s: %d runs, want at most one for each query", name, runs)
			}
			r.call("box", "sell")
			l.Advance(r.m.LiveStep(true))
		}
		l.Release()
	}
}

// The cheap queries of a page that has just opened share one turn.
func TestTurnOfLiveQueriesIsMeasuredInInstructions(t *testing.T) {
	r, l := newLiveBox(t)
	l.Advance(r.m.LiveStep(true))
	defer l.Release()
	for i := range 200 {
		subscribe(l, "visitor:", "box", "slow", args(i))
	}
	var page []*liveClient
	for i := range 30 {
		page = append(page, subscribe(l, "visitor:ann", "box", "sold", args(i)))
	}
	if others := runsUntil(t, l, 1, page...) - len(page); others > runqueue.TurnSteps/runqueue.CheapStepsMax {
		t.Errorf("the page waited for %d searches, want one turn", others)
	}
}

// A popular query runs although new subscribers keep arriving, and it may move to their turns.
func TestNewSubscribersDoNotPostponeALiveQuery(t *testing.T) {
	r, l := newLiveBox(t)
	l.Advance(r.m.LiveStep(true))
	defer l.Release()
	for i := range 200 {
		subscribe(l, "visitor:", "box", "slow", args(i))
	}
	first := subscribe(l, "visitor:", "box", "sold", args())
	for _, name := range "abcdefghij" {
		subscribe(l, string(name), "box", "sold", args())
		l.Run()
	}
	if len(first.results) != 1 {
		t.Errorf("got %d results, want 1", len(first.results))
	}
}
