//go:build linux

package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/fault"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var patience = wiretest.Patience

func TestMain(m *testing.M) {
	flags := []string{"-tags", "chaos"}
	if os.Getenv("CHAOS_RACE") != "" { // the race detector is optional because it requires a C compiler
		flags = append([]string{"-race"}, flags...)
	}
	nodetest.Main(m, effort.IntegrationPackage(effort.NoTest), flags...)
}

// node is a syncsh node that runs as a separate process. It is restarted with the same data
// directory whenever a fault stops it.
type node struct {
	nodetest.Process
	cluster  *cluster
	seed     uint64
	keptDown atomic.Bool // set while a fault keeps the node down, to prevent restarts
}

// start starts the node. It does nothing if the node is already running, has crashed, or is being
// kept down by a fault. The arguments are added to its environment.
func (n *node) start(env ...string) {
	if n.keptDown.Load() || n.Crash() != nil {
		return
	}
	if err := n.Start(append(env, fmt.Sprintf("SYNCSH_CHAOS=%d", n.seed+uint64(n.Starts())))...); err != nil {
		n.cluster.recordViolation("%v", err)
	}
}

// wait waits for the node's process to exit after the test has stopped it.
func (n *node) wait() {
	if n.Pid() != 0 {
		n.Wait(n.cluster.t)
	}
}

// sendFaultCommand tells the node to inject a fault, by sending it a line such as "disk full". It
// reports whether the node was running. Set mayExit if the fault can make the node exit, so that
// the exit is not treated as a crash.
func (n *node) sendFaultCommand(line string, mayExit bool) bool {
	if mayExit {
		n.AllowExit()
	}
	return n.Send(line)
}

// clusterConfig describes the network and the options that a cluster runs with.
type clusterConfig struct {
	geography
	useKey   bool
	binaries map[int]string // paths of other syncsh binaries to run, by node index
	// The proxy in front of each node normally finds out which node opened a connection, which is
	// slow. If skipOwnerLookup is true, the proxies skip that step and treat every connection as a
	// client's. The test then can't cut links between nodes.
	skipOwnerLookup bool
}

// cluster is a set of nodes that communicate through a simulated network (see the type links).
type cluster struct {
	t       testing.TB
	config  clusterConfig
	keyFile string
	nodes   []*node
	links   *links

	mu         sync.Mutex
	violations []string
}

// servicePort is the port that all nodes and their proxies listen on. A fixed port is safe, because
// each node and each proxy has its own address in 127.0.0.0/8.
const servicePort = 7400

// subnets counts the loopback networks (127.x.y.0/24) that have been allocated, so that each test
// cluster gets its own.
var subnets struct {
	sync.Mutex
	used byte
}

func network() [3]byte {
	subnets.Lock()
	defer subnets.Unlock()
	subnets.used++
	return [3]byte{127, 64 + byte(os.Getpid()%128), subnets.used}
}

// newCluster prepares and starts n nodes that form a cluster. It adds nodeFlags to each node's
// command line.
func newCluster(t *testing.T, n int, seed uint64, nodeFlags ...string) *cluster {
	t.Helper()
	return newClusterWithConfig(t, clusterConfig{}, n, seed, nodeFlags...)
}

func newClusterWithConfig(t testing.TB, config clusterConfig, n int, seed uint64, nodeFlags ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, config: config, links: newLinks(config.geography)}
	if config.useKey {
		c.keyFile = filepath.Join(t.TempDir(), "key")
		if out, err := exec.Command(nodetest.Binary, "keygen", c.keyFile).CombinedOutput(); err != nil {
			t.Fatalf("keygen: %v: %s", err, out)
		}
	}
	c.links.findOwner = func(from, to netip.AddrPort) int {
		if config.skipOwnerLookup {
			return clientEndpoint
		}
		pids := make([]int, len(c.nodes))
		for i, n := range c.nodes {
			pids[i] = n.Pid()
		}
		return socketOwner(from, to, pids)
	}
	net, dir := network(), t.TempDir()
	addrInSubnet := func(last int) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{net[0], net[1], net[2], byte(last)}), servicePort)
	}
	for i := range n {
		if err := c.links.add(addrInSubnet(101+i), addrInSubnet(1+i)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range n {
		name := fmt.Sprintf("n%d", i+1)
		args := c.nodeArgs(i, name, "--expect", fmt.Sprint(n), "--join", c.advertised((i+1)%n), "--data", filepath.Join(dir, name))
		c.nodes = append(c.nodes, &node{
			Name: name, Binary: cmp.Or(config.binaries[i], nodetest.Binary), Args: append(args, nodeFlags...),
			cluster: c, seed: seed + uint64(i)<<32,
		})
	}
	c.links.run()
	t.Cleanup(c.stopAll)
	for _, n := range c.nodes {
		n.start()
	}
	return c
}

// nodeArgs returns the command line of a node behind the i-th proxy.
func (c *cluster) nodeArgs(i int, name string, flags ...string) []string {
	args := []string{"node", "--name", name, "--addr", c.links.proxies[i].nodeAddr.String(), "--advertise", c.advertised(i)}
	return c.withKey(append(args, flags...)...)
}

// advertised returns the address under which the others know the node behind the i-th proxy.
func (c *cluster) advertised(i int) string {
	return c.links.proxies[i].addr.String()
}

// withKey adds the cluster's key file, if the cluster has one, to a command's arguments.
func (c *cluster) withKey(args ...string) []string {
	if c.keyFile == "" {
		return args
	}
	return append(args, "--key-file", c.keyFile)
}

// stopAll stops all processes.
func (c *cluster) stopAll() {
	for _, n := range c.nodes {
		n.Kill()
	}
	c.links.close()
	for _, p := range c.violations {
		c.t.Error(p)
	}
	nodetest.Finish(c.t, c.nodes...) // last, so that a violation prints the logs too
}

// recordViolation records a violated guarantee. The test continues, and fails at its end.
func (c *cluster) recordViolation(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.violations = append(c.violations, fmt.Sprintf(format, args...))
}

// addrs returns the addresses of all nodes, rotated so that the list begins with
// c.nodes[firstNode].
func (c *cluster) addrs(firstNode int) []string {
	var list []string
	for i := range c.links.proxies {
		list = append(list, c.links.proxies[(firstNode+i)%len(c.links.proxies)].addr.String())
	}
	return list
}

// dial returns a client that knows the addresses of all nodes. The client initially connects to the
// node whose index is firstNode modulo the number of nodes.
func (c *cluster) dial(firstNode int, conf client.Config) *client.Client {
	c.t.Helper()
	conf.Addrs = c.addrs(firstNode % len(c.nodes))
	return c.dialWithConfig(conf)
}

func (c *cluster) dialWithConfig(conf client.Config) *client.Client {
	c.t.Helper()
	conf.KeyFile = c.keyFile
	return nodetest.Dial(context.Background(), c.t, conf)
}

// status returns the output of `syncsh status --json`, or nil if no node
// responds.
func (c *cluster) status() *client.Status {
	return nodetest.Status(exec.Command(nodetest.Binary, c.withKey("status", "--json", "--timeout", "3s", "-c", strings.Join(c.addrs(0), ","))...))
}

// await waits until the condition is true. Meanwhile it restarts any nodes that exited after a disk
// failure. The description appears in the failure message if the wait times out.
func (c *cluster) await(description string, condition func() bool) {
	c.t.Helper()
	nodetest.Await(c.t, c.nodes, c.status, description, func() bool {
		if condition() {
			return true
		}
		for _, n := range c.nodes {
			n.start()
		}
		return false
	})
}

// awaitEqual waits until there is one leader and all nodes have reached the same
// index, and checks that their states are equal.
func (c *cluster) awaitEqual() *client.Status {
	c.t.Helper()
	var s *client.Status
	c.await("one leader and equal indexes", func() bool {
		s = c.status()
		if s == nil || s.Health == client.Unhealthy || len(s.Nodes) != c.size() {
			return false
		}
		leaders := 0
		for _, n := range s.Nodes {
			if !n.Alive || n.Applied != s.Nodes[0].Applied || n.DigestIndex != s.Nodes[0].DigestIndex {
				return false
			}
			if n.Role == "leader" {
				leaders++
			}
		}
		return leaders == 1
	})
	for _, n := range s.Nodes {
		if n.Digest != s.Nodes[0].Digest || n.Diverged {
			c.t.Errorf("at index %d %s has digest %s (diverged: %v), %s has %s", n.Applied, n.Name, n.Digest, n.Diverged, s.Nodes[0].Name, s.Nodes[0].Digest)
		}
		for _, a := range n.Alarms {
			if a.Name != "disk_full" {
				c.t.Errorf("alarm at %s: %+v", n.Name, a)
			}
		}
	}
	return s
}

// size returns the number of nodes that should be running.
func (c *cluster) size() (nodes int) {
	for _, n := range c.nodes {
		if !n.keptDown.Load() {
			nodes++
		}
	}
	return nodes
}

// leader returns the index of the leader, or -1 if no node claims to be the leader. It queries
// every node directly, bypassing the simulated network.
func (c *cluster) leader() int {
	const wait = 500 * time.Millisecond
	terms := make([]uint64, len(c.nodes))
	var asked sync.WaitGroup
	for i, f := range c.links.proxies {
		asked.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), wait)
			defer cancel()
			cl, err := client.Dial(ctx, client.Config{Addrs: []string{f.nodeAddr.String()}, Timeout: wait, KeyFile: c.keyFile})
			if err != nil {
				return
			}
			defer cl.Close()
			if s, err := cl.NodeStatus(ctx); err == nil && s.Role == "leader" && s.Name == c.nodes[i].Name {
				terms[i] = s.Term
			}
		})
	}
	asked.Wait()
	best := -1
	for i, term := range terms {
		if term > 0 && (best < 0 || term > terms[best]) {
			best = i
		}
	}
	return best
}

// A binary built without the chaos tag does not accept fault commands.
func TestProductionHasNoFaults(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "../../../cmd/syncsh").Output()
	if err != nil || len(out) == 0 {
		t.Fatal(err)
	}
	if strings.Contains(string(out), "internal/test/fault") {
		t.Error("a production binary contains internal/test/fault")
	}
	cmd := exec.Command(nodetest.Binary, "node", "--name", "n1", "--addr", "127.0.0.1:0", "--expect", "1", "--durability", "memory")
	cmd.Env = append(os.Environ(), "SYNCSH_CHAOS=1")
	cmd.Stdin = strings.NewReader("")
	var exit *exec.ExitError
	if err := cmd.Run(); !errors.As(err, &exit) || exit.ExitCode() != fault.ExitCode {
		t.Errorf("a node of the test build whose input has ended: %v, want exit code %d", err, fault.ExitCode)
	}
}
