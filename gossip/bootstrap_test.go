package gossip

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/raft"
)

func newMember(id raft.ID, expect int) Member {
	name := fmt.Sprintf("n%d", id)
	return Member{Name: name, Alive: true, Meta: Meta{ID: id, Addr: name + ":7400", Expect: expect}}
}

// bootstrapStep lets member m make one bootstrap decision, based on the members that it has seen.
// If the decision is to publish new metadata, bootstrapStep stores that metadata in m.
func bootstrapStep(b *Bootstrap, m *Member, seen []Member) Decision {
	d := b.Decide(m.Name, m.Meta, seen)
	if d.Kind == Publish {
		m.Meta = d.Meta
	}
	return d
}

// settle is like bootstrapStep, but continues until there is nothing more to publish.
func settle(b *Bootstrap, m *Member, seen []Member) Decision {
	for {
		if d := bootstrapStep(b, m, seen); d.Kind != Publish {
			return d
		}
	}
}

func TestBootstrapOfOne(t *testing.T) {
	m, b := newMember(1, 1), NewBootstrap(BootstrapState{})
	var kinds []DecisionKind
	var last Decision
	for range 3 {
		last = bootstrapStep(b, &m, nil)
		kinds = append(kinds, last.Kind)
	}
	if !reflect.DeepEqual(kinds, []DecisionKind{Publish, Publish, Found}) {
		t.Fatalf("got %v", kinds)
	}
	if len(last.Cluster) != 32 || len(last.Config.Members) != 1 || last.Config.Members[0] != (raft.Member{ID: 1, Role: raft.Voter, Name: "n1", Addr: "n1:7400"}) {
		t.Errorf("got %+v", last)
	}
}

// Nodes that expect different sizes don't count each other, and the reason says so.
func TestBootstrapNamesOtherExpectations(t *testing.T) {
	ms := []Member{newMember(1, 3), newMember(2, 3), newMember(3, 5)}
	const want = "waiting for 3 nodes, found 2: n1 n2 (not counted, because --expect differs: n3)"
	if d := bootstrapStep(NewBootstrap(BootstrapState{}), &ms[0], ms); d.Reason != want {
		t.Errorf("got %+v", d)
	}
}

func TestBootstrapOfThree(t *testing.T) {
	ms := []Member{newMember(3, 3), newMember(1, 3), newMember(2, 3), newMember(4, 3)}
	var bs []*Bootstrap
	for range ms {
		bs = append(bs, NewBootstrap(BootstrapState{}))
	}
	if d := bootstrapStep(bs[0], &ms[0], ms[:2]); d.Kind != Wait || d.Reason != "waiting for 3 nodes, found 2: n1 n3" {
		t.Fatalf("got %+v", d)
	}
	var last [4]Decision
	for range 4 {
		for i := range ms {
			last[i] = bootstrapStep(bs[i], &ms[i], append([]Member(nil), ms...))
		}
	}
	for i := range 3 {
		if last[i].Kind != Found || last[i].Cluster != last[0].Cluster || !reflect.DeepEqual(last[i].Config, last[0].Config) {
			t.Errorf("%s: %+v", ms[i].Name, last[i])
		}
	}
	if last[3].Kind != Wait || last[3].Reason != "waiting for n1 n2 n3 to bootstrap the cluster" {
		t.Errorf("n4: %+v", last[3])
	}
	ms[0].Meta.Cluster, ms[0].Meta.HasData = last[0].Cluster, true
	if d := settle(bs[3], &ms[3], ms); d.Kind != Ask || d.Cluster != last[0].Cluster {
		t.Errorf("n4 after the founding: %+v", d)
	}
	// Node n2 has promised to bootstrap a cluster with n1 and n3. It now restarts and no longer
	// sees n3. It must still keep its promise, because n1 reports having bootstrapped that cluster.
	restarted := NewBootstrap(bs[1].state)
	ms[1].Meta.View, ms[1].Meta.Promise = "", ""
	if d := bootstrapStep(restarted, &ms[1], ms[:2]); d.Kind != Publish || d.State.Promise != bs[1].state.Promise {
		t.Fatalf("restarted: %+v", d)
	}
	if d := settle(restarted, &ms[1], ms[:2]); d.Kind != Found || !reflect.DeepEqual(d.Config, last[0].Config) {
		t.Errorf("restarted: %+v", d)
	}
}

func TestBootstrapWaits(t *testing.T) {
	with := func(m Member, change func(*Member)) Member { change(&m); return m }
	c1, c2 := strings.Repeat("1", 32), strings.Repeat("2", 32)
	for _, c := range []struct {
		name  string
		self  Member
		seen  []Member
		words string
	}{
		{"does not found", newMember(1, 0), []Member{newMember(2, 2)}, "no cluster to join (nodes seen: n2); check the join addresses or, to bootstrap a new cluster, set --expect "},
		{"nobody", newMember(1, 0), nil, "seen: none"},
		{"observer", with(newMember(1, 2), func(m *Member) { m.Meta.Observer = true }), []Member{newMember(2, 2), newMember(3, 2)}, "no cluster to join (nodes seen: n2 n3)"},
		{"another expect", newMember(1, 2), []Member{newMember(2, 3)}, "found 1: n1"},
		{"gone", newMember(1, 2), []Member{with(newMember(2, 2), func(m *Member) { m.Alive = false })}, "found 1: n1"},
		{"has data", newMember(1, 2), []Member{with(newMember(2, 2), func(m *Member) { m.Meta.HasData = true })}, "found 1: n1"},
		{"copies", newMember(1, 2), []Member{newMember(2, 2), with(newMember(2, 2), func(m *Member) { m.Name = "n3" })}, "n2 n3 have the same id"},
		{"two clusters", newMember(1, 2), []Member{
			with(newMember(2, 2), func(m *Member) { m.Meta.Cluster = c1 }),
			with(newMember(3, 2), func(m *Member) { m.Meta.Cluster = c2 }),
		}, "members of both"},
	} {
		if d := settle(NewBootstrap(BootstrapState{}), &c.self, c.seen); d.Kind != Wait || !strings.Contains(d.Reason, c.words) {
			t.Errorf("%s: got %+v", c.name, d)
		}
	}
}

func TestBootstrapStateRoundTrip(t *testing.T) {
	for _, s := range []BootstrapState{{}, {Generation: 7}, {Generation: 1, Promise: strings.Repeat("a", 32), Config: configuration([]Member{newMember(1, 2), newMember(2, 2)})},
		{Generation: 2, Heard: strings.Repeat("b", 32), Seats: Seat("n1", "n1:7400").Union(Seat("n2", "n2:7400"))}} {
		b := s.Encode()
		if got, err := DecodeState(b); err != nil || !reflect.DeepEqual(got, s) {
			t.Errorf("got %+v, %v, want %+v", got, err, s)
		}
		for n := range b {
			if _, err := DecodeState(b[:n]); err == nil {
				t.Errorf("cut at %d was accepted", n)
			}
		}
	}
}

// world is a seeded simulation of nodes that bootstrap a cluster while their gossip is delayed or
// lost.
type world struct {
	t      *testing.T
	rng    *rand.Rand
	expect int
	nodes  []*simNode
	// forgetPromises enables a deliberate bug: nodes forget their promises when they restart.
	forgetPromises    bool
	violation         string // the first violation of an invariant, if any
	abandonedAttempts int    // number of bootstrap attempts that nodes have abandoned
}

type simNode struct {
	Member
	boot            *Bootstrap
	disk            BootstrapState
	history         []Meta       // every version of this node's metadata that it has published
	updatesReceived map[int]int  // number of metadata updates received from each other node
	believedDead    map[int]bool // the other nodes that this node believes are dead
	founded         *Decision
	joined          string
	started         bool
}

func newWorld(t *testing.T, seed uint64, nodes, expect int) *world {
	w := &world{t: t, rng: rand.New(rand.NewPCG(seed, 1)), expect: expect}
	ids := w.rng.Perm(nodes)
	for i := range nodes {
		w.nodes = append(w.nodes, &simNode{Member: newMember(raft.ID(ids[i]+1), expect), updatesReceived: map[int]int{}, believedDead: map[int]bool{}})
	}
	return w
}

// boot starts node n from its stored state.
func (w *world) boot(n *simNode) {
	if w.forgetPromises {
		n.disk = BootstrapState{}
	}
	n.started = true
	n.boot = NewBootstrap(n.disk)
	n.Meta.Generation, n.Meta.Promise, n.Meta.View = n.disk.Generation, n.disk.Promise, n.disk.Promise
	n.history = append(n.history, n.Meta)
}

// viewOf returns the other members as node i sees them, based on the updates that it has received.
func (w *world) viewOf(i int) []Member {
	var list []Member
	for j, n := range w.nodes {
		received := w.nodes[i].updatesReceived[j]
		if j == i || received == 0 {
			continue
		}
		m := Member{Name: n.Name, Meta: n.history[received-1], Alive: true}
		if w.nodes[i].believedDead[j] {
			m.Alive = false
		}
		list = append(list, m)
	}
	return list
}

// decide lets node i make a bootstrap decision and executes it. If crash is set, the node stops
// after storing its new state and before publishing it.
func (w *world) decide(i int, crash bool) {
	n := w.nodes[i]
	if n.founded != nil || n.joined != "" {
		return
	}
	d := n.boot.Decide(n.Name, n.Meta, w.viewOf(i))
	switch d.Kind {
	case Publish:
		if d.Store {
			if n.disk.Promise != "" && d.State.Promise == "" {
				w.abandonedAttempts++
			}
			n.disk = d.State
		}
		if crash {
			w.boot(n)
			return
		}
		n.Meta = d.Meta
		n.history = append(n.history, n.Meta)
	case Found:
		n.founded = &d
		n.Meta.Cluster, n.Meta.HasData = d.Cluster, true
		n.history = append(n.history, n.Meta)
		w.checkCluster(n)
	case Ask: // the leader admits the node at once
		n.joined = d.Cluster
		n.Meta.Cluster, n.Meta.HasData = d.Cluster, true
		n.history = append(n.history, n.Meta)
		w.checkCluster(n)
	}
}

// checkCluster checks the cluster that node n has just joined or bootstrapped. It records a
// violation if any node has become a member of two different clusters.
func (w *world) checkCluster(n *simNode) {
	for _, o := range w.nodes {
		if o.founded == nil {
			continue
		}
		for _, c := range o.founded.Config.Members {
			if n.joined != "" && c.ID == n.Meta.ID && n.joined != o.founded.Cluster {
				w.fail("%s joined %s but is a founder of %s", n.Name, n.joined, o.founded.Cluster)
			}
			if n.founded == nil || reflect.DeepEqual(n.founded, o.founded) {
				continue
			}
			for _, d := range n.founded.Config.Members {
				if c.ID == d.ID {
					w.fail("%s founded %v and %s founded %v", n.Name, n.founded.Config.Members, o.Name, o.founded.Config.Members)
				}
			}
		}
	}
}

func (w *world) fail(format string, args ...any) {
	if w.violation == "" {
		w.violation = fmt.Sprintf(format, args...)
	}
}

// runRandomEvents simulates the given number of random events, such as updates, lost contacts and
// restarts.
func (w *world) runRandomEvents(steps int) {
	// Each seed has its own mix of events. To choose an event, the loop compares a random number
	// with these three increasing thresholds.
	updateThreshold := 3 + w.rng.IntN(10)
	lostContactThreshold := updateThreshold + w.rng.IntN(4)
	restartThreshold := lostContactThreshold + w.rng.IntN(4)
	for range steps {
		i, j := w.rng.IntN(len(w.nodes)), w.rng.IntN(len(w.nodes))
		n := w.nodes[i]
		switch k := w.rng.IntN(restartThreshold + 5); {
		case !n.started:
			if k < 5 {
				w.boot(n)
			}
		case k < updateThreshold: // node n receives an update from node j, not always the newest one
			if have := len(w.nodes[j].history); n.updatesReceived[j] < have {
				n.updatesReceived[j] += 1 + w.rng.IntN(have-n.updatesReceived[j])
			}
		case k < lostContactThreshold:
			n.believedDead[j] = !n.believedDead[j]
		case k < restartThreshold:
			if n.founded == nil && n.joined == "" {
				w.boot(n)
				n.believedDead = map[int]bool{}
			}
		default:
			w.decide(i, w.rng.IntN(6) == 0)
		}
	}
}

// converge delivers all updates until every node belongs to a cluster.
func (w *world) converge() {
	for _, n := range w.nodes {
		if !n.started {
			w.boot(n)
		}
		n.believedDead = map[int]bool{}
	}
	for range 20 * len(w.nodes) {
		for i, n := range w.nodes {
			for j, o := range w.nodes {
				n.updatesReceived[j] = len(o.history)
			}
			w.decide(i, false)
		}
	}
}

// runSeed runs the simulation with one seed. It returns the first violation of an invariant, if
// any, and the number of bootstrap attempts that nodes abandoned.
func runSeed(t *testing.T, seed uint64, nodes, expect int, forgetPromises bool) (violation string, abandonedAttempts int) {
	w := newWorld(t, seed, nodes, expect)
	w.forgetPromises = forgetPromises
	w.runRandomEvents(200 + w.rng.IntN(600))
	w.converge()
	clusters := map[string]bool{}
	waiting := 0
	for _, n := range w.nodes {
		if n.Meta.Cluster == "" {
			waiting++
		} else {
			clusters[n.Meta.Cluster] = true
		}
	}
	// Disjoint sets of nodes may each bootstrap a cluster. A remaining node then can't choose
	// between the clusters, and keeps waiting. With fewer than two clusters, no node may be
	// waiting.
	if waiting > 0 && len(clusters) < 2 {
		w.fail("%d of %d nodes still wait, %d clusters", waiting, nodes, len(clusters))
	}
	if nodes < 2*expect && len(clusters) != 1 {
		w.fail("%d clusters", len(clusters))
	}
	return w.violation, w.abandonedAttempts
}

// simSeeds is the number of seeds to simulate for most cluster sizes. Conflicts are most common
// when there are three nodes and two suffice to bootstrap, so that case runs simSeedsForConflicts
// seeds. About one in 1,250 of those seeds detects the deliberate bug in
// TestBootstrapSimulationDetectsMutant.
const (
	simSeeds             = 200
	simSeedsForConflicts = 5000
)

func TestBootstrapSimulation(t *testing.T) {
	abandonedAttempts := 0
	for expect := 1; expect <= 5; expect++ {
		for extra := range 3 {
			seeds := effort.Pick[uint64](simSeeds/5, simSeeds, simSeeds)
			if expect == 2 && extra == 1 && !effort.Quick() {
				seeds = simSeedsForConflicts
			}
			for seed := range seeds {
				violation, r := runSeed(t, seed, expect+extra, expect, false)
				if violation != "" {
					t.Fatalf("seed %d, %d nodes, expect %d: %s", seed, expect+extra, expect, violation)
				}
				abandonedAttempts += r
			}
		}
	}
	if abandonedAttempts == 0 {
		t.Error("no promise was ever revoked: the simulation is too tame")
	}
}

// Nodes start at random times and contact all that are running, as with a join address that names
// them all. Later updates are delayed. Whatever numbers the nodes expect, they form one cluster.
func TestNodesThatSeeEachOtherFormOneCluster(t *testing.T) {
	effort.Integration(t) // slow under the race detector, and shares nothing between goroutines
	for _, expects := range [][]int{{2, 2, 3, 3, 3}, {1, 3, 3, 3}, {3, 3, 3, 5}, {2, 3, 3, 3}, {2, 2, 2, 2}, {3, 3, 3, 3, 3, 3}, {1, 1, 2, 2, 0}} {
		for seed := range uint64(simSeeds) {
			w := newWorld(t, seed, len(expects), 0)
			for i, n := range w.nodes {
				n.Meta.Expect = expects[i]
			}
			for _, i := range w.rng.Perm(len(w.nodes)) {
				w.bootAndContact(i)
				for range w.rng.IntN(150) {
					i, j := w.rng.IntN(len(w.nodes)), w.rng.IntN(len(w.nodes))
					if w.nodes[i].started {
						w.nodes[i].updatesReceived[j] = len(w.nodes[j].history)
						w.decide(i, false)
					}
				}
			}
			w.converge()
			for _, n := range w.nodes {
				if first := w.nodes[0]; n.Meta.Cluster == "" || n.Meta.Cluster != first.Meta.Cluster {
					t.Fatalf("expecting %v, seed %d: %s is in cluster %q, and %s in %q", expects, seed, n.Name, n.Meta.Cluster, first.Name, first.Meta.Cluster)
				}
			}
		}
	}
}

// bootAndContact starts node i, which exchanges its state with every running node.
func (w *world) bootAndContact(i int) {
	n := w.nodes[i]
	w.boot(n)
	for j, other := range w.nodes {
		n.updatesReceived[j] = len(other.history)
		other.updatesReceived[i] = len(n.history)
	}
}

// A node that is still seeking agrees to no founding set, but asks a cluster that it finds.
func TestSeekingNodeOnlyAsks(t *testing.T) {
	m, b := newMember(1, 1), NewBootstrap(BootstrapState{})
	b.Seeking = true
	if d := settle(b, &m, nil); d.Kind != Wait || m.Meta.View != "" {
		t.Errorf("alone: got %+v with the view %q", d, m.Meta.View)
	}
	member := newMember(2, 1)
	member.Meta.Cluster = strings.Repeat("1", 32)
	if d := settle(b, &m, []Member{member}); d.Kind != Ask {
		t.Errorf("beside a member: got %+v", d)
	}
}

// A node that has heard of a cluster still knows of it after a restart, with no member in sight.
func TestHeardClusterOutlivesARestart(t *testing.T) {
	member := newMember(2, 1)
	member.Meta.Cluster, member.Meta.Seats = strings.Repeat("1", 32), member.seat()
	m := newMember(1, 1)
	d := bootstrapStep(NewBootstrap(BootstrapState{}), &m, []Member{member})
	stored, err := DecodeState(d.State.Encode())
	if !d.Store || err != nil {
		t.Fatalf("got %+v, %v; want a state to store", d, err)
	}
	m = newMember(1, 1)
	if d := settle(NewBootstrap(stored), &m, nil); d.Kind != Wait || !strings.Contains(d.Reason, "has no running member") {
		t.Errorf("after the restart: got %+v", d)
	}
}

// The simulation must detect a deliberate bug, in which nodes forget their promises when they
// restart.
func TestBootstrapSimulationDetectsMutant(t *testing.T) {
	effort.Integration(t) // slow under the race detector, and shares nothing between goroutines
	for seed := range uint64(4 * simSeedsForConflicts) {
		if violation, _ := runSeed(t, seed, 3, 2, true); strings.Contains(violation, " founded ") {
			t.Logf("seed %d: %s", seed, violation)
			return
		}
	}
	t.Error("promises that are lost at a restart were not noticed")
}
