package outage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// hold is how long a fault lasts at least. It exceeds every timeout of a connection or a client.
	hold = 40 * time.Second
	// serveWithin is how long calls may fail although a connected, healthy quorum exists.
	serveWithin = 15 * time.Second
	// serveWithinStalls replaces it if only large packets are lost. A call may then stall at each
	// follower before it reaches the leader, and the next leader may stall too. It also applies if the
	// leader's disk takes seconds to sync.
	serveWithinStalls = 40 * time.Second
)

// A fault says what the cluster must do while it lasts. Unless noQuorum is set, every client that
// may use any node must be served.
type fault struct {
	name   string
	inject func(*outage)

	kills   bool // it stops a node
	ofHost  bool // it is not a fault of the network
	ofNames bool // clients use IP addresses, because a Config.Dial gets no extra time for lookups

	atLeader bool          // the fault matters only there
	keyless  bool          // with a key, whose handshake needs large packets, no connection would open
	noQuorum bool          // no connected, healthy quorum is left
	allServe bool          // even a client that can use only one node must be served
	within   time.Duration // default serveWithin
	alarm    string        // if set, some node must raise this alarm
}

var faults = []fault{
	{name: "kill", inject: (*outage).kill, kills: true, ofHost: true},
	{name: "freeze", inject: (*outage).freeze, ofHost: true},
	{name: "unplug", inject: (*outage).unplug},
	{name: "cut one way", inject: (*outage).cutOneWay},
	{name: "cut both ways", inject: (*outage).cutBothWays},
	{name: "isolate", inject: (*outage).isolate},
	{name: "deaf", inject: (*outage).deafen},
	{name: "halves", inject: (*outage).split},
	{name: "block tcp", inject: (*outage).blockTCP, alarm: wire.AlarmMemberUnreachable},
	{name: "lag", inject: (*outage).slowDown, allServe: true},
	{name: "isolate all", inject: (*outage).isolateAll, noQuorum: true, alarm: wire.AlarmLeaderless},
	{name: "stall a connection", inject: (*outage).stallConnection, allServe: true},
	{name: "stall replication", inject: (*outage).stallReplication, atLeader: true, allServe: true},
	{name: "stall all connections", inject: (*outage).stallAll, allServe: true},
	{name: "large packets of a node", inject: (*outage).dropLarge, within: serveWithinStalls},
	{name: "large packets of the leader", inject: (*outage).dropLarge, atLeader: true, within: serveWithinStalls},
	{name: "large packets of a site", inject: (*outage).dropLargeOfSite, atLeader: true, within: serveWithinStalls},
	{name: "large packets of all", inject: (*outage).dropAllLarge, noQuorum: true, keyless: true, alarm: wire.AlarmConnectionStalled},
	{name: "slow resolver", inject: delayLookups(5 * time.Second), ofNames: true, allServe: true},
	{name: "hung resolver", inject: delayLookups(hold), ofNames: true, allServe: true},
	{name: "cannot dial out", inject: (*outage).blockDials, alarm: wire.AlarmMemberUnreachable},
	{name: "full disk", inject: (*outage).fillDisk, ofHost: true, alarm: wire.AlarmDiskFull},
	{name: "slow disk", inject: (*outage).slowDisk, ofHost: true, within: serveWithinStalls},
}

// A trial injects one fault, and watches the clients and the status meanwhile.
type trial struct {
	*testbed
	fault fault
	rng   *rand.Rand
	limit time.Duration // of any wait for service

	regional        []client.Config // for a client in the region of each node, which it tries first
	subscribers     []*probe
	roaming, pinned []*probe
}

// As long as a connected, healthy quorum exists, old and new clients and their subscriptions are served
// within the time that docs/SAFETY.md promises. While they aren't, the status says so, and why. No call
// is lost or repeated.
func TestOutages(t *testing.T) {
	effort.Long(t)
	runTrials(t, effort.Sample(faults, 7, 1), (*trial).runBusy)
}

// Without calls, no node falls behind the log, which is how it would notice most faults. Reads and
// mirrors are served all the same.
func TestOutagesWhileIdle(t *testing.T) {
	effort.Long(t)
	runTrials(t, effort.Sample(faults, 10, 1), (*trial).runIdle)
}

func runTrials(t *testing.T, faults []fault, run func(*trial)) {
	for i, f := range faults {
		for seed := range effort.EachSeed[int](t, 1, 1, 1) {
			memnet.Run(t, fmt.Sprint(f.name, "/", seed), func(t *testing.T) {
				effort.Rotate(t, 3)
				l := layoutOf(i + seed)
				l.key = l.key && !f.keyless
				if seed == 0 { // the hardest case for a client
					l.latency = regionLatency
				}
				t.Log(l)
				o := &trial{testbed: start(t, l), fault: f, limit: cmp.Or(f.within, serveWithin), rng: rand.New(rand.NewPCG(uint64(seed), uint64(i)))}
				o.subscribe()
				run(o)
				o.ledger.awaitService(serveWithin, slices.Concat(o.roaming, o.subscribers)...)
				o.AwaitHealthy()
				o.ledger.check()
			})
		}
	}
}

// subscribe starts a watch and a mirror at each node.
func (o *trial) subscribe() {
	addrs := o.aliases
	if o.fault.ofNames {
		addrs = o.Addrs
	}
	for i, host := range o.hosts {
		cfg := client.Config{Addrs: rotated(addrs, i), Dial: o.hostBeside(host).Connect, KeyFile: o.Configs[0].KeyFile}
		o.regional = append(o.regional, cfg)
		c := o.Dial(cfg)
		if err := c.Use(o.t.Context(), addrs[i]); err != nil { // or the mirror would pick a random node
			o.t.Fatal(err)
		}
		o.subscribers = append(o.subscribers, o.ledger.startWatch(c), o.ledger.startMirror(c))
	}
}

func (o *trial) runBusy() {
	for i, addr := range o.Addrs {
		o.roaming = append(o.roaming, o.ledger.startProbe(o.Dial(o.regional[i]), 0, probePause))
		o.pinned = append(o.pinned, o.ledger.startProbe(o.dialOnly(addr), 0, probePause))
	}
	o.roaming = append(o.roaming, o.ledger.startProbe(o.Dial(client.Config{}), largeBytes, probePause))
	repair := o.inject()
	defer repair()
	o.watchStatus(o.fault)
	if o.fault.noQuorum {
		return
	}
	o.serveNewClients(func(c *client.Client) error { return o.ledger.callAndRead(c, "") })
	callers := o.roaming
	if o.fault.allServe {
		callers = slices.Concat(o.roaming, o.pinned)
	}
	o.t.Logf("the longest wait was %.1f s", o.ledger.checkWaits(o.limit, callers...).Seconds())
	o.t.Logf("that of a subscription was %.1f s", o.ledger.checkWaits(o.limit, o.subscribers...).Seconds())
}

func (o *trial) runIdle() {
	repair := o.inject()
	defer repair()
	if o.fault.noQuorum {
		time.Sleep(hold)
		o.roaming = append(o.roaming, o.ledger.startProbe(o.Dial(client.Config{}), 0, probePause))
		return
	}
	o.serveNewClients(o.ledger.read)
	time.Sleep(hold)
	o.serveNewClients(o.ledger.read)

	// The first calls after the silence reach every subscriber.
	o.serveNewClients(func(c *client.Client) error { return o.ledger.callAndRead(c, "") })
	time.Sleep(2 * probePause)
	o.ledger.awaitService(o.limit, o.subscribers...)
	o.t.Logf("the longest wait of a subscription was %.1f s", o.ledger.checkWaits(o.limit, o.subscribers...).Seconds())
}

// inject lets the clients settle, and then injects the fault.
func (o *trial) inject() (repair func()) {
	time.Sleep(2*time.Second + upTo(o.rng, time.Second))
	target := o.rng.IntN(len(o.Nodes))
	if o.fault.atLeader || o.rng.IntN(2) == 0 {
		target = o.Leader()
	}
	out := &outage{network: o.network, rng: o.rng, members: rotated(o.hosts, target), disk: o.disks[target]}
	out.crash = func() func() {
		o.Nodes[target].Kill()
		return func() { o.Restart(target) }
	}
	o.t.Logf("the fault strikes %s", o.Nodes[target].Name())
	o.fault.inject(out)
	return out.repair
}

// serveNewClients requires that a new client is served, whichever node it starts at.
func (o *trial) serveNewClients(use func(*client.Client) error) {
	var clients sync.WaitGroup
	for _, cfg := range o.regional {
		clients.Go(func() {
			c, err := client.Dial(o.t.Context(), cfg)
			if err == nil {
				defer c.Close()
				err = retry(o.limit, func() error { return use(c) })
			}
			if err != nil {
				o.t.Errorf("a new client that starts at %s: %v", cfg.Addrs[0], err)
			}
		})
	}
	clients.Wait()
}

// dialOnly returns a client that can reach only one node.
func (b *testbed) dialOnly(addr string) *client.Client {
	dial := memnet.Dialer(b.t)
	return b.Dial(client.Config{
		Addrs: []string{addr},
		Dial:  func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx, addr) },
	})
}

// watchStatus waits for the end of the fault. It checks that the status reports failing calls.
func (o *trial) watchStatus(f fault) {
	c := o.Dial(client.Config{Timeout: 5 * time.Second})
	failed := f.noQuorum
	explained := false
	lies := 0 // a node that has just recovered is healthy a moment before its client is served
	alarms := map[string]bool{}
	for began := time.Now(); time.Since(began) < max(hold, f.within+10*time.Second); {
		time.Sleep(3 * time.Second)
		before := o.ledger.unserved(o.pinned...)
		status, err := c.Status(o.t.Context())
		if err != nil {
			explained = true
			continue
		}
		if min(before, o.ledger.unserved(o.pinned...)) > serveWithin {
			failed = true
			if status.Healthy {
				lies++
			}
		}
		for _, n := range status.Nodes {
			explained = explained || !n.Alive || len(n.Alarms) > 0
			for _, a := range n.Alarms {
				alarms[a.Name] = true
			}
		}
	}
	if lies > 1 {
		o.t.Errorf("the status said healthy, although a node had not served for %v", serveWithin)
	}
	if failed && !explained {
		o.t.Error("calls failed, but no alarm was raised, and all members responded")
	}
	if f.alarm != "" && !alarms[f.alarm] {
		o.t.Errorf("got the alarms %v, want %s", slices.Sorted(maps.Keys(alarms)), f.alarm)
	}
}
