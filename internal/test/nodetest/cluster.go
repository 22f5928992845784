package nodetest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// NoError ends the test if err is not nil.
func NoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Member is one node of a test cluster, running as a separate process.
type Member struct {
	Process
	Addr, Data string
}

// Cluster is a set of node processes that listen on loopback addresses.
type Cluster struct {
	T         *testing.T
	Dir       string
	Nodes     []*Member
	NodeFlags []string // additional flags passed to every node
	Key       string   // the key file that commands use, if the cluster has a key
	CLI       string   // if set, commands use this syncsh binary instead of the one under test
	Env       []string // added to the environment of commands
}

// Command returns a syncsh command that runs as an administrator.
func (c *Cluster) Command(args ...string) *exec.Cmd {
	cmd := exec.Command(cmp.Or(c.CLI, Binary), args...)
	cmd.Env = append(os.Environ(), c.Env...)
	if c.Key != "" {
		cmd.Env = append(cmd.Env, "SYNCSH_KEY_FILE="+c.Key)
	}
	return cmd
}

// NewCluster prepares n nodes, named n1, n2, ..., without starting them. The nodes will discover
// each other through --join. newCluster also calls t.Parallel, because these tests mostly wait for
// timers.
func NewCluster(t *testing.T, n int, nodeFlags ...string) *Cluster {
	t.Helper()
	t.Parallel()
	c := &Cluster{T: t, Dir: t.TempDir(), NodeFlags: nodeFlags}
	addrs := wiretest.Addrs(t, n)
	for i, addr := range addrs {
		c.Add(addr, "--expect", fmt.Sprint(n), "--join", addrs[(i+1)%n])
	}
	t.Cleanup(func() { Finish(t, c.Nodes...) })
	return c
}

// Add prepares another node without starting it.
func (c *Cluster) Add(addr string, args ...string) *Member {
	name := fmt.Sprintf("n%d", len(c.Nodes)+1)
	p := &Member{Addr: addr, Data: filepath.Join(c.Dir, name)}
	p.Name, p.Binary = name, Binary
	p.Args = slices.Concat([]string{"node", "--name", name, "--addr", addr}, args, c.NodeFlags)
	if !slices.Contains(p.Args, "memory") { // that durability refuses a directory
		p.Args = slices.Insert(p.Args, 5, "--data", p.Data)
	}
	c.Nodes = append(c.Nodes, p)
	return p
}

func (p *Member) MustStart(t *testing.T) {
	t.Helper()
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
}

func (c *Cluster) StartAll() {
	for _, p := range c.Nodes {
		p.MustStart(c.T)
	}
}

// Connect returns the addresses of all nodes, formatted as a value for the -c flag.
func (c *Cluster) Connect() string {
	var addrs []string
	for _, p := range c.Nodes {
		addrs = append(addrs, p.Addr)
	}
	return strings.Join(addrs, ",")
}

// Syncsh runs the syncsh CLI with the given arguments and returns its output.
func (c *Cluster) Syncsh(args ...string) string {
	c.T.Helper()
	cmd := c.Command(args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if alarm := args[0] == "status" && cmd.ProcessState.ExitCode() == 1; err != nil && !alarm {
		c.T.Fatalf("syncsh %s: %v\n%s", strings.Join(args, " "), err, stderr.String())
	}
	return strings.TrimSuffix(string(out), "\n")
}

// Status returns the cluster's status, or nil if no node responds.
func (c *Cluster) Status() *client.Status {
	return Status(c.Command("status", "--json", "--timeout", "2s", "-c", c.Connect()))
}

// Await waits until the condition is true. If the wait times out, it fails the test with a message
// that includes the description.
func (c *Cluster) Await(description string, condition func() bool) {
	c.T.Helper()
	Await(c.T, c.Nodes, c.Status, description, condition)
}

// AwaitHealthy waits until the cluster has a leader and exactly the given number of live nodes.
func (c *Cluster) AwaitHealthy(liveNodes int) *client.Status {
	c.T.Helper()
	var s *client.Status
	c.Await(fmt.Sprintf("a leader and %d nodes", liveNodes), func() bool {
		s = c.Status()
		return s != nil && s.Health != client.Unhealthy && CountAlive(s) == liveNodes
	})
	return s
}

// AwaitEqual waits until the given number of nodes are alive and have applied the same log index.
// It then checks that their state digests are equal.
func (c *Cluster) AwaitEqual(liveNodes int) *client.Status {
	c.T.Helper()
	var s *client.Status
	c.Await("equal digests", func() bool {
		s = c.Status()
		if s == nil || s.Health == client.Unhealthy || CountAlive(s) != liveNodes {
			return false
		}
		for _, n := range s.Nodes {
			if n.Applied != s.Nodes[0].Applied || n.DigestIndex != s.Nodes[0].DigestIndex {
				return false
			}
		}
		return true
	})
	for _, n := range s.Nodes {
		if n.Digest != s.Nodes[0].Digest {
			c.T.Fatalf("at index %d %s has digest %s, %s has %s", n.Applied, n.Name, n.Digest, s.Nodes[0].Name, s.Nodes[0].Digest)
		}
	}
	return s
}

func CountAlive(s *client.Status) int {
	n := 0
	for _, node := range s.Nodes {
		if node.Alive {
			n++
		}
	}
	return n
}

// Node returns the process of the node with the given name.
func (c *Cluster) Node(name string) *Member {
	c.T.Helper()
	for _, p := range c.Nodes {
		if p.Name == name {
			return p
		}
	}
	c.T.Fatalf("no node %q", name)
	return nil
}

// Dial returns a client that is configured with the addresses of all nodes.
func (c *Cluster) Dial(ctx context.Context) *client.Client {
	c.T.Helper()
	return Dial(ctx, c.T, client.Config{Addrs: strings.Split(c.Connect(), ","), Timeout: wiretest.Patience, KeyFile: c.Key})
}

// Status runs a `syncsh status --json` command. It returns nil if no node responds.
func Status(cmd *exec.Cmd) *client.Status {
	out, _ := cmd.Output() // an unhealthy cluster exits non-zero but still prints its status
	var s client.Status
	if json.Unmarshal(out, &s) != nil {
		return nil
	}
	return &s
}

// Await polls until the done function returns true. It fails the test if a node crashes or
// the wait times out, printing the given description and the cluster's status.
func Await[P interface{ Crash() error }](t testing.TB, nodes []P, status func() *client.Status, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(wiretest.Patience); !done(); time.Sleep(poll) {
		for _, p := range nodes {
			if err := p.Crash(); err != nil {
				t.Fatalf("waiting for %s: %v", what, err)
			}
		}
		if time.Now().After(deadline) {
			s, _ := json.Marshal(status())
			t.Fatalf("waited %v for %s; status %s", wiretest.Patience, what, s)
		}
	}
}

// Dial connects a client. It retries until a node responds, since the host may be busy.
func Dial(ctx context.Context, t testing.TB, conf client.Config) *client.Client {
	t.Helper()
	for deadline := time.Now().Add(wiretest.Patience); ; {
		c, err := client.Dial(ctx, conf)
		if err == nil {
			return c
		}
		if ctx.Err() != nil || time.Now().After(deadline) || client.CodeOf(err) != client.CodeNoLeader {
			t.Fatal(err)
		}
	}
}
