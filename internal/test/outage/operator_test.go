package outage

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// distantLag is the delay between two continents.
const distantLag = 300 * time.Millisecond

// operatorTasks lists what an operator does to a healthy cluster. Each leaves it with three members.
var operatorTasks = map[string]func(*operator){
	"restart":                 (*operator).restart,
	"replace":                 (*operator).replace,
	"move":                    (*operator).move,
	"scale up from afar":      (*operator).scaleUpFromAfar,
	"scale up without quorum": (*operator).scaleUpWithoutQuorum,
	"visit":                   (*operator).visit,
}

// There is never a second cluster or a lost call, no node fails, and the cluster converges by itself
// after each task.
func TestOperator(t *testing.T) {
	for seed := range effort.EachSeed[int](t, 1, 3, 12) {
		memnet.Run(t, fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 0))
			newOperator(t, rng, layout{voters: 3, key: seed%3 == 1, latency: time.Millisecond}).run()
		})
	}
}

func (o *operator) run() {
	o.bootstrap()
	o.awaitConvergence("bootstrap")
	l := newLedger(o.t, o.dial())
	l.startProbe(o.dial(), 0, probePause)
	l.startProbe(o.dial(), largeBytes, probePause)
	tasks := slices.Sorted(maps.Keys(operatorTasks))
	for _, i := range o.rng.Perm(len(tasks)) {
		o.pause(2 * time.Second)
		o.t.Log(tasks[i])
		operatorTasks[tasks[i]](o)
		o.awaitConvergence(tasks[i])
	}
	l.check()
}

func (o *operator) startMembers() {
	for range o.layout.voters {
		o.members = append(o.members, o.newMachine(o.members))
	}
	for _, m := range o.members {
		o.pause(300 * time.Millisecond)
		o.start(m, o.members)
	}
}

// bootstrap starts the first nodes. Mostly, one of them is then interrupted: before the nodes have
// met, during their agreement, or before the first election.
func (o *operator) bootstrap() {
	o.startMembers()
	m := o.anyMember()
	switch o.rng.IntN(4) {
	case 0:
		return
	case 1:
		o.pause(time.Second)
	default:
		m.log.await("bootstrapping")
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
	o.awaitReady(m)
	o.awaitConvergence("replace") // until the node votes, the cluster may not survive another loss
}

// roll restarts each member once the previous one is ready.
func (o *operator) roll() {
	for _, m := range o.members {
		o.stop(m)
		o.start(m, o.members)
		o.awaitReady(m)
	}
}

// swap adds a member with a new name, which then takes the place of an old one.
func (o *operator) swap() {
	old := o.anyMember()
	added := o.newMachine(o.members)
	o.members = append(o.members, added)
	o.start(added, o.members)
	o.awaitReady(added)
	o.members = slices.DeleteFunc(o.members, func(m *machine) bool { return m == old })
	replace := func(c *client.Client) error {
		return c.ReplaceMember(o.t.Context(), old.node.ID().String(), added.node.ID().String())
	}
	o.await(func() error { return o.command(o.addrs, replace) })
	o.stop(old)
	o.awaitConvergence("swap")
}

// cutPower crashes the hosts of some members or all. With async durability, the cluster tolerates
// only one such crash at a time.
func (o *operator) cutPower() {
	crashed := o.someMembers()
	if crashed[0].async {
		crashed = crashed[:1]
		defer o.awaitReady(crashed[0])
	}
	var crashes sync.WaitGroup
	for _, m := range crashed {
		o.checkRunning(m)
		o.logf("  %s loses power", m.name)
		seed := o.rng.Int64()
		crashes.Go(func() { m.disk.cutPower(m.node, seed) })
	}
	crashes.Wait()
	for _, m := range crashed {
		o.pause(time.Second)
		o.start(m, o.members)
	}
}

// transfer tries to move the leadership, which a fault may prevent.
func (o *operator) transfer() {
	to := o.anyMember()
	err := o.command(o.addrs, func(c *client.Client) error { return c.TransferLeadership(o.t.Context(), to.node.ID().String()) })
	o.logf("  transfer to %s: %v", to.name, err)
}

// backUp tries to take a backup, which makes a node write a copy of its state.
func (o *operator) backUp() {
	from := o.anyMember()
	err := o.command(rotated(o.addrs, from.at), func(c *client.Client) error {
		_, err := c.Backup(o.t.Context(), discard{}, nil)
		return err
	})
	o.logf("  backup from %s: %v", from.name, err)
}

type discard struct{}

func (discard) WriteAt(b []byte, _ int64) (int, error) { return len(b), nil }
func (discard) Truncate(int64) error                   { return nil }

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
	bringBack := o.distance(distantLag, added...)
	for _, m := range added {
		o.start(m, append(slices.Clone(added), o.anyMember()))
	}
	o.awaitConvergence("scaling up")
	bringBack()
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
		o.start(m, all)
		if !m.log.await("to admit this node") {
			o.t.Fatalf("%s has not found the cluster", m.name)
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
	m.disk = nil
	bringBack := o.distance(distantLag/3, m)
	defer bringBack()
	o.start(m, o.members)
	stage := []string{"no cluster yet", "joining a cluster", "joining a cluster", "ready"}[o.rng.IntN(4)]
	m.log.await(stage)
	o.terminate(m)
}

// remove takes members out of the cluster, and stops them.
func (o *operator) remove(machines []*machine) {
	for _, m := range machines {
		remove := func(c *client.Client) error { return c.RemoveMember(o.t.Context(), m.node.ID().String()) }
		o.await(func() error { return o.command(o.addrs, remove) })
		o.stop(m)
	}
}
