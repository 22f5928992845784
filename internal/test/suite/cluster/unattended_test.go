package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

const filler = `local F = object "filler"
function F:init() self.rows = {} end
function F.replicated:add() self.rows[#self.rows + 1] = ("x"):rep(100000) end
function F.replicated:clear() self.rows = {} end
function F.replicated:time() return now() end
`

// TestUnattended checks that a cluster under load survives routine failures without any operator
// command, and can then be restored after the loss of all nodes. No acknowledged call may be lost.
func TestUnattended(t *testing.T) {
	effort.Rotate(t, 3)
	const bucket = "s3://" + s3test.Bucket + "/unattended"
	c := nodetest.NewCluster(t, 3, "--backup-to", bucket, "--backup-every", "2s", "--backup-keep", "2", "--snapshot-entries", "2000")
	c.Env = s3test.Start(t)
	faulty := filepath.Join(c.Dir, "faulty")
	if err := nodetest.Build(faulty, "-tags", "chaos"); err != nil {
		t.Fatal(err)
	}
	for _, p := range c.Nodes {
		p.Binary, p.Env, p.Args = faulty, append(slices.Clone(c.Env), "SYNCSH_CHAOS=1"), append(p.Args, "--join", c.Connect())
	}
	c.StartAll()
	c.AwaitHealthy(3)
	script := filepath.Join(c.Dir, "filler.lua")
	if err := os.WriteFile(script, []byte(filler), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Syncsh("deploy", "-c", c.Connect(), "counter", "lock", script)
	c.Syncsh("settings", "-c", c.Connect(), "state_bytes", fmt.Sprint(16<<20))
	cl := c.Dial(context.Background())
	defer cl.Close()
	if _, err := cl.Call(context.Background(), "lock", "try_acquire", "door", "anna", 3600); err != nil {
		t.Fatal(err)
	}

	l := startLoad(c, 4)
	defer l.stop()
	for _, phase := range []struct {
		name string
		run  func(*nodetest.Cluster, *client.Client)
	}{{"replace every machine twice", replaceAllTwice}, {"fill and free the quota", fillAndFree}, {"skew a clock", skewLeaderClock}} {
		before, began := l.acked.Load(), time.Now()
		phase.run(c, cl)
		c.Await("calls to succeed", func() bool { return l.acked.Load() > before+100 })
		c.Await("a healthy cluster of three voters", func() bool {
			s := c.Status()
			return s != nil && s.Healthy && s.Tolerates == 1 && len(s.Nodes) == 3
		})
		t.Logf("%s: %v, %d calls", phase.name, time.Since(began).Round(time.Millisecond), l.acked.Load()-before)
	}
	l.stop()
	acked := l.acked.Load()
	if got := c.Counter(); got != acked || l.unknown.Load()+l.refused.Load() > 0 {
		t.Fatalf("the counter is %d after %d acknowledged, %d unknown and %d refused calls", got, acked, l.unknown.Load(), l.refused.Load())
	}

	destroyAndRestore(c, bucket)
	if got := c.Counter(); got != acked {
		t.Fatalf("the counter is %d after the restore, want %d", got, acked)
	}
	if owner := c.Syncsh("eval", "-c", c.Connect(), `print((lock:is_acquired("door")))`); owner != "anna" {
		t.Errorf("the lock is held by %s", owner)
	}
}

// replaceAllTwice restarts the nodes one by one, each with an empty disk, and then does so again.
// The first round stops the nodes with SIGTERM, and the second round with SIGKILL. Like an
// orchestrator such as Kubernetes, the test moves on to the next node as soon as the restarted
// node's /readyz reports success.
func replaceAllTwice(c *nodetest.Cluster, _ *client.Client) {
	for round := range 2 {
		for _, p := range c.Nodes {
			if round == 0 {
				p.Stop(c.T)
			}
			c.Destroy(p)
			p.MustStart(c.T)
			c.AwaitReady(p)
		}
	}
}

func fillAndFree(c *nodetest.Cluster, cl *client.Client) {
	ctx := context.Background()
	var err error
	for rows := 0; err == nil && rows < 1000; rows++ {
		_, err = cl.Call(ctx, "filler", "add")
	}
	if err == nil || !strings.Contains(err.Error(), "state_bytes") {
		c.T.Fatalf("filling the quota ended with %v", err)
	}
	awaitAlarm(c, "state_quota")
	for _, method := range []string{"clear", "add"} {
		if _, err := cl.Call(ctx, "filler", method); err != nil {
			c.T.Fatal(err)
		}
	}
}

// skewLeaderClock sets one node's clock a year ahead, and makes that node the leader.
func skewLeaderClock(c *nodetest.Cluster, cl *client.Client) {
	leader := c.Node(c.AwaitHealthy(3).Leader)
	p := c.Nodes[(slices.Index(c.Nodes, leader)+1)%len(c.Nodes)]
	p.Stop(c.T)
	p.Args = append(p.Args, "--priority", "1")
	p.MustStart(c.T)
	setClock(c, p, 365*24*time.Hour)
	c.Await("the node with the wrong clock to lead", func() bool { s := c.Status(); return s != nil && s.Leader == p.Name })
	awaitAlarm(c, "clock_skew")
	v, err := cl.Call(context.Background(), "filler", "time")
	if err != nil {
		c.T.Fatal(err)
	}
	var now float64
	if _, err := fmt.Sscan(fmt.Sprint(v[0]), &now); err != nil || time.Since(time.Unix(int64(now), 0)).Abs() > time.Minute {
		c.T.Fatalf("now() is %v: %v", v, err)
	}
	setClock(c, p, 0)
}

// destroyAndRestore waits until the bucket can restore every call so far. It then
// destroys all nodes and their data, and rebuilds the cluster from the bucket.
func destroyAndRestore(c *nodetest.Cluster, bucket string) {
	applied := c.AwaitEqual(3).Index.Applied
	c.Await("a backup of the last call", func() bool {
		s := c.Status()
		return s != nil && s.Backup != nil && s.Backup.Log != nil && s.Backup.Log.Index >= applied
	})
	for _, p := range c.Nodes {
		c.Destroy(p)
	}
	first := c.Nodes[0]
	c.Syncsh("restore", bucket, "--data", first.Data, "--name", first.Name, "--addr", first.Addr)
	c.StartAll()
	c.Await("three voters again", func() bool { s := c.Status(); return s != nil && s.Healthy && s.Tolerates == 1 })
}

func setClock(c *nodetest.Cluster, p *nodetest.Member, ahead time.Duration) {
	if !p.Send(fmt.Sprint("clock ", ahead.Milliseconds())) {
		c.T.Fatal(p.Crash())
	}
}

func awaitAlarm(c *nodetest.Cluster, name string) {
	c.Await("the alarm "+name, func() bool {
		s := c.Status()
		return s != nil && slices.ContainsFunc(s.Nodes, func(n client.StatusNode) bool {
			return slices.ContainsFunc(n.Alarms, func(a client.Alarm) bool { return a.Name == name })
		})
	})
}
