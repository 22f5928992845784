package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/raft"
)

const (
	// One in restartsEvery seeds begins with the scenario in this file.
	restartsEvery = 2
	// restartSteps is the number of restarts and partitions in that scenario.
	restartSteps = 12
	// formTime is the time allowed to form a cluster once the faults have ended.
	formTime = 15 * time.Second
)

// restarts is a scenario in which nodes without data directories find each other by gossip, and
// restart too quickly for their cluster to survive, while the network is partitioned. It checks
// that gossip.Bootstrap never splits a cluster, and that the nodes form one again.
//
// It has its own clock and random source, so it does not affect the rest of the seed.
type restarts struct {
	virtual.Time
	w   *world
	rng *rand.Rand

	expect int
	// mixed adds nodes at other addresses. Whether a cluster may be
	// bootstrapped can then be undecidable, so only safety is checked.
	mixed   bool
	running []*newcomer     // one node for each address
	started raft.ID         // the number of nodes so far
	apart   map[string]bool // the addresses on the other side of the partition
}

func (w *world) playRestarts() {
	r := &restarts{w: w, rng: rand.New(rand.NewPCG(w.seed, 0x7365617473))}
	r.expect, r.mixed = pick(r.rng, 2, 3, 3, 3, 5), r.rng.IntN(2) == 0
	r.log("restarts of %d nodes, mixed: %v", r.expect, r.mixed)
	for i := range r.expect {
		r.start(fmt.Sprintf("n%d", i), fmt.Sprintf("host%d", i))
	}
	r.pass(r.between(0, 3*time.Second))
	if r.mixed && r.rng.IntN(2) == 0 {
		r.strand()
	}
	for step := range restartSteps {
		switch x := r.rng.IntN(8); {
		case x < 2:
			r.partition()
		case x < 4 && r.mixed && len(r.running) < 2*r.expect:
			r.startElsewhere()
		default:
			r.restart(r.running[step%len(r.running)])
		}
		r.pass(r.between(0, pick(r.rng, 50*time.Millisecond, time.Second, 3*time.Second)))
	}
	r.log("the network is whole again")
	r.apart = nil
	if r.mixed {
		r.pass(formTime / 3)
	} else {
		r.formsCluster()
	}
}

func (r *restarts) partition() {
	r.apart = map[string]bool{}
	for _, n := range r.running {
		r.apart[n.meta.Addr] = r.rng.IntN(2) == 0
	}
	r.log("partition: %v", r.apart)
}

// strand tempts new nodes to split a running cluster. They start behind a partition, where the first
// meets one member. That member then leaves them, or restarts and makes up their number.
func (r *restarts) strand() {
	r.awaitCluster()
	old := slices.Clone(r.running)
	met, sameNames := old[0], r.rng.IntN(2) == 0
	r.apart = map[string]bool{met.meta.Addr: true}
	r.log("%v is cut off, and meets new nodes", met)
	add := func(i int) {
		name, addr := fmt.Sprintf("n%d", len(r.running)), fmt.Sprintf("host%d", len(r.running))
		if sameNames && i > 0 {
			name = old[i].name
		}
		r.apart[addr] = true
		r.start(name, addr)
	}
	r.pass(deadAfter) // a leader would still send its log to a new node
	add(1)
	r.pass(deadAfter)
	if sameNames {
		r.restart(met)
	} else {
		r.apart[met.meta.Addr] = false
		r.pass(deadAfter)
		add(0)
	}
	for i := 2; i < len(old); i++ {
		add(i)
	}
	r.pass(deadAfter)
	r.restart(r.running[len(old)]) // now the new nodes know of the cluster only from each other
	r.pass(2 * deadAfter)
}

// startElsewhere starts a node at a new address. It may have the name of a node behind the
// partition, as if that one had been given up for dead.
func (r *restarts) startElsewhere() {
	name := fmt.Sprintf("n%d", len(r.running))
	if other := pick(r.rng, r.running...); r.apart[other.meta.Addr] {
		name = other.name
	}
	r.start(name, fmt.Sprintf("host%d", len(r.running)))
}

func (r *restarts) restart(n *newcomer) {
	n.stop()
	r.start(n.name, n.meta.Addr)
}

// formsCluster checks that the nodes form one cluster. If a member has survived the loss of its
// cluster's quorum, it must suffice to restart that member, as its status advises.
func (r *restarts) formsCluster() {
	for range 2 * len(r.running) {
		if r.awaitCluster() {
			return
		}
		i := slices.IndexFunc(r.running, func(n *newcomer) bool { return n.Process != nil })
		if i < 0 {
			break
		}
		r.w.stats.Remedies++
		r.restart(r.running[i])
	}
	r.w.fail(bootstrapsAgain, "%v has no cluster: %s", r.running[0], r.running[0].waits)
}

// awaitCluster reports whether all nodes follow one leader within formTime.
func (r *restarts) awaitCluster() bool {
	for end := r.Now + formTime; r.Now < end; r.pass(100 * time.Millisecond) {
		first := r.running[0]
		strays := func(n *newcomer) bool { return n.Process == nil || n.Leader() == 0 || n.Leader() != first.Leader() }
		if !slices.ContainsFunc(r.running, strays) && r.node(first.Leader()) != nil {
			return true
		}
	}
	return false
}

// checkBootstrap checks a node that bootstraps a cluster. No member of another cluster that it had
// heard of when it made its promise may still be running.
func (r *restarts) checkBootstrap(n *newcomer, cluster string) {
	for _, m := range r.running {
		if n.knewAtPromise[m.meta.ID] && m.meta.Cluster != "" && m.meta.Cluster != cluster {
			r.w.fail(neverSplits, "%v bootstraps cluster %.8s, but has heard of %v, which runs in cluster %.8s", n, cluster, m, m.meta.Cluster)
		}
	}
	if len(n.knewAtPromise) > 0 {
		r.w.stats.Successions++
	}
}

// node returns the running node with the given ID, or nil.
func (r *restarts) node(id raft.ID) *newcomer {
	if i := slices.IndexFunc(r.running, func(n *newcomer) bool { return n.meta.ID == id }); i >= 0 {
		return r.running[i]
	}
	return nil
}

func (r *restarts) connected(a, b *newcomer) bool {
	return !a.stopped && !b.stopped && r.apart[a.meta.Addr] == r.apart[b.meta.Addr]
}

func (r *restarts) pass(d time.Duration) {
	for end := r.Now + d; r.StepBy(end); {
	}
}

func (r *restarts) between(low, high time.Duration) time.Duration {
	return low + time.Duration(r.rng.Int64N(int64(high-low)))
}

func (r *restarts) log(format string, args ...any) {
	r.w.log("restarts at %.3f: %s", r.Now.Seconds(), fmt.Sprintf(format, args...))
}
