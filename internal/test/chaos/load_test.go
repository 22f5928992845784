//go:build linux

package chaos

import (
	"context"
	_ "embed"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/scripts"
)

//go:embed testdata/ledger.lua
var ledgerSource string

// callOutcome is the outcome of a call, as far as the client knows.
type callOutcome int

const (
	succeeded      callOutcome = iota
	refused                    // the call had no effect
	outcomeUnknown             // no response before the timeout
	resultLost                 // the call took effect, but its result was lost
)

// classifyError determines a call's outcome from its error. The second result is true if the error
// indicates a bug, because none of the injected faults could have caused it.
func classifyError(err error) (outcome callOutcome, isBug bool) {
	switch client.CodeOf(err) {
	case client.CodeOK:
		return succeeded, false
	case client.CodeTimeout:
		return outcomeUnknown, false
	case client.CodeHappened:
		return resultLost, false
	case client.CodeNoLeader, client.CodeOverloaded, client.CodeClosed, client.CodeDiverged, client.CodeSession:
		return refused, false
	}
	return outcomeUnknown, true
}

// These constants control the calls that the workers make.
const (
	// callTimeout is short so that some calls end with an unknown outcome.
	callTimeout = 2500 * time.Millisecond
	// callsMax is the maximum number of calls per worker.
	callsMax = 20_000
	// pauseMax is the longest pause between two calls of a worker.
	pauseMax = 12 * time.Millisecond
	// The workers share a small set of keys. They move on to a new set after a fixed number of
	// calls, so that each key's history stays short enough to check for linearizability.
	keySetSize     = 4
	callsPerKeySet = 600
	// stalenessBound is how far out of date the result of a bounded read may be. clockResolution is
	// the resolution of the clock that a node uses to measure staleness.
	stalenessBound  = 400 * time.Millisecond
	clockResolution = time.Millisecond
	// lockTTL is short so that some locks expire and go to other workers.
	lockTTL = 0.3
)

// readModes lists the modes in which workers read registers. A worker picks an entry at random, so
// a mode that is listed twice is used twice as often.
var readModes = []client.Mode{client.Linearizable, client.Lease, client.Lease, client.Bounded(stalenessBound), client.Stale}

// A recordingBug is a deliberate mistake in how the workers record their calls. It is used to prove
// that the checks can fail.
type recordingBug string

const (
	noBug               recordingBug = ""
	staleAsLinearizable recordingBug = "stale"   // record stale reads as linearizable
	staleAsBounded      recordingBug = "bounded" // record stale reads as bounded
	unknownAsRefused    recordingBug = "unknown" // record writes with an unknown outcome as refused
)

// ledgerAdd records one call of ledger:add and its outcome.
type ledgerAdd struct {
	id      string
	outcome callOutcome
	total   int64
}

// grant records one successful acquisition of a lock.
type grant struct {
	name      string
	owner     string
	token     int64
	call, ret int64
}

// load runs the clients while faults are injected, and records the responses.
type load struct {
	c       *cluster
	bug     recordingBug
	began   time.Time
	ctx     context.Context
	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu sync.Mutex
	// ops holds the operations on registers (keys of the kv object). If an operation's outcome is
	// unknown, its end time is neverReturned.
	ops           []porcupine.Operation
	staleOps      []porcupine.Operation // stale reads of registers
	reads         map[client.Mode]int   // number of successful reads in each mode
	adds          []ledgerAdd
	grants        []grant
	outcomeCounts [4]int
	registerCalls int // number of calls on registers started so far
}

// deploy deploys the objects that the load uses.
func (c *cluster) deploy() {
	c.t.Helper()
	cl := c.dial(0, client.Config{Timeout: patience})
	defer cl.Close()
	given := []client.Script{{Name: "ledger.lua", Source: ledgerSource}}
	for _, s := range scripts.All() {
		if s.Name == "kv.lua" || s.Name == "lock.lua" {
			given = append(given, s)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if _, _, err := cl.Deploy(ctx, given); err != nil {
		c.t.Fatal(err)
	}
}

// startLoad starts two clients per node. One has a single worker and initially
// connects to that node. The other is shared by three workers and connects to
// the next node.
func (c *cluster) startLoad(seed uint64, bug recordingBug) *load {
	c.t.Helper()
	l := &load{c: c, bug: bug, began: time.Now(), reads: map[client.Mode]int{}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	c.t.Cleanup(l.stop)
	for i := range len(c.nodes) {
		conf := client.Config{Timeout: callTimeout}
		own, shared := c.dial(i, conf), c.dial(i+1, conf)
		c.t.Cleanup(func() { own.Close(); shared.Close() })
		for j, w := range []*worker{{cl: own, do: (*worker).randomRegisterOp}, {cl: shared, do: (*worker).randomRegisterOp}, {cl: shared, do: (*worker).addToLedger}, {cl: shared, do: (*worker).acquireOrRelease}} {
			id := 4*i + j
			w.load, w.name, w.rng = l, fmt.Sprintf("w%d", id), rand.New(rand.NewPCG(seed, uint64(1000+id)))
			w.historyID, w.lastSeen = id, map[string]string{}
			l.workers.Go(w.run)
		}
	}
	return l
}

// stop ends the load and waits for the calls in flight.
func (l *load) stop() {
	l.cancel()
	l.workers.Wait()
}

func (l *load) now() int64 { return int64(time.Since(l.began)) }

// worker is a simulated user that makes one call at a time.
type worker struct {
	load *load
	cl   *client.Client
	do   func(*worker, int)
	name string
	// historyID identifies the worker in the history for the linearizability checker. The worker
	// takes a new id after a call with an unknown outcome, because the checker treats that call as
	// still running under the old id.
	historyID int
	rng       *rand.Rand
	lastSeen  map[string]string // the last value that this worker saw for each key
}

func (w *worker) run() {
	for i := 0; i < callsMax && w.load.ctx.Err() == nil; i++ {
		w.do(w, i)
		time.Sleep(time.Duration(w.rng.Int64N(int64(pauseMax))))
	}
}

// recordOutcome classifies the outcome of a call from the error that the client received, and
// counts it.
func (w *worker) recordOutcome(description string, err error) callOutcome {
	outcome, isBug := classifyError(err)
	if isBug {
		w.load.c.recordViolation("%s: %s: %v", w.name, description, err)
	}
	w.load.mu.Lock()
	w.load.outcomeCounts[outcome]++
	w.load.mu.Unlock()
	return outcome
}

// randomKey picks one of the keys in use at random.
func (w *worker) randomKey() string {
	w.load.mu.Lock()
	defer w.load.mu.Unlock()
	w.load.registerCalls++
	return fmt.Sprintf("k%d", w.load.registerCalls/callsPerKeySet*keySetSize+w.rng.IntN(keySetSize))
}

// randomRegisterOp performs a random get, set or swap on a key. It never writes the same value twice.
func (w *worker) randomRegisterOp(i int) {
	in := input{kind: get, key: w.randomKey(), mode: readModes[w.rng.IntN(len(readModes))]}
	if draw := w.rng.IntN(10); draw < 3 {
		in.kind, in.mode, in.value = set, 0, fmt.Sprintf("%s-%d", w.name, i)
	} else if draw < 6 {
		in.kind, in.mode, in.expected, in.value = swap, 0, w.lastSeen[in.key], fmt.Sprintf("%s-%d", w.name, i)
	}
	op := porcupine.Operation{ClientId: w.historyID, Input: in, Call: w.load.now()}
	out, err := w.sendRegisterOp(in)
	op.Return = w.load.now()
	outcome := w.recordOutcome(in.String(), err)
	switch {
	case outcome == refused, outcome == outcomeUnknown && in.kind == get, outcome == outcomeUnknown && w.load.bug == unknownAsRefused:
		return
	case outcome == outcomeUnknown:
		op.Return, out.unknown = neverReturned, true
		w.historyID += 1000
	case outcome == resultLost:
		out.unknown = true
	case in.kind == set:
		w.lastSeen[in.key] = in.value
	default:
		w.lastSeen[in.key] = out.value
	}
	op.Output = out
	w.load.recordOperation(op)
}

// recordOperation records a completed operation for the checker. A bounded read may return an older
// state, so its start time is moved back by the staleness bound. Stale reads may be of any age and
// are recorded separately.
func (l *load) recordOperation(op porcupine.Operation) {
	mode := op.Input.(input).mode
	l.mu.Lock()
	defer l.mu.Unlock()
	if op.Input.(input).kind == get {
		l.reads[mode]++
	}
	if mode == client.Stale {
		l.staleOps = append(l.staleOps, op)
		return
	}
	if within, ok := mode.Within(); ok {
		op.Call = max(op.Call-int64(time.Duration(within)*time.Millisecond+clockResolution), 0)
	}
	l.ops = append(l.ops, op)
}

// sendRegisterOp sends the cluster one operation on a register (a key of the kv object), and
// returns the result.
func (w *worker) sendRegisterOp(in input) (output, error) {
	ctx := context.Background()
	switch in.kind {
	case get:
		mode := in.mode
		if _, ok := mode.Within(); w.load.bug == staleAsLinearizable || (ok && w.load.bug == staleAsBounded) {
			mode = client.Stale
		}
		v, err := w.cl.Reading(mode).Query(ctx, "kv", "get", in.key)
		if _, ok := mode.Within(); (ok || mode == client.Stale) && client.CodeOf(err) == client.CodeNotFound {
			// This read saw the state from before kv was deployed. Treat that as a key without a
			// value.
			err = nil
		}
		return output{value: stringAt(v, 0)}, err
	case set:
		v, err := w.cl.Call(ctx, "kv", "set", in.key, in.value)
		return output{value: stringAt(v, 0)}, err
	}
	var expected any
	if in.expected != "" {
		expected = in.expected
	}
	v, err := w.cl.Call(ctx, "kv", "swap", in.key, expected, in.value)
	return output{swapped: len(v) > 0 && v[0] == true, value: stringAt(v, 1)}, err
}

// stringAt returns the result at position i as a string, or "" if it is nil.
func stringAt(v []any, i int) string {
	if i >= len(v) {
		return ""
	}
	s, _ := v[i].(string)
	return s
}

func (w *worker) addToLedger(i int) { w.add(i) }

// add adds a unique id to the ledger object, which counts how many times each id was added.
func (w *worker) add(i int) ledgerAdd {
	a := ledgerAdd{id: fmt.Sprintf("%s-%d", w.name, i)}
	v, err := w.cl.Call(context.Background(), "ledger", "add", a.id)
	if a.outcome = w.recordOutcome("ledger:add", err); a.outcome == succeeded {
		a.total, _ = v[0].(int64)
		if v[1] != int64(1) {
			w.load.c.recordViolation("%s: ledger:add(%q) happened %v times", w.name, a.id, v[1])
		}
	}
	w.load.mu.Lock()
	w.load.adds = append(w.load.adds, a)
	w.load.mu.Unlock()
	return a
}

// acquireOrRelease performs the worker's i-th call on a random lock: an attempt to acquire it if i
// is even, and a release if i is odd. It records successful acquisitions for checkGrants.
func (w *worker) acquireOrRelease(i int) {
	name := fmt.Sprintf("l%d", w.rng.IntN(2))
	if i%2 == 1 {
		_, err := w.cl.Call(context.Background(), "lock", "release", name, w.name)
		w.recordOutcome("lock:release", err)
		return
	}
	g := grant{name: name, owner: w.name, call: w.load.now()}
	v, err := w.cl.Call(context.Background(), "lock", "try_acquire", name, w.name, lockTTL)
	g.ret = w.load.now()
	if w.recordOutcome("lock:try_acquire", err) != succeeded || v[0] == nil {
		return
	}
	g.token, _ = v[0].(int64)
	w.load.mu.Lock()
	w.load.grants = append(w.load.grants, g)
	w.load.mu.Unlock()
}
