package upgrade

import (
	"os"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/persist"
)

// The last release accepts a raised quota on tmpfs. That quota lasts for as long as such a node runs, since its timers
// would fail under a lower one. Then the quota falls to the default, and the status says why.
func TestRaisedQuotaOnTmpfsOutlastsTheRelease(t *testing.T) {
	const memoryMiB, raised = 256, 128 << 20
	released := nodetest.LastRelease(t)
	if machineVersion(t, released) != command.SpillMachineVersion {
		t.Skip("skipped: the last release doesn't take tmpfs for a disk")
	}
	dir, err := os.MkdirTemp("/dev/shm", "syncsh-test")
	if err != nil {
		t.Skipf("skipped: %v", err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if free, _ := persist.OSFS().Free(dir); !persist.InMemory(dir) || free < 6*raised {
		t.Skip("skipped: /dev/shm is not a tmpfs with 768 MiB free")
	}
	c := nodetest.NewCluster(t, 0)
	c.Dir = dir
	addrs := wiretest.Addrs(t, 2)
	start := func(p *nodetest.Member, program string) {
		p.LimitMemory(memoryMiB)
		p.Args[2] = program // what the limiting shell executes
		p.MustStart(t)
	}
	for _, addr := range addrs {
		start(c.Add(addr, "--expect", "2", "--join", strings.Join(addrs, ",")), released)
	}
	c.AwaitHealthy(2)
	cl := c.Dial(t.Context())
	defer cl.Close()
	c.RaiseQuota(cl, raised)

	first, second := c.Nodes[0], c.Nodes[1]
	first.Stop(t)
	start(first, nodetest.Binary)
	c.AwaitHealthy(2)
	c.RaiseQuota(cl, raised) // this waits for the upgraded node's report
	if quota := c.AwaitHealthy(2).State.Quota; quota != raised {
		t.Errorf("beside the last release, the quota is %d", quota)
	}

	second.Stop(t)
	start(second, nodetest.Binary)
	c.Await("the alarm", func() bool {
		out, _ := c.Command("status", "-c", c.Connect()).Output()
		return strings.Contains(string(out), "quota_lowered") && strings.Contains(string(out), "tmpfs")
	})
}
