//go:build linux

package chaos

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"
)

// currentLeader is a special value for step.target. It means whichever node is the leader when the
// step starts.
const currentLeader = -1

// step is one fault in a plan. Its field "gap" is the time to wait before injecting the fault, and
// "hold" is how long the fault lasts.
type step struct {
	class  string
	target int // a node index, or currentLeader
	// secondNode is the index of a node other than the target. A fault on a single link affects the
	// link between the target and this node. A fault aimed at the leader hits this node instead if
	// the cluster has no leader.
	secondNode int
	reject     bool // whether a cut link closes its connections
	gap, hold  time.Duration
	amount     time.Duration // size of a delay or clock offset
}

func (s step) String() string {
	target := fmt.Sprintf("n%d", s.target+1)
	if s.target == currentLeader {
		target = "the leader"
	}
	return fmt.Sprintf("%s %s (other n%d, reject %v, amount %v) for %v", s.class, target, s.secondNode+1, s.reject, s.amount, s.hold)
}

type lane struct {
	name    string
	classes []string
}

// lanes groups the classes of fault by the resource that they affect. Faults from different lanes
// can be active at the same time, but each lane injects only one fault at a time.
var lanes = []lane{
	{"process", []string{"kill", "pause", "power", "stop", "pause", "transfer", "blackout"}},
	{"disk", []string{"disk slow", "disk fail", "disk full", "disk stall"}},
	{"net", []string{"cut one way", "cut both ways", "block tcp", "isolate", "deaf", "halves", "lag", "reset clients"}},
	{"clock", []string{"clock ahead", "clock behind"}},
}

// These constants limit how long a fault lasts (hold) and the pause between faults (gap). holdMax
// exceeds both the longest election timeout (1.2 s) and the time that a client waits for an
// unresponsive node. A fault can therefore trigger elections and make clients switch nodes.
const (
	gapMin, gapMax   = 300 * time.Millisecond, 1500 * time.Millisecond
	holdMin, holdMax = 300 * time.Millisecond, 3 * time.Second
	lagMax           = 150 * time.Millisecond
	diskDelayMax     = 100 * time.Millisecond
	// clockOffsetMax is the largest offset that one clock fault adds. It exceeds a session's time
	// to live (one hour), so sessions would expire if the cluster trusted the wrong clock.
	clockOffsetMax = 2 * time.Hour
)

// plan returns the faults to inject into a cluster of the given size, as one list of steps for each
// element of lanes. The seed determines the steps, but not their exact timing or which node is the
// leader at that time. Every class of fault appears at least once, so the plan may take longer than
// the requested duration.
func plan(seed uint64, nodes int, duration time.Duration) [][]step {
	all := make([][]step, len(lanes))
	for i, lane := range lanes {
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		var deck []string
		for elapsed := time.Duration(0); elapsed < duration || len(deck) > 0; {
			// Draw from a shuffled deck, so that every class of fault is used before any is
			// repeated.
			if len(deck) == 0 {
				for _, j := range rng.Perm(len(lane.classes)) {
					deck = append(deck, lane.classes[j])
				}
			}
			s := randomStep(rng, nodes)
			s.class, deck = deck[0], deck[1:]
			s.amount = randomAmount(rng, s.class)
			all[i] = append(all[i], s)
			elapsed += s.gap + s.hold
		}
	}
	return all
}

func randomStep(rng *rand.Rand, nodes int) step {
	s := step{
		target: rng.IntN(nodes), reject: rng.IntN(3) == 0,
		gap:  gapMin + time.Duration(rng.Int64N(int64(gapMax-gapMin))),
		hold: holdMin + time.Duration(rng.Int64N(int64(holdMax-holdMin))),
	}
	s.secondNode = (s.target + 1 + rng.IntN(nodes-1)) % nodes
	if rng.IntN(2) == 0 {
		s.target = currentLeader
	}
	return s
}

// amountMax gives the largest delay or clock offset (step.amount) for each class of fault that has
// one.
var amountMax = map[string]time.Duration{"disk slow": diskDelayMax, "lag": lagMax, "clock ahead": clockOffsetMax, "clock behind": clockOffsetMax}

func randomAmount(rng *rand.Rand, class string) time.Duration {
	limit := amountMax[class]
	if limit == 0 {
		return 0
	}
	return 1 + time.Duration(rng.Int64N(int64(limit)))
}

func TestPlanIsDeterministic(t *testing.T) {
	a, b := plan(7, 5, time.Minute), plan(7, 5, time.Minute)
	if !reflect.DeepEqual(a, b) {
		t.Error("one seed gave two plans")
	}
	if reflect.DeepEqual(a, plan(8, 5, time.Minute)) {
		t.Error("two seeds gave one plan")
	}
	for i, lane := range plan(9, 5, time.Second) {
		seen := map[string]bool{}
		for _, s := range lane {
			seen[s.class] = true
			if s.target == s.secondNode || s.target < currentLeader || s.target >= 5 || s.secondNode < 0 || s.secondNode >= 5 {
				t.Errorf("%v", s)
			}
		}
		for _, class := range lanes[i].classes {
			if !seen[class] {
				t.Errorf("a plan without %s", class)
			}
		}
	}
}
