package outage

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// stormLasts is when a plan's last fault ends.
const stormLasts = time.Minute

// stormTasks lists what an operator may do whatever the state of the network.
var stormTasks = map[string]func(*operator){
	"restart":   (*operator).restart,
	"roll":      (*operator).roll,
	"replace":   (*operator).replace,
	"move":      (*operator).move,
	"swap":      (*operator).swap,
	"cut power": (*operator).cutPower,
	"transfer":  (*operator).transfer,
	"back up":   (*operator).backUp,
}

// A plan is what a seed decides: a cluster, faults that overlap, and an operator's tasks meanwhile.
type plan struct {
	layout
	named, async, leases, priorities bool

	idle    bool // nobody writes until the faults have ended
	strikes []strike
	tasks   []plannedTask
}

// A strike is one fault of a plan.
type strike struct {
	fault     fault
	at, lasts time.Duration
	atLeader  bool
	seed      uint64 // for the target, and the fault's own choices
}

// A plannedTask begins at its time, or later if the operator is still busy.
type plannedTask struct {
	name string
	at   time.Duration
}

// Faults and an operator's tasks overlap at random. Afterwards the cluster and its clients recover by
// themselves. No call is lost or repeated, and no alarm, goroutine or budgeted byte is left.
func TestRandomOutages(t *testing.T) {
	effort.Integration(t)
	for seed := range effort.EachSeed[int](t, 4, 4, 24) {
		memnet.Run(t, fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 1))
			p := newPlan(rng)
			defer t.Logf("the plan, which a replay repeats with other timing:\n%v", p)
			p.run(newOperator(t, rng, p.layout))
		})
	}
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

func newPlan(rng *rand.Rand) *plan {
	oneIn := func(n int) bool { return rng.IntN(n) == 0 }
	p := &plan{named: oneIn(2), async: oneIn(4), leases: oneIn(3), priorities: oneIn(3), idle: oneIn(4)}
	p.layout = layout{
		voters:    pick(rng, 3, 3, 3, 5),
		key:       oneIn(4),
		latency:   pick(rng, time.Millisecond, 5*time.Millisecond, regionLatency),
		syncTime:  pick(rng, 0, 2*time.Millisecond, 20*time.Millisecond),
		configure: p.configureNode,
	}
	// Faults of the network outnumber those of a host, so each group gets half of the strikes.
	groups := map[bool][]fault{}
	for _, f := range faults {
		if !f.kills { // only the operator stops and starts nodes
			groups[f.ofHost] = append(groups[f.ofHost], f)
		}
	}
	for range pick(rng, 4, 8, 16) {
		s := strike{fault: pick(rng, groups[oneIn(2)]...), at: upTo(rng, hold), seed: rng.Uint64()}
		s.lasts = min(upTo(rng, pick(rng, 2*time.Second, 15*time.Second, stormLasts)), stormLasts-s.at)
		s.atLeader = s.fault.atLeader || oneIn(3)
		p.strikes = append(p.strikes, s)
	}
	names := slices.Sorted(maps.Keys(stormTasks))
	for range pick(rng, 3, 6, 10) { // each begins soon after a fault
		at := pick(rng, p.strikes...).at + upTo(rng, pick(rng, 200*time.Millisecond, 15*time.Second))
		p.tasks = append(p.tasks, plannedTask{pick(rng, names...), at})
	}
	slices.SortFunc(p.strikes, func(a, b strike) int { return cmp.Compare(a.at, b.at) })
	slices.SortFunc(p.tasks, func(a, b plannedTask) int { return cmp.Compare(a.at, b.at) })
	return p
}

func (p *plan) configureNode(i int, cfg *node.Config) {
	cfg.LeaseReads = p.leases
	cfg.Memory = 1 << 30
	if p.named {
		cfg.Advertise = fmt.Sprint(cfg.Name, ":", memnet.Port)
		cfg.Insecure = !p.key
	}
	if p.async {
		cfg.Durability = "async"
	}
	if p.priorities {
		cfg.Priority = i % 3
	}
}

func (p *plan) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%v, sync time %v, names %v, async %v, leases %v, priorities %v, idle %v\n",
		p.layout, p.syncTime, p.named, p.async, p.leases, p.priorities, p.idle)
	for _, s := range p.strikes {
		fmt.Fprintf(&text, "%4.1f s: fault %q for %.1f s, at the leader: %v\n", s.at.Seconds(), s.fault.name, s.lasts.Seconds(), s.atLeader)
	}
	for _, task := range p.tasks {
		fmt.Fprintf(&text, "%4.1f s: task %q\n", task.at.Seconds(), task.name)
	}
	return text.String()
}

func (p *plan) run(o *operator) {
	o.startMembers()
	o.awaitConvergence("bootstrap")
	goroutines := runtime.NumGoroutine()
	l := newLedger(o.t, o.dial())
	var clients []*client.Client
	var probes []*probe
	for _, m := range o.members[:2] {
		c := o.dialBeside(m)
		clients = append(clients, c)
		probes = append(probes, l.startWatch(c), l.startMirror(c))
	}
	write := sync.OnceFunc(func() {
		probes = append(probes, l.startProbe(clients[0], 0, probePause/2), l.startProbe(clients[1], largeBytes, probePause))
	})
	if !p.idle {
		write()
	}

	p.storm(o)
	l.awaitService(serveWithinStalls, probes...)
	o.awaitConvergence("the faults")
	write()
	time.Sleep(2 * time.Second)
	l.awaitService(serveWithin, probes...)
	l.check()

	for _, c := range append(clients, l.client) {
		c.Close()
	}
	o.await(func() error { return o.command(o.addrs, o.holdsNothing) })
	o.await(func() error { return goroutinesAtMost(goroutines) })
}

// storm returns when all faults have ended, and the operator has finished the tasks begun by then.
func (p *plan) storm(o *operator) {
	began := time.Now()
	var strikes sync.WaitGroup
	defer strikes.Wait()
	for _, s := range p.strikes {
		strikes.Go(func() { s.run(o) })
		if ends := began.Add(s.at + s.lasts); ends.After(o.healedAt) {
			o.healedAt = ends
		}
	}
	for _, task := range p.tasks {
		if time.Now().After(o.healedAt) {
			return
		}
		time.Sleep(task.at - time.Since(began))
		o.logf("task %q", task.name)
		stormTasks[task.name](o)
	}
}

func (s strike) run(o *operator) {
	time.Sleep(s.at)
	out := &outage{network: o.network, rng: rand.New(rand.NewPCG(s.seed, 0))}
	targets := o.targets()
	first := out.rng.IntN(len(targets))
	if leader := slices.IndexFunc(targets, machine.leads); s.atLeader && leader >= 0 {
		first = leader
	}
	for _, m := range rotated(targets, first) {
		out.members = append(out.members, o.hosts[m.at])
	}
	target := targets[first]
	out.disk = target.disk
	if !target.joined { // a node can't create its data directory on a full disk, so another one is struck
		out.disk = new(disk)
	}
	o.logf("fault %q strikes %s", s.fault.name, target.name)
	s.fault.inject(out)
	time.Sleep(s.lasts)
	out.repair()
	o.logf("fault %q at %s has ended", s.fault.name, target.name)
}

// holdsNothing checks that the nodes have returned all that they had budgeted for their clients.
func (o *operator) holdsNothing(c *client.Client) error {
	s, err := c.Status(o.t.Context())
	if err != nil {
		return err
	}
	if !s.Healthy {
		return fmt.Errorf("the cluster is %s: %s", s.Health, s.Why)
	}
	transient := []string{"versions", "queries", "requests", "responses", "watches", "peers", "queues"}
	for _, n := range s.Nodes {
		for _, h := range n.Memory {
			if h.Bytes < 0 || (h.Bytes > 0 && slices.Contains(transient, h.Name)) {
				return fmt.Errorf("%s still holds %d bytes for %s", n.Name, h.Bytes, h.Name)
			}
		}
	}
	return nil
}

func goroutinesAtMost(limit int) error {
	running := runtime.NumGoroutine()
	if running <= limit {
		return nil
	}
	var stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 1); err != nil {
		return err
	}
	return fmt.Errorf("%d goroutines are running, but only %d were before the faults:\n%s", running, limit, &stacks)
}
