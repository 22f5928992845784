package replica

import (
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// queryTime returns what now() is in a query through a member, in ms.
func (c *trio) queryTime(id raft.ID, mode wire.Mode) int64 {
	c.t.Helper()
	res, ok := c.ask(id, wire.Request{Op: wire.OpQuery, Mode: mode, Payload: command.AppendQuery(nil, "clock", "ms", codec.AppendArrayLen(nil, 0))})
	if !ok || res.Code != command.CodeOK {
		c.t.Fatalf("query through %d: responded %v, %+v", id, ok, res)
	}
	r := codec.NewReader(res.Values)
	r.Array(1)
	return r.Int()
}

func newClockTrio(t *testing.T, voters, observers int) *trio {
	c := newTrio(t, voters, observers)
	c.do(1, wire.OpDeploy, command.AppendDeploy(nil, 0, 0, []command.Script{
		{Name: "clock.lua", Source: `local C = object "clock" function C.query:ms() return math.floor(now() * 1000 + 0.5) end`},
	}))
	return c
}

// Without writes, queries through every member see the time pass, whatever its own wall clock
// shows. The log does not grow, and the next call is not stamped earlier.
func TestQueriesSeeTheTimeOnAQuietCluster(t *testing.T) {
	for _, c := range []*trio{newClockTrio(t, 1, 0), newClockTrio(t, 3, 1)} {
		if len(c.members) > 1 {
			c.member(3).skew = yearMs
		}
		c.ticks(secondTicks)
		last, latest := c.leader().r.Status().LastIndex, int64(0)
		c.ticks(7 * secondTicks)
		for _, m := range c.members {
			for _, mode := range []wire.Mode{wire.Linearizable, wire.Stale} {
				seen := c.queryTime(m.id, mode)
				if behind := c.now - seen; behind < 0 || behind > 2*queryClockEveryMs {
					t.Errorf("a %v query through member %d of %d is %d ms behind", mode, m.id, len(c.members), behind)
				}
				latest = max(latest, seen)
			}
		}
		if got := c.leader().r.Status().LastIndex; got != last {
			t.Errorf("the idle log grew from %d to %d", last, got)
		}
		if c.inc(1); c.leader().r.Applied().Clock < latest {
			t.Errorf("a call is stamped %d after a query saw %d", c.leader().r.Applied().Clock, latest)
		}
	}
}

// A renewal that is stamped but not committed may still extend a lease, so no query may see
// a later time without it.
func TestQueryClockWaitsForUncommittedEntries(t *testing.T) {
	c := newClockTrio(t, 3, 0)
	c.ticks(secondTicks)
	c.member(2).down, c.member(3).down = true, true
	stamped := c.now
	c.member(1).r.Submit(c.member(1), wire.Request{Op: wire.OpPropose, Payload: inc()})
	c.settle()
	c.ticks(2 * secondTicks)
	if seen := c.queryTime(1, wire.Stale); seen > stamped {
		t.Errorf("a query sees a time %d ms after an entry that it lacks", seen-stamped)
	}
}
