//go:build linux

package memory

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// TestNodesThatDieAtEachStart follows that section of docs/reference/ALARMS.md on three voters. They run a large chunk,
// and then restart with too little memory to replay it. The state fills over 75 % of the smaller quota, so the default
// that more memory has raised does not fall back.
func TestNodesThatDieAtEachStart(t *testing.T) {
	const small, large = 256, 2048 // MiB
	c := nodetest.NewCluster(t, 3)
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect(), "SYNCSH_TIMEOUT=" + wiretest.Patience.String()}
	restart := func(p *nodetest.Member, mebibytes int) {
		p.Kill()
		p.LimitMemory(mebibytes)
		p.MustStart(t)
	}
	awaitQuota := func(mebibytes int64) { (&memoryStress{Cluster: c}).awaitQuota(mebibytes << 20 / 4) }
	doctorWarns := func() bool {
		out, _ := c.Command("doctor").CombinedOutput()
		return strings.Contains(string(out), "the limits add up to more than the memory")
	}
	for _, p := range c.Nodes {
		p.Args = append(p.Args, "--snapshot-entries", "1000000") // a snapshot would spare them the replay
		restart(p, large)
	}
	awaitQuota(large)
	c.Syncsh("deploy", "counter")
	c.Syncsh("call", "counter", "inc")
	c.Syncsh("settings", "call_bytes", fmt.Sprint(large<<20/4))
	c.Syncsh("exec", `local s = ("x"):rep(2^20) counter.ballast = {} for i = 1, 50 do counter.ballast[i] = s end`)
	c.Syncsh("exec", `local t = {} for i = 1, 250 do t[i] = ("x"):rep(2^20) end counter:inc()`)
	c.AwaitEqual(3)

	for _, p := range c.Nodes {
		p.AllowExit()
		p.Kill()
	}
	for _, p := range c.Nodes {
		c.Await(p.Name+" to die at a restart", func() bool {
			for _, other := range c.Nodes { // as a supervisor would
				if !other.Signal(syscall.Signal(0)) {
					restart(other, small)
					other.AllowExit()
				}
			}
			return p.Starts() > 3
		})
	}

	for i, p := range c.Nodes {
		p.Kill()
		// A new log, so that only a crash from now on fails the test.
		c.Nodes[i] = &nodetest.Member{Name: p.Name, Binary: p.Binary, Args: p.Args, Addr: p.Addr, Data: p.Data}
	}
	for _, p := range c.Nodes {
		restart(p, large)
	}
	awaitQuota(large)
	c.Syncsh("settings", "call_bytes", fmt.Sprint(small<<20/16))
	c.Syncsh("settings", "state_bytes", fmt.Sprint(small<<20/4))
	if used := c.AwaitHealthy(3).State.Bytes; used > small<<20/4 {
		t.Fatalf("the state has %d bytes, which exceeds the old quota", used)
	}
	for _, p := range c.Nodes {
		c.Syncsh("snapshot", "-c", p.Addr)
	}
	for _, p := range c.Nodes {
		restart(p, small)
		c.AwaitEqual(3)
	}
	awaitQuota(small)
	c.Await("no warning from doctor", func() bool { return !doctorWarns() })
	if got := c.Syncsh("call", "counter", "inc"); got != "3" {
		t.Errorf("the counter is %s, want 3: the fatal call has taken effect once", got)
	}
}
