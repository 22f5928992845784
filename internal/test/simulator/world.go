package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/raft"
)

const (
	// faultTime is the length of the fault phase.
	faultTime = 20 * time.Second
	// calmerTimes is how many times the fault phase may be extended if too few calls took
	// effect or too few faults occurred. If too few calls took effect, faults also become
	// rarer.
	calmerTimes = 2
	// healTime is the time allowed for the members to converge after the last fault: ten
	// times the longest election timeout, plus a snapshot transfer in small chunks.
	healTime = 30 * time.Second
	// storyLines is the number of trace lines shown for a failure.
	storyLines = 120
	// eventsMax stops a world that generates events without advancing time.
	eventsMax = 5_000_000
)

// world is a simulated cluster with its faults and its reference model. The seed determines
// all of it.
type world struct {
	virtual.Time
	seed    uint64
	rng     *rand.Rand
	profile profile
	faults  bool          // true during the fault phase
	calm    time.Duration // multiplier for the intervals between faults
	// atRisk is the member whose disk may lack acknowledged data. It is cleared when that
	// member is trusted again or removed. The cause is a corrupt disk, a power failure
	// (past or scheduled) under async durability, or a stop under memory durability. Only
	// one member may be at risk at a time, since no cluster survives the loss of a
	// majority.
	atRisk *member

	members  []*member           // members in service
	machines map[raft.ID]*member // all members, including retired ones
	founding raft.Configuration
	revision int64 // revision of the latest deploy
	net      network
	clients  []*client
	history  history
	backups  *backups // nil without a backup destination
	stats    stats

	telling bool
	print   func(line string) // if not nil, receives every trace line
	story   []string          // the most recent trace lines
	hash    uint64            // hash of the whole trace, for checking determinism
}

// newWorld creates the world for a seed. If telling is set, it records a trace.
func newWorld(seed uint64, telling bool, print func(string)) *world {
	w := &world{seed: seed, machines: map[raft.ID]*member{}, rng: rand.New(rand.NewPCG(seed, 0x73796e637368)), faults: true, calm: 1, telling: telling, print: print}
	w.profile = drawProfile(w.rng)
	if seed%wideEvery == 0 {
		w.profile.widen(w.rng)
	}
	w.profile.drawExpiry(seed)
	w.drawBackups()
	w.net.init(w)
	w.history.init(w)
	w.makeMembers()
	w.makeClients()
	w.log("%+v", w.profile)
	return w
}

// run runs the simulation to its end and returns the first failure.
func (w *world) run() (err error) {
	defer func() {
		switch x := recover().(type) {
		case nil:
		case *failure:
			err = x
		default:
			err = &failure{ownInvariant, fmt.Errorf("panic: %v\n%s", x, trace())}
		}
	}()
	if w.backups != nil {
		defer w.backups.end()
	}
	if w.seed%restartsEvery == 0 {
		w.playRestarts()
	}
	for _, m := range w.members {
		w.After(w.between(0, 100*time.Millisecond), m.start)
	}
	w.nemesis()
	w.runUntil(faultTime)
	for range calmerTimes {
		switch {
		case w.stats.Effects < effectsMin:
			w.log("little has happened: the faults become rarer")
			w.calm *= 4
		case w.stats.faults() < faultsMin:
			// Some members must be spared most crashes, but any member may pause.
			w.log("little has gone wrong: the faults go on, with more pauses")
			w.every(min(w.profile.CrashEvery, faultTime/(2*faultsMin)), w.pause)
		default:
			w.heal()
			return nil
		}
		w.runUntil(w.Now + faultTime)
	}
	w.heal()
	return nil
}

func (w *world) runUntil(t time.Duration) {
	over := false
	w.After(t-w.Now, func() { over = true })
	for !over {
		w.Step()
		if w.Count > eventsMax {
			w.fail(simulatorItself, "more than %d events in %s", eventsMax, w.Now)
		}
	}
}

// between returns a random duration in [low, high).
func (w *world) between(low, high time.Duration) time.Duration {
	return low + time.Duration(w.rng.Int64N(int64(max(high-low, 1))))
}

// chance returns true with probability p during the fault phase.
func (w *world) chance(p float64) bool { return w.faults && w.rng.Float64() < p }

// log adds a line to the trace. Tracing is off when many seeds are run; a failing seed is
// then rerun with tracing on.
func (w *world) log(format string, args ...any) {
	if !w.telling {
		return
	}
	line := fmt.Sprintf("%10.6f ", w.Now.Seconds()) + fmt.Sprintf(format, args...)
	for i := 0; i < len(line); i++ { // FNV-1a
		w.hash = (w.hash ^ uint64(line[i])) * 0x100000001b3
	}
	if w.print != nil {
		w.print(line)
	}
	if w.story = append(w.story, line); len(w.story) == 2*storyLines {
		w.story = slices.Delete(w.story, 0, storyLines)
	}
}

func (w *world) lastEvents() string {
	return strings.Join(w.story[max(len(w.story)-storyLines, 0):], "\n")
}

func (w *world) anyMember() *member { return w.members[w.rng.IntN(len(w.members))] }
