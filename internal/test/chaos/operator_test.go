//go:build linux

package chaos

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/luafsm"
)

const (
	// operatorAddrs is the number of addresses at which the operator can start a node.
	operatorAddrs = 9
	// operatorVoters is the --expect of all nodes.
	operatorVoters = 3
	// distantLag is the delay between two regions.
	distantLag = 300 * time.Millisecond
)

// An operator adds, stops, wipes and moves nodes at random moments, but only as the manual allows.
type operator struct {
	c       *cluster
	rng     *rand.Rand
	dir     string
	members []*machine
	named   int // number of names given out
}

// A machine is a node's name and data directory. It runs as cluster.nodes[at].
type machine struct {
	name string
	data string // empty for a node without a data directory
	at   int
}

// operatorTasks lists what an operator does to a healthy cluster. Each leaves it with three members.
var operatorTasks = map[string]func(*operator){
	"restart":                 (*operator).restart,
	"replace":                 (*operator).replace,
	"move":                    (*operator).move,
	"scale up from afar":      (*operator).scaleUpFromAfar,
	"scale up without quorum": (*operator).scaleUpWithoutQuorum,
	"visit":                   (*operator).visit,
}

// runOperator checks that there is never a second cluster or a lost call, that no node crashes, and
// that the cluster converges by itself after each task.
func runOperator(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	c := newClusterWithConfig(t, clusterConfig{useKey: rng.IntN(3) == 0, keptDown: true}, operatorAddrs, seed)
	o := &operator{c: c, rng: rng, dir: t.TempDir()}
	o.bootstrap()
	o.awaitConvergence("bootstrap")
	c.deploy()
	l := c.newLightLoad()
	l.startProbe(0, false)
	l.startProbe(1, false)
	tasks := slices.Sorted(maps.Keys(operatorTasks))
	for _, i := range rng.Perm(len(tasks))[:4] {
		o.pause(2 * time.Second)
		t.Log(tasks[i])
		operatorTasks[tasks[i]](o)
		o.awaitConvergence(tasks[i])
	}
	l.stopAndCheckLedger()
}

// bootstrap starts the first nodes. Mostly, one of them is then interrupted: before the nodes have
// met, during their agreement, or before the first election.
func (o *operator) bootstrap() {
	for range operatorVoters {
		o.members = append(o.members, o.newMachine(o.members))
	}
	for _, m := range o.members {
		o.pause(300 * time.Millisecond)
		o.start(m, o.members)
	}
	m := o.anyMember()
	switch o.rng.IntN(4) {
	case 0:
		return
	case 1:
		o.pause(time.Second)
	default:
		within(serveWithin, func() bool { return strings.Contains(o.c.nodes[m.at].Log(), "bootstrapping") })
	}
	o.stop(m)
	if o.rng.IntN(3) == 0 {
		o.relocate(m)
	} else if o.rng.IntN(3) > 0 {
		o.wipe(m)
	}
	o.start(m, o.members)
}

// restart stops some members or all. They have their data, so they need no --join.
func (o *operator) restart() {
	o.stopAndStart(o.someMembers(), nil)
}

// replace starts a node of the same name with an empty directory, maybe on another host.
func (o *operator) replace() {
	m := o.anyMember()
	o.stop(m)
	o.wipe(m)
	if o.rng.IntN(2) == 0 {
		o.relocate(m)
	}
	o.pause(2 * time.Second)
	o.start(m, o.members)
}

// move gives some members or all a new address. From then on they must find each other without --join.
func (o *operator) move() {
	moving := o.someMembers()
	for _, m := range moving {
		o.stop(m)
	}
	from := slices.Clone(moving)
	for i, m := range moving {
		from[i] = &machine{at: m.at}
		m.at = o.freeAddr(slices.Concat(o.members, from))
	}
	for _, m := range moving {
		o.start(m, o.members)
	}
	o.awaitConvergence("move")
	time.Sleep(3 * time.Second)
	o.stopAndStart(o.members, nil)
}

// scaleUpFromAfar starts enough new nodes to bootstrap a cluster, close to each other and far from
// the members.
func (o *operator) scaleUpFromAfar() {
	added := o.newMachines()
	isAdded := func(at int) bool { return slices.ContainsFunc(added, func(m *machine) bool { return m.at == at }) }
	undo := o.c.setLinks(linkState{lag: distantLag}, func(k link) bool { return isAdded(k.from) != isAdded(k.to) })
	for _, m := range added {
		o.start(m, append(slices.Clone(added), o.anyMember()))
	}
	o.awaitConvergence("scaling up")
	undo()
	o.remove(added)
}

// scaleUpWithoutQuorum adds nodes while most members are down. All nodes are then restarted, the new
// ones first.
func (o *operator) scaleUpWithoutQuorum() {
	for _, m := range o.members[1:] {
		o.stop(m)
	}
	time.Sleep(2 * time.Second) // for a leader to step down
	added := o.newMachines()
	all := slices.Concat(o.members, added)
	for _, m := range added {
		n := o.c.nodes[m.at]
		logged := len(n.Log())
		o.start(m, all)
		if !within(patience, func() bool { return strings.Contains(n.Log()[logged:], "to admit this node") }) {
			o.c.t.Fatalf("%s has not found the cluster", m.name)
		}
	}
	o.stop(o.members[0])
	o.stopAndStart(added, all)
	time.Sleep(5 * time.Second)
	for _, m := range o.members {
		o.start(m, all)
	}
	o.awaitConvergence("scaling up")
	o.remove(added)
}

// visit starts a distant node without a data directory, and stops it while it may still be joining.
func (o *operator) visit() {
	m := o.newMachine(o.members)
	m.data = ""
	n := o.c.nodes[m.at]
	undo := o.c.setLinks(linkState{lag: distantLag / 3}, func(k link) bool { return k.from == m.at || k.to == m.at })
	defer undo()
	logged := len(n.Log())
	o.start(m, o.members)
	stage := []string{"no cluster yet", "joining a cluster", "joining a cluster", "ready"}[o.rng.IntN(4)]
	for began := time.Now(); !strings.Contains(n.Log()[logged:], stage) && time.Since(began) < serveWithin; {
		time.Sleep(5 * time.Millisecond)
	}
	o.terminate(m)
}

// remove takes members out of the cluster, and stops them.
func (o *operator) remove(machines []*machine) {
	cl := o.c.dial(o.members[0].at, client.Config{Timeout: patience})
	defer cl.Close()
	for _, m := range machines {
		o.c.await("the removal of "+m.name, func() bool { return removeNamed(cl, m.name) })
		o.stop(m)
	}
}

// removeNamed requests a member's removal, and reports whether it was gone already.
func removeNamed(cl *client.Client, name string) (gone bool) {
	members, err := cl.Members(context.Background())
	i := slices.IndexFunc(members, func(m client.Member) bool { return m.Name == name })
	if i >= 0 {
		cl.RemoveMember(context.Background(), members[i].ID) // if this fails, the member is still listed
	}
	return err == nil && i < 0
}

var readyIn = regexp.MustCompile(`msg=ready .*cluster=(\w+)`)

// awaitConvergence waits until the running nodes are one healthy, upgraded cluster with three voters.
func (o *operator) awaitConvergence(after string) {
	c := o.c
	c.t.Helper()
	asked := 0
	c.await("convergence after "+after, func() bool {
		clusters := map[string]bool{}
		for _, n := range c.nodes {
			for _, match := range readyIn.FindAllStringSubmatch(n.Log(), -1) {
				clusters[match[1]] = true
			}
		}
		if len(clusters) > 1 {
			c.t.Fatalf("after %s there are several clusters: %v", after, slices.Collect(maps.Keys(clusters)))
		}
		time.Sleep(probePause)
		asked++
		s := c.quickStatus(asked)
		return s != nil && s.Healthy && len(s.Nodes) == c.size() && s.Voters == operatorVoters && s.Tolerates == 1 && s.Machine == luafsm.MachineVersion
	})
}

func (o *operator) newMachine(others []*machine) *machine {
	o.named++
	name := fmt.Sprint("m", o.named)
	return &machine{name: name, data: filepath.Join(o.dir, name), at: o.freeAddr(others)}
}

// newMachines returns as many new machines as --expect asks for.
func (o *operator) newMachines() (added []*machine) {
	for range operatorVoters {
		added = append(added, o.newMachine(slices.Concat(o.members, added)))
	}
	return added
}

// freeAddr returns the index of an address that none of the given machines has.
func (o *operator) freeAddr(taken []*machine) int {
	for {
		at := o.rng.IntN(operatorAddrs)
		if !slices.ContainsFunc(taken, func(m *machine) bool { return m.at == at }) {
			return at
		}
	}
}

func (o *operator) anyMember() *machine { return o.members[o.rng.IntN(len(o.members))] }

// someMembers returns at least one of the members, in random order.
func (o *operator) someMembers() []*machine {
	some := slices.Clone(o.members)
	o.rng.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	return some[:1+o.rng.IntN(len(some))]
}

func (o *operator) pause(most time.Duration) { time.Sleep(time.Duration(o.rng.Int64N(int64(most)))) }

// start starts a machine, with the addresses of the given ones as its --join.
func (o *operator) start(m *machine, join []*machine) {
	flags := []string{"--expect", fmt.Sprint(operatorVoters), "--snapshot-entries", "50"}
	if m.data != "" {
		flags = append(flags, "--data", m.data)
	}
	var addrs []string
	for _, other := range join {
		addrs = append(addrs, o.c.advertised(other.at))
	}
	if len(addrs) > 0 {
		flags = append(flags, "--join", strings.Join(addrs, ","))
	}
	n := o.c.nodes[m.at]
	o.c.t.Logf("  %s starts as %s, joining %d", m.name, n.Name, len(join))
	n.Args = o.c.nodeArgs(m.at, m.name, flags...)
	n.keptDown.Store(false)
	n.start()
}

// stop stops a machine gracefully or kills it.
func (o *operator) stop(m *machine) {
	if o.rng.IntN(3) > 0 {
		o.terminate(m)
		return
	}
	o.c.t.Logf("  %s is killed", m.name)
	o.c.nodes[m.at].keptDown.Store(true)
	o.c.nodes[m.at].Kill()
}

func (o *operator) terminate(m *machine) {
	o.c.t.Logf("  %s is stopped", m.name)
	n := o.c.nodes[m.at]
	n.keptDown.Store(true)
	const bySignal = -1 // the process had not installed its handler yet
	if code := n.Stop(o.c.t); code != 0 && code != bySignal {
		o.c.t.Errorf("%s exited with %d after SIGTERM", m.name, code)
	}
}

func (o *operator) stopAndStart(machines, join []*machine) {
	for _, m := range machines {
		o.stop(m)
	}
	for _, m := range machines {
		o.pause(time.Second)
		o.start(m, join)
	}
}

func (o *operator) wipe(m *machine) {
	o.c.t.Logf("  %s is wiped", m.name)
	if err := os.RemoveAll(m.data); err != nil {
		o.c.t.Fatal(err)
	}
}

func (o *operator) relocate(m *machine) { m.at = o.freeAddr(o.members) }
