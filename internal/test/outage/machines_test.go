package outage

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/luafsm"
)

const (
	// operatorAddrs is the number of addresses at which the operator can start a node.
	operatorAddrs = 11
	// recoverWithin is how long the operator waits for a cluster that has no fault.
	recoverWithin = time.Minute
)

// An operator adds, stops, wipes and moves nodes at random moments, but only as the manual allows.
type operator struct {
	t *testing.T
	*network
	layout  layout
	addrs   []string
	keyFile string
	rng     *rand.Rand
	members []*machine
	all     []*machine   // including former members
	started []*node.Node // including those that have stopped

	healedAt time.Time // when the last fault ends

	mu        sync.Mutex
	published []machine // a copy of the members, for the goroutines of faults
}

// A machine is a node's name and data directory. It runs at operator.addrs[at].
type machine struct {
	name   string
	disk   *disk // nil for a node without a data directory
	at     int
	joined bool // it has been ready with this disk
	async  bool // its durability

	node *node.Node // nil while it is down
	log  *logBuffer // of its latest run
}

// leads reports whether the machine last logged that it is the leader.
func (m machine) leads() bool {
	log := m.log.String()
	last := strings.LastIndex(log, " role=")
	return last >= 0 && strings.HasPrefix(log[last:], " role=leader")
}

func newOperator(t *testing.T, rng *rand.Rand, l layout) *operator {
	o := &operator{t: t, network: newNetwork(t, l.latency), layout: l, rng: rng, addrs: memnet.Addrs(t, operatorAddrs), keyFile: writeKey(t, l.key)}
	for _, addr := range o.addrs {
		o.hosts = append(o.hosts, o.net.Host(addr))
	}
	return o
}

// await repeats an attempt until it succeeds. Meanwhile no node may fail, or form another cluster.
func (o *operator) await(attempt func() error) {
	o.t.Helper()
	within(o.t, max(time.Until(o.healedAt), 0)+recoverWithin, func() error {
		for _, m := range o.running() {
			o.checkRunning(m)
		}
		if ids := o.clusters(); len(ids) > 1 {
			o.t.Fatalf("there are several clusters: %v", ids)
		}
		return attempt()
	})
}

func (o *operator) running() []*machine {
	return slices.DeleteFunc(slices.Clone(o.all), func(m *machine) bool { return m.node == nil })
}

func (o *operator) checkRunning(m *machine) {
	select {
	case <-m.node.Done():
		o.t.Fatalf("%s has failed: %v", m.name, m.node.Err())
	default:
	}
}

// awaitReady waits as for `syncsh status --ready`.
func (o *operator) awaitReady(m *machine) {
	o.t.Helper()
	ready := func(c *client.Client) error { return cmp.Or(isReady(o.t, c), isAt(o.t, c, m.node)) }
	o.await(func() error { return o.command([]string{o.addrs[m.at]}, ready) })
	m.joined = true
	o.publish()
}

// awaitConvergence waits until the running nodes are one healthy, upgraded cluster with all its voters.
func (o *operator) awaitConvergence(after string) {
	o.t.Helper()
	running := o.running()
	converged := func(c *client.Client) error {
		s, err := c.Status(o.t.Context())
		if err != nil {
			return err
		}
		if !s.Healthy || len(s.Nodes) != len(running) || s.Voters != o.layout.voters || s.Tolerates != s.Voters/2 || s.Machine != luafsm.MachineVersion {
			return fmt.Errorf("after %s, %d nodes are running, but the cluster has %d members, %d voters and machine version %d, and is %s: %s",
				after, len(running), len(s.Nodes), s.Voters, s.Machine, s.Health, s.Why)
		}
		return nil
	}
	time.Sleep(probePause)
	o.await(func() error { return o.command(o.addrs, converged) })
	for _, m := range running {
		m.joined = true
	}
	o.publish()
}

// command uses a new client, as the command line does.
func (o *operator) command(addrs []string, run func(*client.Client) error) error {
	c, err := client.Dial(o.t.Context(), client.Config{Addrs: addrs, KeyFile: o.keyFile, Dial: memnet.Dialer(o.t)})
	if err != nil {
		return err
	}
	defer c.Close()
	return run(c)
}

// publish updates what targets returns.
func (o *operator) publish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.published = nil
	for _, m := range o.members {
		o.published = append(o.published, *m)
	}
}

// targets returns the members. Any goroutine may call it.
func (o *operator) targets() []machine {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.published
}

// logf adds a line to the nodes' logs.
func (o *operator) logf(format string, args ...any) {
	o.t.Helper()
	o.t.Log(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// clusters returns the ids of the clusters in which some node has ever become ready.
func (o *operator) clusters() []string {
	ids := map[string]bool{}
	for _, n := range o.started {
		if hasBeenReady(n) {
			ids[n.Cluster()] = true
		}
	}
	return slices.Collect(maps.Keys(ids))
}

func (o *operator) dial() *client.Client {
	return cluster.Dial(o.t, client.Config{Addrs: o.addrs, KeyFile: o.keyFile})
}

// dialBeside returns a client in the region where a machine is now.
func (o *operator) dialBeside(m *machine) *client.Client {
	return cluster.Dial(o.t, client.Config{Addrs: rotated(o.addrs, m.at), KeyFile: o.keyFile, Dial: o.hostBeside(o.hosts[m.at]).Connect})
}

// distance moves some machines away from all others.
func (o *operator) distance(lag time.Duration, machines ...*machine) (bringBack func()) {
	var far []*memnet.Host
	for _, m := range machines {
		far = append(far, o.hosts[m.at])
	}
	return o.add(&rule{selects: crosses(far...), lag: lag})
}

func (o *operator) newMachine(others []*machine) *machine {
	name := fmt.Sprint("m", len(o.all)+1)
	m := &machine{name: name, disk: newDisk(o.t, o.layout.syncTime), at: o.freeAddr(others)}
	o.all = append(o.all, m)
	return m
}

// newMachines returns as many new machines as --expect asks for.
func (o *operator) newMachines() (added []*machine) {
	for range o.layout.voters {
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

func (o *operator) pause(most time.Duration) { time.Sleep(upTo(o.rng, most)) }

// start starts a machine, with the addresses of the given ones as its --join.
func (o *operator) start(m *machine, join []*machine) {
	m.log = new(logBuffer)
	cfg := node.Config{
		Name: m.name, Addr: o.addrs[m.at], KeyFile: o.keyFile, Expect: o.layout.voters,
		SnapshotEntries: 50, Logger: slog.New(slog.NewTextHandler(io.MultiWriter(m.log, o.t.Output()), nil)),
	}
	if m.disk != nil {
		m.disk.mount(&cfg)
	}
	if o.layout.configure != nil {
		o.layout.configure(slices.Index(o.all, m), &cfg)
	}
	m.async = cfg.Durability == "async"
	o.net.Name(m.name, o.hosts[m.at])
	o.publish()
	for _, other := range join {
		cfg.Join = append(cfg.Join, o.addrs[other.at])
	}
	o.logf("  %s starts at %s, joining %d", m.name, cfg.Addr, len(join))
	m.node = cluster.Launch(o.t, cfg)
	o.started = append(o.started, m.node)
}

// stop stops a machine gracefully or kills it.
func (o *operator) stop(m *machine) {
	if o.rng.IntN(3) == 0 {
		o.logf("  %s is killed", m.name)
		m.node.Kill()
	}
	o.terminate(m)
}

func (o *operator) terminate(m *machine) {
	if err := m.node.Stop(o.t.Context()); err != nil {
		o.t.Errorf("%s has failed: %v", m.name, err)
	}
	o.logf("  %s has stopped", m.name)
	m.node = nil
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
	o.logf("  %s is wiped", m.name)
	m.disk = newDisk(o.t, o.layout.syncTime)
	m.joined = false
}

func (o *operator) relocate(m *machine) { m.at = o.freeAddr(o.members) }

// A logBuffer collects a node's log.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// await reports whether a text is logged within serveWithin.
func (l *logBuffer) await(text string) bool {
	for began := time.Now(); !strings.Contains(l.String(), text); time.Sleep(time.Millisecond) {
		if time.Since(began) > serveWithin {
			return false
		}
	}
	return true
}
