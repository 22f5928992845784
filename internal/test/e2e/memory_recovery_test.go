//go:build linux

package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// TestNodesThatDieAtEachStart follows that section of docs/TROUBLESHOOTING.md on three voters. They run a large chunk,
// and then restart with too little memory to replay it. The state fills over 75 % of the smaller quota, so the default
// that more memory has raised does not fall back.
func TestNodesThatDieAtEachStart(t *testing.T) {
	const small, large = 256, 2048 // MiB
	c := newCluster(t, 3)
	c.env = []string{"SYNCSH_CONNECT=" + c.connect(), "SYNCSH_TIMEOUT=" + patience.String()}
	restart := func(p *process, mebibytes int) {
		p.Kill()
		p.limitMemory(mebibytes)
		p.start(t)
	}
	awaitQuota := func(mebibytes int64) { (&memoryStress{cluster: c}).awaitQuota(mebibytes << 20 / 4) }
	doctorWarns := func() bool {
		out, _ := c.command("doctor").CombinedOutput()
		return strings.Contains(string(out), "the limits add up to more than the memory")
	}
	for _, p := range c.nodes {
		p.Args = append(p.Args, "--snapshot-entries", "1000000") // a snapshot would spare them the replay
		restart(p, large)
	}
	awaitQuota(large)
	c.syncsh("deploy", "counter")
	c.syncsh("call", "counter", "inc")
	c.syncsh("settings", "call_bytes", fmt.Sprint(large<<20/4))
	c.syncsh("exec", `local s = ("x"):rep(2^20) counter.ballast = {} for i = 1, 50 do counter.ballast[i] = s end`)
	c.syncsh("exec", `local t = {} for i = 1, 250 do t[i] = ("x"):rep(2^20) end counter:inc()`)
	c.awaitEqual(3)

	for _, p := range c.nodes {
		p.AllowExit()
		p.Kill()
	}
	for _, p := range c.nodes {
		c.await(p.Name+" to die at a restart", func() bool {
			for _, other := range c.nodes { // as a supervisor would
				if !other.Signal(syscall.Signal(0)) {
					restart(other, small)
					other.AllowExit()
				}
			}
			return p.Starts() > 3
		})
	}

	for i, p := range c.nodes {
		p.Kill()
		// A new log, so that only a crash from now on fails the test.
		c.nodes[i] = &process{Name: p.Name, Binary: p.Binary, Args: p.Args, addr: p.addr, data: p.data}
	}
	for _, p := range c.nodes {
		restart(p, large)
	}
	awaitQuota(large)
	c.syncsh("settings", "call_bytes", fmt.Sprint(small<<20/16))
	c.syncsh("settings", "state_bytes", fmt.Sprint(small<<20/4))
	if used := c.awaitHealthy(3).State.Bytes; used > small<<20/4 {
		t.Fatalf("the state has %d bytes, which exceeds the old quota", used)
	}
	for _, p := range c.nodes {
		c.syncsh("snapshot", "-c", p.addr)
	}
	for _, p := range c.nodes {
		restart(p, small)
		c.awaitEqual(3)
	}
	awaitQuota(small)
	c.await("no warning from doctor", func() bool { return !doctorWarns() })
	if got := c.syncsh("call", "counter", "inc"); got != "3" {
		t.Errorf("the counter is %s, want 3: the fatal call has taken effect once", got)
	}
}

// limitMemory applies from the node's next start. It writes no script, since one that has just been written can't be
// executed while another test is forking.
func (p *process) limitMemory(mebibytes int) {
	if p.Binary == binary {
		p.Args = append([]string{"-c", "", binary}, p.Args...)
		p.Binary = "/bin/sh"
	}
	p.Args[1] = fmt.Sprintf(`ulimit -d %d; unset GOGC GOMEMLIMIT; exec "$0" "$@"`, mebibytes<<10)
}
