package replica

import (
	"math"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// A call's cost is known only after the call has run. The leader estimates the cost from
// the time that its applier spent on the same client's earlier calls of the same method.
//
// An estimation error is multiplied by the number of calls admitted with that estimate. So
// trust in an estimate grows gradually, as in TCP slow start. If n calls were in flight at
// the last measurement, the estimate applies to at most windowGrowth*n concurrent calls.
// Further calls are charged unknownNs.

const (
	// unknownNs is charged for a call without a trusted estimate. It is roughly the time
	// that a call takes to use up the default instruction budget.
	unknownNs    = 5 * nsPerMs
	windowGrowth = 4
	// An estimate is an average over the last historyNs of execution time.
	historyNs = 50 * nsPerMs
	// costsMax bounds the number of estimates. At the limit all are discarded, and those
	// still in use are relearned within a few commits.
	costsMax = 1 << 15
	// targetBytesMax bounds the encoded object and method names; no valid pair is longer.
	targetBytesMax = 160
)

// Clients are identified by their session, which survives forwarding and reconnects.
// Commands outside a session are attributed to these pseudo-clients.
const (
	noSession      = 0
	openingSession = math.MaxUint64 - iota
	leaderItself
)

// mean is a moving average of the time per call over the last historyNs of execution time.
type mean struct{ ns, calls float64 }

func (m *mean) add(ns int64, calls int) {
	keep := 1.0
	if room := max(float64(historyNs-ns), 0); m.ns > room {
		keep = room / m.ns
	}
	m.ns, m.calls = m.ns*keep+float64(ns), m.calls*keep+float64(calls)
}

// cost is the estimated cost when a given client calls a given method of an object. A nil
// *cost estimates every call at zero.
type cost struct {
	costKey
	own      mean
	method   *mean // average over all methods with this name; used until the "own" field has a measurement
	inFlight int   // admitted and not yet applied
	window   int   // number of in-flight calls for which the estimate is trusted
}

type costKey struct {
	client uint64
	target string
}

type costs struct {
	byKey    map[costKey]*cost
	byMethod map[string]*mean
	last     *cost // the most recently used estimate; saves a lookup for a pipelining client
}

// costOf returns the client that sent an encoded command, and the command's estimate.
func (r *Replica) costOf(cmd []byte) (client uint64, c *cost) {
	client, target, method := classify(cmd)
	if r.cfg.Stopwatch == nil {
		return client, nil
	}
	s := &r.admission.costs
	if c = s.last; c != nil && c.client == client && c.target == string(target) {
		return client, c
	}
	if c = s.byKey[costKey{client, string(target)}]; c == nil {
		if s.byKey == nil || len(s.byKey) >= costsMax {
			*s = costs{byKey: map[costKey]*cost{}, byMethod: map[string]*mean{}}
		}
		c = &cost{costKey: costKey{client, string(target)}, method: s.byMethod[string(method)], window: 1}
		if c.method == nil {
			c.method = new(mean)
			s.byMethod[string(method)] = c.method
		}
		s.byKey[c.costKey] = c
	}
	s.last = c
	return client, c
}

// classify returns a command's client and the bytes that name its object and method. For
// commands other than calls, both names are the command's kind.
func classify(cmd []byte) (client uint64, target, method []byte) {
	cmd = command.WithoutBy(cmd)
	kind := cmd[min(len(cmd), 1):min(len(cmd), 2)]
	d := codec.NewDecoder(cmd)
	h, err := command.DecodeHead(&d)
	switch {
	case err != nil, h.Kind == command.Tick:
		return leaderItself, kind, kind
	case h.Kind == command.Open && h.Session != 0: // the session's first call must not overtake its Open
		client = h.Session
	case h.Kind == command.Open:
		return openingSession, kind, kind
	case h.In:
		client = h.Session
	default:
		client = noSession
	}
	if h.Kind == command.Call {
		start := d.Offset()
		if _, err = d.Bytes(); err == nil {
			method, err = d.Bytes()
		}
		if err == nil && d.Offset()-start <= targetBytesMax {
			return client, cmd[start:d.Offset()], method
		}
	}
	return client, kind, kind
}

// mean returns the measured time per call, or 0 if there is no measurement.
func (c *cost) mean() int64 {
	if c == nil {
		return 0
	}
	m := &c.own
	if m.calls == 0 {
		m = c.method
	}
	if m.calls == 0 {
		return 0
	}
	return max(int64(m.ns/m.calls), 1)
}

// path returns the admission path for the next call. An unmeasured call is presumed cheap,
// but is charged unknownNs, which limits the harm if it is expensive.
func (c *cost) path() path {
	if c.mean() > cheapNs {
		return regular
	}
	return express
}

// admit counts a call as in flight and returns its charge.
func (c *cost) admit() int64 {
	if c == nil {
		return 0
	}
	ns := c.mean()
	if ns == 0 || c.inFlight >= c.window {
		ns = max(ns, unknownNs)
	}
	c.inFlight++
	return ns
}

// A charge is the part of a path's budget that admitted calls hold.
type charge struct {
	cost *cost
	path path
	ns   int64
}

// release frees the budget held by calls that were applied or will never be applied.
func (a *admission) release(c charge, calls int) {
	if c.cost != nil {
		c.cost.inFlight -= calls
		a.work[c.path] -= c.ns
	}
}

// Run is a sequence of calls in one entry that share an estimate. The applier times it as
// a whole and returns it in Done.
type Run struct {
	charge
	term   raft.Term
	calls  int
	tookNs int64
}

// runsOf groups an entry's consecutive calls that share an estimate into runs.
func (r *Replica) runsOf(calls []proposal) (runs []Run) {
	if r.cfg.Stopwatch == nil {
		return nil
	}
	for i := range calls {
		c := calls[i].charge
		if n := len(runs) - 1; n >= 0 && runs[n].cost == c.cost && runs[n].path == c.path {
			runs[n].ns += c.ns
			runs[n].calls++
		} else {
			runs = append(runs, Run{charge: c, term: r.Term(), calls: 1})
		}
	}
	return runs
}

// recordRuns updates the estimates from finished runs, and releases their charges.
func (r *Replica) recordRuns(runs []Run) {
	for _, run := range runs {
		if run.term != r.wasTerm || r.wasState != raft.Leader {
			continue // the run was charged in an earlier term of leadership
		}
		if c := run.cost; c != nil {
			c.own.add(run.tookNs, run.calls)
			c.method.add(run.tookNs, run.calls)
			c.window = max(c.window, windowGrowth*c.inFlight)
		}
		r.admission.release(run.charge, run.calls)
	}
}

// A Stopwatch returns the nanoseconds since it was last called. The applier calls it before
// an entry and after each Run, passing the number of calls run and the state machine's
// total charges.
type Stopwatch func(calls int, charged luafsm.Charges) int64

// runTimer times the runs of the entry that is being applied.
type runTimer struct {
	stopwatch Stopwatch
	machine   *luafsm.Machine
	runs      []Run // the unfinished runs
	done      int   // finished calls of runs[0]
}

func (t *runTimer) start(m *luafsm.Machine, runs []Run) {
	t.machine = m
	t.runs = runs
	t.done = 0
	if len(runs) > 0 {
		t.stopwatch(0, m.Charged())
	}
}

func (t *runTimer) callEnded() {
	if t.done++; len(t.runs) > 0 && t.done == t.runs[0].calls {
		t.runs[0].tookNs = t.stopwatch(t.done, t.machine.Charged())
		t.runs, t.done = t.runs[1:], 0
	}
}
