package e2e

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

var unattended = flag.Bool("unattended", false, "run TestUnattended, which takes about a minute")

const filler = `local F = object "filler"
function F:init() self.rows = {} end
function F.replicated:add() self.rows[#self.rows + 1] = ("x"):rep(100000) end
function F.replicated:clear() self.rows = {} end
function F.replicated:time() return now() end
`

// TestUnattended checks that a cluster under load survives routine failures without any operator
// command, and can then be restored after the loss of all nodes. No acknowledged call may be lost.
func TestUnattended(t *testing.T) {
	if !*unattended {
		t.Skip("make unattended runs it")
	}
	const bucket = "s3://" + s3test.Bucket + "/unattended"
	c := newCluster(t, 3, "--backup-to", bucket, "--backup-every", "2s", "--backup-keep", "2", "--snapshot-entries", "2000")
	c.env = s3test.Start(t)
	faulty := filepath.Join(c.dir, "faulty")
	if err := nodetest.Build(faulty, "-tags", "chaos"); err != nil {
		t.Fatal(err)
	}
	for _, p := range c.nodes {
		p.Binary, p.Env, p.Args = faulty, append(slices.Clone(c.env), "SYNCSH_CHAOS=1"), append(p.Args, "--join", c.connect())
	}
	c.startAll()
	c.awaitHealthy(3)
	script := filepath.Join(c.dir, "filler.lua")
	if err := os.WriteFile(script, []byte(filler), 0o600); err != nil {
		t.Fatal(err)
	}
	c.syncsh("deploy", "-c", c.connect(), "counter", "lock", script)
	c.syncsh("settings", "-c", c.connect(), "state_bytes", fmt.Sprint(16<<20))
	cl := c.dial(context.Background())
	defer cl.Close()
	if _, err := cl.Call(context.Background(), "lock", "try_acquire", "door", "anna", 3600); err != nil {
		t.Fatal(err)
	}

	l := c.startLoad(4)
	defer l.stop()
	for _, phase := range []struct {
		name string
		run  func(*client.Client)
	}{{"replace every machine twice", c.replaceAllTwice}, {"fill and free the quota", c.fillAndFree}, {"skew a clock", c.skewLeaderClock}} {
		before, began := l.acked.Load(), time.Now()
		phase.run(cl)
		c.await("calls to succeed", func() bool { return l.acked.Load() > before+100 })
		c.await("a healthy cluster of three voters", func() bool {
			s := c.status()
			return s != nil && s.Healthy && s.Tolerates == 1 && len(s.Nodes) == 3
		})
		t.Logf("%s: %v, %d calls", phase.name, time.Since(began).Round(time.Millisecond), l.acked.Load()-before)
	}
	l.stop()
	acked := l.acked.Load()
	if got := c.counter(); got != acked || l.unknown.Load()+l.refused.Load() > 0 {
		t.Fatalf("the counter is %d after %d acknowledged, %d unknown and %d refused calls", got, acked, l.unknown.Load(), l.refused.Load())
	}

	c.destroyAndRestore(bucket)
	if got := c.counter(); got != acked {
		t.Fatalf("the counter is %d after the restore, want %d", got, acked)
	}
	if owner := c.syncsh("eval", "-c", c.connect(), `print((lock:is_acquired("door")))`); owner != "anna" {
		t.Errorf("the lock is held by %s", owner)
	}
}

// replaceAllTwice restarts the nodes one by one, each with an empty disk, and then does so again.
// The first round stops the nodes with SIGTERM, and the second round with SIGKILL. Like an
// orchestrator such as Kubernetes, the test moves on to the next node as soon as the restarted
// node's /readyz reports success.
func (c *cluster) replaceAllTwice(*client.Client) {
	for round := range 2 {
		for _, p := range c.nodes {
			if round == 0 {
				p.Stop(c.t)
			}
			c.destroy(p)
			p.start(c.t)
			c.awaitReady(p)
		}
	}
}

func (c *cluster) fillAndFree(cl *client.Client) {
	ctx := context.Background()
	var err error
	for rows := 0; err == nil && rows < 1000; rows++ {
		_, err = cl.Call(ctx, "filler", "add")
	}
	if err == nil || !strings.Contains(err.Error(), "state_bytes") {
		c.t.Fatalf("filling the quota ended with %v", err)
	}
	c.awaitAlarm("state_quota")
	for _, method := range []string{"clear", "add"} {
		if _, err := cl.Call(ctx, "filler", method); err != nil {
			c.t.Fatal(err)
		}
	}
}

// skewLeaderClock sets one node's clock a year ahead, and makes that node the leader.
func (c *cluster) skewLeaderClock(cl *client.Client) {
	leader := c.node(c.awaitHealthy(3).Leader)
	p := c.nodes[(slices.Index(c.nodes, leader)+1)%len(c.nodes)]
	p.Stop(c.t)
	p.Args = append(p.Args, "--priority", "1")
	p.start(c.t)
	c.setClock(p, 365*24*time.Hour)
	c.await("the node with the wrong clock to lead", func() bool { s := c.status(); return s != nil && s.Leader == p.Name })
	c.awaitAlarm("clock_skew")
	v, err := cl.Call(context.Background(), "filler", "time")
	if err != nil {
		c.t.Fatal(err)
	}
	var now float64
	if _, err := fmt.Sscan(fmt.Sprint(v[0]), &now); err != nil || time.Since(time.Unix(int64(now), 0)).Abs() > time.Minute {
		c.t.Fatalf("now() is %v: %v", v, err)
	}
	c.setClock(p, 0)
}

// destroyAndRestore waits until the bucket can restore every call so far. It then
// destroys all nodes and their data, and rebuilds the cluster from the bucket.
func (c *cluster) destroyAndRestore(bucket string) {
	applied := c.awaitEqual(3).Index.Applied
	c.await("a backup of the last call", func() bool {
		s := c.status()
		return s != nil && s.Backup != nil && s.Backup.Log != nil && s.Backup.Log.Index >= applied
	})
	for _, p := range c.nodes {
		c.destroy(p)
	}
	first := c.nodes[0]
	c.syncsh("restore", bucket, "--data", first.data, "--name", first.Name, "--addr", first.addr)
	c.startAll()
	c.await("three voters again", func() bool { s := c.status(); return s != nil && s.Healthy && s.Tolerates == 1 })
}

func (c *cluster) destroy(p *process) {
	p.Kill()
	if err := os.RemoveAll(p.data); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) setClock(p *process, ahead time.Duration) {
	if !p.Send(fmt.Sprint("clock ", ahead.Milliseconds())) {
		c.t.Fatal(p.Crash())
	}
}

func (c *cluster) awaitReady(p *process) {
	probe := http.Client{Timeout: 2 * time.Second}
	c.await(p.Name+" to be ready", func() bool {
		res, err := probe.Get("http://" + p.addr + "/readyz")
		if err != nil {
			return false
		}
		defer res.Body.Close()
		return res.StatusCode == http.StatusOK
	})
}

func (c *cluster) awaitAlarm(name string) {
	c.await("the alarm "+name, func() bool {
		s := c.status()
		return s != nil && slices.ContainsFunc(s.Nodes, func(n client.StatusNode) bool {
			return slices.ContainsFunc(n.Alarms, func(a client.Alarm) bool { return a.Name == name })
		})
	})
}
