//go:build unix

package clients

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// balancedTTL is the ttl of the clients' leases. It leaves a busy host time to renew them after a fault.
const balancedTTL = 40 * time.Second

var (
	balancedClients = []string{"go", "lua", "python", "node", "gateway"}
	balancedRows    = []string{"calls", "live", "lock", "worker"}
)

// TestLoadBalancer puts HAProxy in front of three secured nodes, whose own addresses drop the
// packets of clients. All clients start at one node, which then fails. Each must recover while the
// fault lasts, and no call may run twice.
//
// The clients are runGoClient and testdata/clients/balanced.*; the gateway's is a visitor in
// TypeScript. The object "board" is in phase 1 before the fault, and in phase 2 after it. A client
// prints a row's name and a phase when it gets that far:
//
//   - calls: board:mark has returned the phase. It also prints "acknowledged" and the call's number.
//   - live: the live query board:current shows it.
//   - lock: it holds the lock "own-NAME" (1), and also "gate-NAME" (2), which the test holds in phase 1.
//     It prints "lost" if it loses the first.
//   - worker: it runs the phase's job, from the queue "jobs_NAME".
func TestLoadBalancer(t *testing.T) {
	clienttest.Require(t)
	if _, err := exec.LookPath("haproxy"); err != nil {
		t.Skip("needs haproxy")
	}
	dir, _ := clienttest.WriteClients((&nodetest.Cluster{T: t}), "balanced", "../testdata/clients/board.lua", "lock", "queue")
	nodetest.CopyFile(t, "../testdata/clients/balanced.lua", filepath.Join(dir, "balanced.lua"))

	t.Run("cut off", func(t *testing.T) {
		r := startBalancedRun(t, dir, atLeader)
		proxy := r.proxies[slices.Index(r.Nodes, r.first)]
		proxy.Isolated.Store(true)
		r.awaitRecovery()
		proxy.Isolated.Store(false)
		r.awaitNodesReady(r.Nodes...)
		r.checkCalls()
	})
	t.Run("frozen", func(t *testing.T) {
		r := startBalancedRun(t, dir, atLeader)
		r.first.Freeze()
		r.awaitRecovery()
		r.first.Signal(syscall.SIGCONT) // it now reads the attempts that the clients have repeated elsewhere
		r.awaitNodesReady(r.Nodes...)
		r.checkCalls()
	})
	t.Run("killed", func(t *testing.T) {
		r := startBalancedRun(t, dir, atLeader)
		r.first.Kill()
		r.awaitRecovery()
		r.checkCalls()
		r.checkStaleReadWithoutQuorum()
	})
	t.Run("removed", func(t *testing.T) {
		r := startBalancedRun(t, dir, atFollower)
		r.Syncsh("member", "remove", r.first.Name, "--timeout", wiretest.Patience.String(), "-c", r.others[0].Addr)
		r.awaitRecovery()
		r.checkCalls()
	})
	t.Run("election", func(t *testing.T) {
		r := startBalancedRun(t, dir, atFollower)
		open, accepted := r.balancer.openConnections(), r.balancer.acceptedConnections()
		leader := r.leader()
		began := time.Now()
		leader.Kill()
		r.advance()
		took := time.Since(began)
		r.awaitPhase(2)
		// The clients' node stays up. A busy host may prolong the election, and so cause timeouts.
		allowed := open * (1 + int(took/time.Second))
		opened := r.balancer.acceptedConnections() - accepted
		t.Logf("clients with %d connections opened %d in an election of %v", open, opened, took)
		if opened > allowed {
			t.Errorf("got %d new connections, want at most %d", opened, allowed)
		}
		r.checkCalls()
	})
}

// A balancedRun is a cluster behind HAProxy, with one of each client.
type balancedRun struct {
	*nodetest.Cluster
	proxies  []*clienttest.Proxy // at the addresses that the nodes advertise
	balancer *haproxy
	first    *nodetest.Member   // the node at which the clients start
	others   []*nodetest.Member // the remaining nodes
	admin    *client.Client
	secret   string // of the clients' user "app"

	mu      sync.Mutex
	printed map[string]int // "CLIENT LINE" -> how often
}

const atLeader, atFollower = true, false

// startBalancedRun returns once all clients work in phase 1. dir has their programs.
func startBalancedRun(t *testing.T, dir string, firstLeads bool) *balancedRun {
	r := &balancedRun{Cluster: nodetest.NewCluster(t, 3), printed: map[string]int{}}
	cert := r.startNodes()
	r.createObjects()

	leader := r.leader()
	r.first = r.Nodes[slices.IndexFunc(r.Nodes, func(p *nodetest.Member) bool { return (p == leader) == firstLeads })]
	r.others = slices.DeleteFunc(slices.Clone(r.Nodes), func(p *nodetest.Member) bool { return p == r.first })
	r.dialAdmin(r.others)
	r.balancer = startHAProxy(r.Cluster)
	for _, p := range r.others {
		r.balancer.setState(p, "maint")
	}
	r.startClients(dir, cert)
	r.awaitPhase(1)
	for _, p := range r.others {
		r.balancer.setState(p, "ready")
	}
	r.Await("HAProxy to use all nodes", func() bool { return r.balancer.readyNodes() == len(r.Nodes) })
	return r
}

// startNodes starts a secured cluster, and returns its certificate's file.
func (r *balancedRun) startNodes() (cert string) {
	r.Key = filepath.Join(r.Dir, "cluster.key")
	r.Syncsh("keygen", r.Key)
	cert = filepath.Join(r.Dir, "cert.pem")
	private := filepath.Join(r.Dir, "private.pem")
	nodetest.WriteCertificate(r.T, cert, private)
	addrs := wiretest.Addrs(r.T, len(r.Nodes))
	for i, advertised := range addrs {
		p := r.Nodes[i]
		p.Args = append(p.Args, "--key-file", r.Key, "--cert", cert, "--cert-key", private, "--advertise", advertised)
		p.Env = append(p.Env, clienttest.PeerMark)
		r.proxies = append(r.proxies, clienttest.StartProxy(r.T, advertised, p.Addr, 0, true))
		r.proxies[i].PeersOnly.Store(true)
	}
	r.StartAll()
	r.awaitNodesReady(r.Nodes...)
	r.dialAdmin(r.Nodes)
	r.Await("three voters", func() bool {
		members, err := r.admin.Members(r.T.Context())
		return err == nil && len(members) == len(r.Nodes) && !slices.ContainsFunc(members, func(m client.Member) bool { return m.Role != "voter" })
	})
	ctx, cancel := context.WithTimeout(r.T.Context(), time.Second)
	defer cancel()
	if c, err := client.Dial(ctx, client.Config{Addrs: addrs, KeyFile: r.Key}); err == nil {
		c.Close()
		r.T.Fatal("a client can reach the nodes' own addresses")
	}
	return cert
}

func (r *balancedRun) awaitNodesReady(nodes ...*nodetest.Member) {
	r.T.Helper()
	for _, p := range nodes {
		r.Await(p.Name+" to be ready", func() bool { return r.Command("status", "--ready", "-c", p.Addr).Run() == nil })
	}
}

// dialAdmin sets r.admin to a client that uses only the given nodes, and bypasses their proxies.
func (r *balancedRun) dialAdmin(nodes []*nodetest.Member) {
	if r.admin != nil {
		r.admin.Close()
	}
	var addrs []string
	for _, p := range nodes {
		addrs = append(addrs, p.Addr)
	}
	admin := nodetest.Dial(r.T.Context(), r.T, client.Config{Addrs: addrs, Timeout: wiretest.Patience, KeyFile: r.Key, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		if !slices.Contains(addrs, addr) {
			return nil, clienttest.ErrPartitioned
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}})
	r.T.Cleanup(func() { admin.Close() })
	r.admin = admin
}

func (r *balancedRun) leader() (p *nodetest.Member) {
	r.Await("a leader", func() bool {
		status, err := r.admin.NodeStatus(r.T.Context())
		if err == nil && status.Leader != "" {
			p = r.Node(status.Leader)
		}
		return p != nil
	})
	return p
}

func (r *balancedRun) must(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

func (r *balancedRun) call(object, method string, args ...any) {
	r.T.Helper()
	_, err := r.admin.Call(r.T.Context(), object, method, args...)
	r.must(err)
}

func (r *balancedRun) get(result any, object string, path ...any) {
	r.T.Helper()
	value, err := r.admin.Get(r.T.Context(), object, path...)
	r.must(err)
	r.must(client.Scan([]any{value}, result))
}

func (r *balancedRun) createObjects() {
	r.Syncsh("deploy", "../testdata/clients/board.lua", "lock", "queue", "--timeout", wiretest.Patience.String(), "-c", r.Connect())
	for _, name := range balancedClients {
		r.must(r.admin.Create(r.T.Context(), "jobs_"+name, "queue"))
		r.call("jobs_"+name, "put", 1)
		r.call("lock", "try_acquire", "gate-"+name, "test", 86400)
	}
	var err error
	r.secret, err = r.admin.AddUser(r.T.Context(), "app", clienttest.GatewayPermissions(r.T, r.admin)...)
	r.must(err)
}

func (r *balancedRun) startClients(dir, cert string) {
	target := fmt.Sprintf("syncsh://app:%s@%s", r.secret, r.balancer.addr)
	start := func(name string, command []string, env ...string) {
		env = append(env, "NAME="+name, fmt.Sprint("TTL=", balancedTTL.Seconds()), "SYNCSH_CA_FILE="+cert, "NODE_EXTRA_CA_CERTS="+cert)
		p := clienttest.StartProgram(r.Cluster, dir, command, env...)
		go func() {
			for p.Out.Scan() {
				r.record(name, p.Out.Text())
			}
		}()
	}
	gateway := clienttest.StartGateway(r.T, target)
	start("gateway", []string{"node", "balanced.js"}, "SYNCSH_CONNECT=http://"+gateway.Addr+"/syncsh", "SECRET="+clienttest.TokenSecret)
	start("node", []string{"node", "balanced.js"}, "SYNCSH_CONNECT="+target)
	start("python", []string{"python3", "balanced.py"}, "SYNCSH_CONNECT="+target)
	start("lua", []string{nodetest.Binary, "run", "balanced.lua"}, "SYNCSH_CONNECT="+target)
	r.runGoClient()
}

func (r *balancedRun) dialBalancer() *client.Client {
	c := nodetest.Dial(r.T.Context(), r.T, client.Config{Addrs: []string{r.balancer.addr}, User: "app", Secret: r.secret})
	r.T.Cleanup(func() { c.Close() })
	return c
}

// runGoClient runs the Go client until the test ends.
func (r *balancedRun) runGoClient() {
	c := r.dialBalancer()
	report := func(kind string, value any) { r.record("go", fmt.Sprint(kind, " ", value)) }
	calls := func(ctx context.Context) {
		for n := 1; ctx.Err() == nil; n++ {
			if phase, err := c.Call(ctx, "board", "mark", "go", n); err == nil {
				report("acknowledged", n)
				report("calls", phase[0])
			}
			time.Sleep(200 * time.Millisecond)
		}
	}
	// A helper fails if its first request times out, as it may on a busy host.
	retry := func(ctx context.Context, f func() error) {
		for ctx.Err() == nil && f() != nil {
			time.Sleep(200 * time.Millisecond)
		}
	}
	follow := func(ctx context.Context) {
		retry(ctx, func() error {
			live, err := c.Live(ctx, client.LiveOptions{Object: "board", Method: "current"})
			if err != nil {
				return err
			}
			defer live.Close()
			for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
				if phase, err := live.Get(ctx); err == nil {
					report("live", phase)
				}
			}
			return nil
		})
	}
	holding := func(ctx context.Context, lock string, work func(held context.Context)) {
		retry(ctx, func() error {
			return c.Hold(ctx, "lock", lock, client.HoldOptions{TTL: balancedTTL}, func(held context.Context, _ int64) error {
				work(held)
				report("lost", lock)
				return nil
			})
		})
	}
	hold := func(ctx context.Context) {
		holding(ctx, "own-go", func(held context.Context) {
			report("lock", 1)
			holding(held, "gate-go", func(held context.Context) {
				report("lock", 2)
				<-held.Done()
			})
		})
	}
	work := func(ctx context.Context) {
		retry(ctx, func() error {
			return c.Consume(ctx, "jobs_go", client.ConsumeOptions{TTL: balancedTTL}, func(_ context.Context, job client.Job) error {
				report("worker", job.Value)
				return nil
			})
		})
	}
	nodetest.InBackground(r.T, calls, follow, hold, work)
	r.T.Cleanup(func() { c.Close() }) // or the helpers would wait for a cluster that has lost its quorum
}

func (r *balancedRun) record(name, line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.printed[name+" "+line]++
}

func (r *balancedRun) timesPrinted(name, kind string, phase int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.printed[fmt.Sprint(name, " ", kind, " ", phase)]
}

// advance begins phase 2.
func (r *balancedRun) advance() {
	r.call("board", "advance")
	for _, name := range balancedClients {
		r.call("jobs_"+name, "put", 2)
		r.call("lock", "release", "gate-"+name, "test")
	}
}

// awaitCells waits until each client has done each row, and otherwise fails with those that are missing.
func (r *balancedRun) awaitCells(when string, rows []string, done func(name, row string) bool) {
	r.T.Helper()
	var missing []string
	began := time.Now()
	nodetest.PollUntil(wiretest.Patience, func() bool {
		missing = nil
		for _, name := range balancedClients {
			for _, row := range rows {
				if !done(name, row) {
					missing = append(missing, name+"/"+row)
				}
			}
		}
		return missing == nil
	})
	if missing != nil {
		r.T.Fatalf("%s, these don't work within %v: %s", when, wiretest.Patience, strings.Join(missing, ", "))
	}
	r.T.Logf("%s: %v", when, time.Since(began).Round(time.Second))
}

// awaitPhase waits until every client has reached a phase in every row, and has acknowledged its job.
func (r *balancedRun) awaitPhase(phase int) {
	r.T.Helper()
	r.awaitCells(fmt.Sprint("in phase ", phase), balancedRows, func(name, row string) bool {
		if r.timesPrinted(name, row, phase) == 0 {
			return false
		}
		jobs := 0
		if row == "worker" {
			r.get(&jobs, "jobs_"+name, "count")
		}
		return jobs == 0
	})
}

// awaitRecovery waits until the clients work without their first node, and have renewed the locks that they held.
func (r *balancedRun) awaitRecovery() {
	r.T.Helper()
	r.advance()
	expiry := func(name string) (seconds float64) {
		r.get(&seconds, "lock", "held", "own-"+name, "expires")
		return seconds
	}
	before := map[string]float64{}
	for _, name := range balancedClients {
		before[name] = expiry(name)
	}
	r.awaitPhase(2)
	r.awaitCells("after the recovery", []string{"renewal"}, func(name, _ string) bool { return expiry(name) > before[name] })
}

// checkCalls checks that no call or job has run twice, that each acknowledged call has run, and that no lock was lost.
func (r *balancedRun) checkCalls() {
	r.T.Helper()
	r.mu.Lock() // no further acknowledgement is recorded until the runs have been read
	defer r.mu.Unlock()
	var runs map[string]int
	r.get(&runs, "board", "runs")
	for call, n := range runs {
		if n != 1 {
			r.T.Errorf("call %s has run %d times", call, n)
		}
	}
	for line, times := range r.printed {
		fields := strings.SplitN(line, " ", 3)
		name, kind, value := fields[0], fields[1], fields[2]
		switch {
		case kind == "acknowledged" && runs[name+" "+value] == 0:
			r.T.Errorf("call %s %s was acknowledged, but has not run", name, value)
		case kind == "worker" && times != 1:
			r.T.Errorf("%s has run job %s %d times", name, value, times)
		case kind == "lost":
			r.T.Errorf("%s has lost its lock: %s", name, value)
		}
	}
}

// checkStaleReadWithoutQuorum kills a second node. A new client must still reach the third.
func (r *balancedRun) checkStaleReadWithoutQuorum() {
	r.others[0].Kill()
	r.Await("no node to be ready", func() bool { return r.balancer.readyNodes() == 0 })
	phase, err := r.dialBalancer().Reading(client.Stale).Query(r.T.Context(), "board", "current")
	if err != nil || phase[0] != int64(2) {
		r.T.Errorf("a stale read without a quorum returned %v, %v; want 2", phase, err)
	}
}
