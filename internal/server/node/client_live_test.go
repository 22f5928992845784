package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

const gauge = `local G = object("gauge", {version = %d, stepwise = true})
function G:init() self.n, self.other = 0, 0 end
function G:migrate(_, step) assert(%v, "halted") self.n = self.n + 100 return not step or nil end
function G.replicated:set(n) self.n = n end
function G.replicated:touch() self.other = self.other + 1 end
function G.query:get() assert(self.n >= 0, "negative") return self.n end
function G.query:slow() for i = 1, 200000 do end return self.n end
function G.query:padded() return ("x"):rep(self.n) end
function G.query:second() return math.floor(now()) end
`

func newGauge(t *testing.T) (*Node, *client.Client) {
	n, cl := startTallyNode(t, Config{})
	deployNamed(t, cl, "gauge.lua", fmt.Sprintf(gauge, 1, true))
	return n, cl
}

func liveOf(t *testing.T, cl *client.Client, method string) *client.Live {
	t.Helper()
	l, err := cl.Live(t.Context(), client.LiveOptions{Object: "gauge", Method: method, MaxStaleness: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// checkLiveValue reads the result of the live query l. If the result is a value, it must equal want
// when formatted with fmt.Sprint. If it is an error, its message must contain want.
func checkLiveValue(t *testing.T, l *client.Live, want string) {
	t.Helper()
	value, err := l.Get(t.Context())
	if (err != nil && !strings.Contains(err.Error(), want)) || (err == nil && fmt.Sprint(value) != want) {
		t.Fatalf("got %v, %v; want %s", value, err, want)
	}
}

func TestLiveQueryThroughErrorsDeploysAndADrop(t *testing.T) {
	n, cl := newGauge(t)
	for method, want := range map[string]client.Code{"gte": client.CodeNotFound, "set": client.CodeBadArgument} {
		if _, err := cl.Live(t.Context(), client.LiveOptions{Object: "gauge", Method: method}); client.CodeOf(err) != want {
			t.Errorf("%s: got %v, want %v", method, err, want)
		}
	}
	l := liveOf(t, cl, "get")
	mustCall(t, cl, "gauge", "set", -1)
	checkLiveValue(t, l, "negative")
	mustCall(t, cl, "gauge", "set", 2)
	checkLiveValue(t, l, "2")

	_, before := n.watches.LiveQueries()
	mustCall(t, cl, "gauge", "touch")
	checkLiveValue(t, l, "2")
	if _, runs := n.watches.LiveQueries(); runs != before {
		t.Errorf("an unrelated write caused %d runs", runs-before)
	}

	deployNamed(t, cl, "gauge.lua", strings.Replace(fmt.Sprintf(gauge, 1, true), ":get(", ":renamed(", 1))
	checkLiveValue(t, l, "no method")
	deployNamed(t, cl, "gauge.lua", fmt.Sprintf(gauge, 2, true))
	// This deploy migrates the value 2 in two steps, each of which adds 100. The query must show
	// the final value, 202, and not the intermediate 102.
	checkLiveValue(t, l, "202")

	if err := cl.Drop(t.Context(), "gauge"); err != nil {
		t.Fatal(err)
	}
	checkLiveValue(t, l, "dropped")
	awaitCondition(t, "the memory of live queries to be free", func() bool { return n.watches.Len() == 0 && n.holders.watches.Load() == 0 })
}

// After a client writes, its live query must return the new result, even if the query is slow. The
// node must therefore rerun the query before it tells the client that the result is up to date with
// that write. Otherwise the client would treat the old result as current.
func TestLiveQueryReadsItsClientsWrites(t *testing.T) {
	_, cl := newGauge(t)
	l := liveOf(t, cl, "slow")
	for i := range 20 {
		mustCall(t, cl, "gauge", "set", i)
		checkLiveValue(t, l, fmt.Sprint(i))
	}
}

func TestLiveQueryFollowsTheClockOfAQuietCluster(t *testing.T) {
	_, cl := newGauge(t)
	w := watchAt(t, cl, client.WatchOptions{Object: "gauge", Method: "second"})
	if first, second := w.next(), w.next(); first.Values[0] == second.Values[0] {
		t.Errorf("got %v twice", first.Values)
	}
}

// A migration halts when one of its steps fails. Until a corrected script is deployed, opening a
// new live query on that object must fail, and the result of an existing live query must become
// stale.
func TestLiveQueryDuringAHaltedMigration(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, cl := newGauge(t)
		l := liveOf(t, cl, "get")
		deployNamed(t, cl, "gauge.lua", fmt.Sprintf(gauge, 2, "not step"))
		if res := rawDial(t, n).openLive(1, "get"); !strings.Contains(res.Message, "until its migration") {
			t.Errorf("a new live query got %v %s", res.Code, res.Message)
		}
		awaitCondition(t, "the live query to age", func() bool { return l.Age() > 1500*time.Millisecond })
		deployNamed(t, cl, "gauge.lua", fmt.Sprintf(gauge, 2, true))
		checkLiveValue(t, l, "200")
	})
}

func TestLiveQueriesStayWithinTheBudget(t *testing.T) {
	n, cl := newGauge(t)
	const limit = 100_000
	n.holders.watches.limit.Store(limit)
	small, growing := liveOf(t, cl, "get"), liveOf(t, cl, "padded")
	mustCall(t, cl, "gauge", "set", limit)
	checkLiveValue(t, small, fmt.Sprint(limit))
	awaitCondition(t, "the eviction", func() bool { return n.holders.watches.shed.Load() > 0 })
	if used := n.holders.watches.Load(); used > limit/2 {
		t.Errorf("%d bytes are in use", used)
	}
	mustCall(t, cl, "gauge", "set", 3)
	checkLiveValue(t, growing, "xxx")

	c := rawDial(t, n)
	for opened := 0; ; opened++ {
		res := c.openLive(uint64(opened+1), "get")
		if res.Code == command.CodeOverloaded && opened > 10 {
			break
		}
		if res.Code != command.CodeOK || n.holders.watches.Load() > limit {
			t.Fatalf("live query %d: %v %s, with %d bytes in use", opened, res.Code, res.Message, n.holders.watches.Load())
		}
	}
}

// openLive starts a live query of the gauge object, and returns the response.
func (c *rawClient) openLive(id uint64, method string) command.Result {
	c.send(wire.Request{ID: id, Op: wire.OpWatch, Payload: wire.AppendWatch(nil, wire.Watch{Object: "gauge", Method: method})})
	for {
		frame, err := c.r.Next()
		if err != nil {
			c.t.Fatal(err)
		}
		if _, res, err := wire.DecodeReply(frame); err == nil {
			return res
		}
	}
}
