//go:build linux

package chaos

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const (
	// outageHold is how long a fault lasts. It exceeds every timeout of a connection or a client.
	outageHold = 40 * time.Second
	// longSilence is how long a node must have served nobody before the status has to say so.
	longSilence = 30 * time.Second
	// faultsPerSeed is the number of faults that one cluster goes through, one at a time.
	faultsPerSeed = 2
)

// A longFault is a class of fault, and what the cluster must do while it lasts. Unless noQuorum is
// set, every client that may use any node must be served.
type longFault struct {
	// inject is nil for the faults that TestChaos has too.
	inject func(m *nemesis, s step, target int) (undo func())

	atLeader bool   // the fault matters only there
	noQuorum bool   // no connected, healthy quorum is left
	allServe bool   // even a client that can use only one node must be served
	alarm    string // if set, some node must raise this alarm
}

var longFaults = map[string]longFault{
	"kill": {}, "pause": {}, "power": {}, "stop": {}, "blackout": {noQuorum: true},
	"disk slow": {allServe: true}, "disk fail": {}, "disk full": {}, "disk stall": {},
	"cut one way": {}, "cut both ways": {}, "isolate": {}, "deaf": {}, "halves": {},
	"block tcp":   {alarm: wire.AlarmMemberUnreachable},
	"lag":         {allServe: true},
	"clock ahead": {allServe: true}, "clock behind": {allServe: true},

	"hung backup store":        {inject: (*nemesis).hangBackups, alarm: wire.AlarmBackupFailed},
	"hung applier":             {inject: (*nemesis).hangApplier, atLeader: true, alarm: wire.AlarmApplyLag},
	"hung applier at any lead": {inject: (*nemesis).hangAllAppliers, noQuorum: true, alarm: wire.AlarmApplyLag},
}

// TestOutages holds each fault for longer than any timeout, on real processes and sockets. These runs
// mostly wait, so they run side by side. Package outage has more faults of the network, in virtual time.
func TestOutages(t *testing.T) {
	effort.Release(t)
	for seed := range effort.EachSeed[uint64](t, 1, 1, 11) { // 11 consecutive seeds cover every fault
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			t.Log("replay:", effort.Replay(t, int(seed)))
			runLongFaults(t, seed)
		})
	}
}

// runLongFaults takes its faults from the list of classes in turn, so that consecutive seeds cover all.
func runLongFaults(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	nodes := []int{3, 3, 5}[rng.IntN(3)]
	config := clusterConfig{useKey: rng.IntN(3) == 0}
	c := newClusterWithConfig(t, config, nodes, seed, "--snapshot-entries", "300", "--backup-to", t.TempDir(), "--backup-every", "10s")
	c.awaitHealthy("the bootstrap")
	c.deploy()
	l := c.newLightLoad()
	l.startLargeCalls()
	o := &outage{nemesis: newNemesis(c)}
	for i := range nodes {
		o.roaming = append(o.roaming, l.startProbe(i, false))
		o.pinned = append(o.pinned, l.startProbe(i, true))
	}
	classes := slices.Sorted(maps.Keys(longFaults))
	for i := range uint64(faultsPerSeed) {
		s := randomStep(rng, nodes)
		s.class, s.hold = classes[(seed*faultsPerSeed+i)%uint64(len(classes))], outageHold
		s.amount = randomAmount(rng, s.class)
		time.Sleep(2*time.Second + s.gap)
		o.hold(s)
		c.awaitHealthy("a healthy cluster after the fault")
	}
	l.stopAndCheckLedger()
}

// An outage injects one fault at a time, and watches the clients and the status meanwhile.
type outage struct {
	*nemesis
	roaming, pinned []*probe // by node
}

// hold injects a fault and checks the rule while it lasts: as long as a connected, healthy quorum
// exists, calls succeed again before the fault ends. While they don't, the status says so, and why.
// How soon they succeed depends on the host, so package outage checks that in virtual time.
func (o *outage) hold(s step) {
	c, f := o.c, longFaults[s.class]
	target := s.target
	if target == currentLeader || f.atLeader {
		c.await("a leader", func() bool { target = c.leader(); return target >= 0 })
	}
	name := fmt.Sprintf("%s at %s of %d, key %v", s.class, c.nodes[target].Name, len(c.nodes), c.config.useKey)
	began := time.Now()
	undo, ok := o.inject(s, target)
	if !ok {
		c.t.Fatalf("%s: the fault could not be injected", name)
	}
	var mustServe []*probe
	if !f.noQuorum {
		mustServe = o.roaming
	}
	if f.allServe {
		mustServe = slices.Concat(o.roaming, o.pinned)
	}
	var longest time.Duration
	var explained, failed bool
	lies := 0 // a node that has just recovered is healthy a moment before its client is served
	alarms := map[string]bool{}
	for i := 0; time.Since(began) < s.hold; i++ {
		time.Sleep(time.Second)
		for _, p := range mustServe {
			longest = max(longest, p.unserved())
		}
		before := longestUnserved(o.pinned)
		status := c.quickStatus(i)
		if min(before, longestUnserved(o.pinned)) > longSilence {
			failed = true
			if status != nil && status.Healthy {
				lies++
			}
		}
		explained = noteCauses(status, alarms) || explained
	}
	o.awaitService(name+", during the fault", mustServe)
	undo()
	c.t.Logf("%s: the longest wait of a client that must be served was %.1f s; alarms: %v", name, longest.Seconds(), slices.Sorted(maps.Keys(alarms)))
	if lies > 3 {
		c.t.Errorf("%s: the status said healthy, although a node had not served for %v", name, longSilence)
	}
	if (failed || f.noQuorum) && !explained {
		c.t.Errorf("%s: calls failed, but no alarm was raised, and all members responded", name)
	}
	if f.alarm != "" && !alarms[f.alarm] {
		c.t.Errorf("%s: no node raised the alarm %s", name, f.alarm)
	}
	o.awaitService(name+", after the fault", o.roaming)
}

func longestUnserved(probes []*probe) (longest time.Duration) {
	for _, p := range probes {
		longest = max(longest, p.unserved())
	}
	return longest
}

// noteCauses adds a status's alarms to the given set, and reports whether the status names a cause
// for failing calls: an alarm, or a node that does not respond.
func noteCauses(s *client.Status, alarms map[string]bool) (named bool) {
	if s == nil {
		return true
	}
	for _, n := range s.Nodes {
		named = named || !n.Alive || len(n.Alarms) > 0
		for _, a := range n.Alarms {
			alarms[a.Name] = true
		}
	}
	return named
}

// awaitService waits until each of the clients has been served again.
func (o *outage) awaitService(name string, probes []*probe) {
	began := time.Now()
	if !eventually(func() bool { return longestUnserved(probes) <= time.Since(began) }) {
		o.c.t.Errorf("%s: a client was not served within %v", name, wiretest.Patience)
	}
}

// hangBackups hangs the destination of all nodes. The target must still stop on SIGTERM, and serve
// HTTP after its next start.
func (m *nemesis) hangBackups(_ step, target int) (undo func()) {
	c, n := m.c, m.c.nodes[target]
	m.sendAll("backups hang")
	time.Sleep(4 * time.Second) // for the schedule's next poll
	n.AllowExit()
	n.Signal(syscall.SIGTERM)
	if !eventually(func() bool { return n.Pid() == 0 }) {
		c.t.Errorf("%s ignores SIGTERM while its backup store hangs", n.Name)
		n.Kill()
	}
	n.start("CHAOS_FIRST_FAULT=backups hang")
	probe := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	if !eventually(func() bool {
		response, err := probe.Get("http://" + c.links.proxies[target].nodeAddr.String() + "/readyz")
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	}) {
		c.t.Errorf("%s serves no HTTP while its backup store hangs", n.Name)
	}
	return func() { m.sendAll("backups ok") }
}

// hangApplier blocks the output of the leader's scripts, as an embedding program's Print may.
func (m *nemesis) hangApplier(_ step, leader int) (undo func()) {
	m.c.nodes[leader].Send("print hang")
	return func() { m.c.nodes[leader].Send("print ok") }
}

func (m *nemesis) hangAllAppliers(step, int) (undo func()) {
	m.sendAll("print hang")
	return func() { m.sendAll("print ok") }
}

func (m *nemesis) sendAll(command string) {
	for _, n := range m.c.nodes {
		n.Send(command)
	}
}

// eventually polls a condition, and reports whether it held before the tests' patience ended.
func eventually(condition func() bool) bool {
	for began := time.Now(); !condition(); time.Sleep(probePause) {
		if time.Since(began) > wiretest.Patience {
			return false
		}
	}
	return true
}

// Every fault of TestChaos that has a duration is also held for long.
func TestEveryFaultIsHeldForLong(t *testing.T) {
	var missing []string
	for _, class := range faultClasses() {
		if _, held := longFaults[class]; !held && !slices.Contains(momentaryFaults, class) {
			missing = append(missing, class)
		}
	}
	if len(missing) > 0 {
		t.Errorf("longFaults lacks %s", strings.Join(missing, ", "))
	}
}
