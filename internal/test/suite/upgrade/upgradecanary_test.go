package upgrade

import (
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

// A node that has every built-in object as a startup file is upgraded, and rolled back. This fails for a
// build that raises an object's version, but not the machine version. The node is then upgraded for good,
// and deploys the new objects once the other node has followed, except for one that was edited meanwhile.
func TestCanaryRollsBackToRelease(t *testing.T) {
	released := nodetest.LastRelease(t)
	c := nodetest.NewCluster(t, 2)
	canary, other := c.Nodes[0], c.Nodes[1]
	for _, s := range scripts.All() {
		canary.Args = append(canary.Args, strings.TrimSuffix(s.Name, ".lua"))
	}
	canary.Binary, other.Binary = released, released
	c.StartAll()
	cl := nodetest.Dial(t.Context(), t, client.Config{Addrs: []string{canary.Addr, other.Addr}, Timeout: wiretest.Patience})
	defer cl.Close()
	describe := func() client.Description {
		d, err := cl.Describe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	restart := func(p *nodetest.Member, program string) {
		p.Stop(t)
		p.Binary = program
		p.MustStart(t)
		c.Await(p.Name+" to be ready", func() bool { return c.Command("status", "--ready", "-c", p.Addr).Run() == nil })
		if status, _ := c.Command("status", "--json", "-c", p.Addr).Output(); strings.Contains(string(status), string(wire.AlarmStartupFailed)) {
			t.Fatalf("%s failed to deploy its startup files:\n%s", program, status)
		}
	}
	c.Await("the startup files", func() bool { return len(describe().Scripts) > 0 })
	before := describe()
	machine := machineVersion(t, released)

	restart(canary, nodetest.Binary)
	if machine < luafsm.MachineVersion && !slices.Equal(describe().Scripts, before.Scripts) {
		t.Error("the canary has replaced a built-in object before the cluster's upgrade")
	}
	restart(canary, released)
	if !slices.Equal(describe().Scripts, before.Scripts) {
		t.Error("after the rollback, the scripts are not those of the release")
	}
	c.Syncsh("call", "leaderboard", "add", "ann", "1", "-c", canary.Addr)

	restart(canary, nodetest.Binary)
	want := scripts.All()
	edited := slices.IndexFunc(want, func(s client.Script) bool { return s.Name == "queue.lua" })
	want[edited].Source += "-- edited\n"
	if _, _, err := cl.Deploy(t.Context(), []client.Script{want[edited]}); err != nil {
		t.Fatal(err)
	}
	restart(other, nodetest.Binary)
	c.Await("the new built-in objects, and the edited queue", func() bool {
		deployed := describe().Scripts
		return !slices.ContainsFunc(want, func(s client.Script) bool { return !slices.Contains(deployed, s) })
	})
}
