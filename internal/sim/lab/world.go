// Package lab is a whole cluster on one goroutine, in virtual time, for specs:
// the replica, applier, store and machine of production (internal/server/replica, raft,
// persist, luafsm) with clocks, a network and disks that follow from a seed.
//
// # What it promises
//
// Equal seeds and equal use give equal worlds: nothing in here looks at the
// machine's clock, at random sources of its own or at the order of a map. Time
// passes only in Step, from one event to the next, however far away that is.
// Clients are as those of package client: a call goes to a node, is tried again
// elsewhere when its answer is lost, and happens exactly once.
//
// # What it asks of the caller
//
// All methods are called by one goroutine at a time. A World whose Err is not
// nil does nothing more.
//
// # Beside internal/test/simulator
//
// The simulator looks for bugs of the cluster: it breaks all that can break and
// checks every log, vote and digest after every event. A lab looks for bugs of
// the objects that people write: its faults are those that a correct cluster
// survives with all that it promises, few enough that calls come to their end
// within seconds, and it checks nothing that the spec does not. It is in the
// binary that people use, which internal/test/simulator with its checks and planted bugs
// must not be.
//
// # Where to start reading
//
// world.go has the World, member.go its nodes, network.go
// the messages between them, client.go the clients, control.go what a spec does to
// nodes, faults.go what goes wrong by itself, view.go what a picture of it shows.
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
	// NodesMax bounds a cluster.
	NodesMax = 9
	// eventsMax ends a world that makes events without letting time pass: a day of
	// five nodes has fewer.
	eventsMax = 50_000_000
	// start is what the clocks show at the beginning, in ms since 1970:
	// 2027-01-15 08:00:00 UTC.
	start = 1_800_000_000_000
)

// Config of a World.
type Config struct {
	Seed  uint64
	Nodes int // voters, n1, n2 and so on
	// Memo, if set, is shared with other worlds that get the same scripts.
	Memo *luafsm.Memo
	// Story, if set, is told what happens: one line each.
	Story func(line string)
	// Print, if set, receives what replicated code prints at the leader, and queries
	// at any node.
	Print func(text string)
	// View, if set, is told what a picture of the world needs. Messages then take long
	// enough to be seen, and nodes write snapshots after few entries.
	View View
}

// World is one cluster and all that can happen to it.
type World struct {
	conf  Config
	rng   *rand.Rand
	clock virtual.Time
	err   error

	members []*member
	cut     map[link]bool // by themselves, see faults.go
	apart   map[link]bool // by Cut
	faults  faults
	stats   Stats
	querier *luafsm.Querier // of Ask
}

// New returns a world whose nodes are about to start.
func New(conf Config) *World {
	w := &World{conf: conf, rng: rand.New(rand.NewPCG(conf.Seed, 0x6c6162)), cut: map[link]bool{}, apart: map[link]bool{}, querier: luafsm.NewQuerier()}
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

// After makes something happen later.
func (w *World) After(delay time.Duration, run func()) *virtual.Event {
	return w.clock.After(delay, run)
}

// Step lets the next event happen. It is false when there is none, or when
// something went wrong.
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

// StepBy is Step up to a time, in which the world then is: false when nothing more
// happens by it.
func (w *World) StepBy(end time.Duration) (ok bool) {
	return w.guarded(func() bool { return w.clock.StepBy(end) })
}

// fail ends the world: this is a bug of the cluster or of this package.
func (w *World) fail(err error) {
	if w.err == nil {
		w.err = fmt.Errorf("seed %d: after %v of virtual time: %w", w.conf.Seed, w.clock.Now, err)
	}
}

// Err is what went wrong with the world itself.
func (w *World) Err() error { return w.err }

// Elapsed is how much virtual time has passed.
func (w *World) Elapsed() time.Duration { return w.clock.Now }

// Now is what a clock without error shows.
func (w *World) Now() time.Time { return time.UnixMilli(start).UTC().Add(w.clock.Now) }

// Rand draws a number from 0 up to n-1.
func (w *World) Rand(n int) int { return w.rng.IntN(n) }

// Float draws a number from 0 up to 1.
func (w *World) Float() float64 { return w.rng.Float64() }

// Stats is what happened so far.
func (w *World) Stats() Stats { return w.stats }

func (w *World) print(_, text string) {
	if w.conf.Print != nil {
		w.conf.Print(text)
	}
}

// Tell adds a line to the story.
func (w *World) Tell(format string, args ...any) {
	if w.conf.Story != nil {
		w.conf.Story(fmt.Sprintf("%10.3f s  ", w.clock.Now.Seconds()) + fmt.Sprintf(format, args...))
	}
}

// between draws a duration.
func (w *World) between(low, high time.Duration) time.Duration {
	return low + time.Duration(w.rng.Int64N(int64(max(high-low, 1))))
}

// anyMember draws a member, up or down.
func (w *World) anyMember() *member { return w.members[w.rng.IntN(len(w.members))] }

// Stats counts what went wrong by itself: a run in which nothing did shows
// nothing.
type Stats struct {
	Crashes   int `json:"crashes"`   // nodes that lost power or were killed
	Leaders   int `json:"leaders"`   // of these, those that led
	Cuts      int `json:"cuts"`      // of links, or of a node from all others
	Pauses    int `json:"pauses"`    // nodes that stood still
	Transfers int `json:"transfers"` // of leadership
	Lost      int `json:"lost"`      // messages between nodes
	Late      int `json:"late"`      // messages between nodes that took much longer
	Doubled   int `json:"doubled"`   // messages between nodes that came twice
	Unheard   int `json:"unheard"`   // requests and answers of clients that were lost
	Retries   int `json:"retries"`   // tries of calls after the first
}

// Add adds the counts of another world.
func (s *Stats) Add(o Stats) {
	sum, more := reflect.ValueOf(s).Elem(), reflect.ValueOf(o)
	for i := range sum.NumField() {
		sum.Field(i).SetInt(sum.Field(i).Int() + more.Field(i).Int())
	}
}

// Faults is how much went wrong.
func (s Stats) Faults() int {
	return s.Crashes + s.Cuts + s.Pauses + s.Transfers + s.Lost + s.Late + s.Doubled + s.Unheard
}

func (s Stats) String() string {
	return fmt.Sprintf("%d crashes (%d of leaders), %d partitions, %d pauses, %d leadership transfers; messages: %d lost, %d delayed, %d duplicated; clients: %d requests or responses lost, %d retries",
		s.Crashes, s.Leaders, s.Cuts, s.Pauses, s.Transfers, s.Lost, s.Late, s.Doubled, s.Unheard, s.Retries)
}
