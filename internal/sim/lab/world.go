// Package lab simulates a cluster on one goroutine in virtual time, for running specs. It
// runs the production replica, applier, store and state machine, with clocks, network and
// disks driven by a seed.
//
// # Guarantees
//
// The same seed and the same calls produce the same run: nothing depends on the real clock,
// other sources of randomness or map order. Time advances only in Step, which jumps to the
// next event, and in SkipIdle. Clients behave like those of package client: a call is
// retried on another node if its response is lost, and executes exactly once.
//
// # Requirements
//
// A World is not safe for concurrent use. Once Err is not nil, it does nothing more.
//
// # Comparison with internal/test/simulator
//
// The simulator looks for bugs in the cluster: it injects every possible fault and checks
// all logs, votes and digests after every event. This package looks for bugs in users'
// objects. It injects only faults that a correct cluster tolerates, rarely enough that
// calls complete within seconds, and leaves all checks to the spec. It is linked into the
// released binary, which the simulator with its checks and mutants must not be.
//
// # Where to start reading
//
// world.go defines World, member.go its nodes, network.go their network and client.go the
// clients. control.go has the operations that a spec performs on nodes, faults.go the
// random faults, idle.go the skipping of idle time, loops.go the check for endless timers, and
// view.go the hooks for visualisation.
package lab

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime/debug"
	"time"

	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

const (
	// NodesMax is the maximum cluster size.
	NodesMax = 9
	// eventsMax stops a simulation that generates events without advancing time. Five nodes
	// generate fewer events than this in a day of virtual time.
	eventsMax = 50_000_000
	// start is the initial wall clock time in Unix milliseconds: 2027-01-15 08:00:00 UTC.
	start = 1_800_000_000_000
)

type Config struct {
	Seed  uint64
	Nodes int // number of voters, named n1, n2 and so on
	// Memo, if set, is shared with other worlds that run the same scripts.
	Memo *luafsm.Memo
	// SkipLint sets replica.Applier.SkipLint on each node.
	SkipLint bool
	// AcceptRisks lets every deploy pass its risks, which are then only reported.
	AcceptRisks bool
	// StopLoops ends the world with an error if a timer runs without end; see loops.go.
	StopLoops bool
	// Story, if set, receives a trace of the run, one line per event.
	Story func(line string)
	// Print, if set, receives the output of replicated code on the leader, and of queries
	// on any node.
	Print func(text string)
	// View, if set, receives events for visualisation. Messages are then slowed down enough
	// to be visible, and nodes take frequent snapshots.
	View View
}

// A World is a simulated cluster with its network, clients and faults.
type World struct {
	conf  Config
	rng   *rand.Rand
	clock virtual.Time
	err   error

	members []*member
	cut     map[link]bool // links cut by random faults
	apart   map[link]bool // links cut by Cut and Isolate
	watches map[*Watch]bool
	faults  faults
	idle    idleness
	stats   Stats
	querier *luafsm.Querier // used by Ask
}

// New returns a world whose nodes are about to start.
func New(conf Config) *World {
	w := &World{conf: conf, rng: rand.New(rand.NewPCG(conf.Seed, 0x6c6162)), cut: map[link]bool{}, apart: map[link]bool{}, watches: map[*Watch]bool{}, querier: luafsm.NewQuerier()}
	if conf.View != nil {
		w.faults.snapshots = slowSnapshots
	}
	var founding raft.Configuration
	for i := range conf.Nodes {
		m := newMember(w, raft.ID(i+1))
		w.members = append(w.members, m)
		founding.Members = append(founding.Members, raft.Member{ID: m.id, Role: raft.Voter, Name: m.name, Addr: m.name})
	}
	for _, m := range w.members {
		m.founding = founding
		w.After(w.between(0, 20*time.Millisecond), m.start)
	}
	return w
}

func (w *World) After(delay time.Duration, run func()) *virtual.Event {
	return w.clock.After(delay, run)
}

// Step runs the next event. It returns false if there is none or the world has failed.
func (w *World) Step() (ok bool) { return w.guarded(w.clock.Step) }

func (w *World) guarded(step func() bool) (ok bool) {
	if w.err != nil {
		return false
	}
	defer func() {
		if x := recover(); x != nil {
			w.err = fmt.Errorf("seed %d: panic after %v of virtual time: %v\n%s", w.conf.Seed, w.clock.Now, x, debug.Stack())
			ok = false
		}
	}()
	ok = step()
	if w.clock.Count > eventsMax {
		w.fail(fmt.Errorf("simulation exceeded %d events", eventsMax))
	}
	return ok && w.err == nil
}

// StepBy is like Step, but has a deadline. If no event is due by then, StepBy advances the
// clock to the deadline and returns false.
func (w *World) StepBy(end time.Duration) (ok bool) {
	return w.guarded(func() bool { return w.clock.StepBy(end) })
}

// fail stops the world because of a bug in the cluster or in this package.
func (w *World) fail(err error) {
	if w.err == nil {
		w.err = fmt.Errorf("seed %d: after %v of virtual time: %w", w.conf.Seed, w.clock.Now, err)
	}
}

func (w *World) Err() error { return w.err }

// Elapsed returns the virtual time since the start.
func (w *World) Elapsed() time.Duration { return w.clock.Now }

// Now returns the virtual wall clock time, without skew.
func (w *World) Now() time.Time { return time.UnixMilli(start).UTC().Add(w.clock.Now) }

// Rand returns a random number in [0, n).
func (w *World) Rand(n int) int { return w.rng.IntN(n) }

// Float returns a random number in [0, 1).
func (w *World) Float() float64 { return w.rng.Float64() }

func (w *World) Stats() Stats { return w.stats }

func (w *World) print(_, text string) {
	if w.conf.Print != nil {
		w.conf.Print(text)
	}
}

// Tell adds a line to the trace; see Config.Story.
func (w *World) Tell(format string, args ...any) {
	if w.conf.Story != nil {
		w.conf.Story(fmt.Sprintf("%10.3f s  ", w.clock.Now.Seconds()) + fmt.Sprintf(format, args...))
	}
}

// between returns a random duration in [low, high).
func (w *World) between(low, high time.Duration) time.Duration {
	return low + time.Duration(w.rng.Int64N(int64(max(high-low, 1))))
}

func (w *World) anyMember() *member { return w.members[w.rng.IntN(len(w.members))] }

// Stats counts the injected faults, to show whether a run exercised any.
type Stats struct {
	Crashes   int `json:"crashes"`   // nodes that lost power or were killed
	Leaders   int `json:"leaders"`   // crashes of leaders
	Cuts      int `json:"cuts"`      // cut links and isolated nodes
	Pauses    int `json:"pauses"`    // paused nodes
	Transfers int `json:"transfers"` // leadership transfers
	Lost      int `json:"lost"`      // dropped peer messages
	Late      int `json:"late"`      // delayed peer messages
	Doubled   int `json:"doubled"`   // duplicated peer messages
	Unheard   int `json:"unheard"`   // lost client requests and responses
	Retries   int `json:"retries"`   // client retries
}

func (s *Stats) Add(o Stats) {
	sum, more := reflect.ValueOf(s).Elem(), reflect.ValueOf(o)
	for i := range sum.NumField() {
		sum.Field(i).SetInt(sum.Field(i).Int() + more.Field(i).Int())
	}
}

// Faults returns the total number of injected faults.
func (s Stats) Faults() int {
	return s.Crashes + s.Cuts + s.Pauses + s.Transfers + s.Lost + s.Late + s.Doubled + s.Unheard
}

func (s Stats) String() string {
	return fmt.Sprintf("%d crashes (%d of leaders), %d partitions, %d pauses, %d leadership transfers; messages: %d lost, %d delayed, %d duplicated; clients: %d requests or responses lost, %d retries",
		s.Crashes, s.Leaders, s.Cuts, s.Pauses, s.Transfers, s.Lost, s.Late, s.Doubled, s.Unheard, s.Retries)
}
