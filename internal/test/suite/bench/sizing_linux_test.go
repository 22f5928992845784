package bench

import (
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var sizingMiB = flag.Int("sizing", 800, "the MiB of each node in TestSizing")

// undoBeside credits an account by mistake, and undoes that in the memory that the busiest node leaves.
func undoBeside(c *nodetest.Cluster, cl *client.Client) {
	t := c.T
	call, err := client.EncodeCall("accounts", "credit", 1, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	mistake, err := cl.Exec(t.Context(), client.OpPropose, client.Linearizable, call)
	if err != nil {
		t.Fatal(err)
	}
	leftMiB := *sizingMiB
	for _, p := range c.Nodes {
		leftMiB = min(leftMiB, *sizingMiB-p.PeakMiB(t))
	}
	c.CLI = nodetest.LimitedBinary(t, leftMiB)
	undo := c.Command("undo", fmt.Sprint(mistake.Index), "--data", c.Nodes[0].Data, "-c", c.Connect(), "--timeout", wiretest.Patience.String())
	c.CLI = ""
	if out, err := undo.CombinedOutput(); err != nil {
		t.Errorf("undo in %d MiB: %v\n%s", leftMiB, err, out)
		return
	}
	fmt.Printf("undo         in %d MiB; peak MiB: %d\n", leftMiB, undo.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10)
}

// memoryWarning matches doctor's warnings about the size of a node. Others depend on the host.
var memoryWarning = regexp.MustCompile(`(?m)^(warn|fail) .*(memory|quota).*`)

// TestSizing tries the size that docs/reference/MEMORY.md advises, with a million records and the default
// quota, and prints each node's peak memory. No node may die or run low on memory, doctor must accept
// the size, and an undo of the million must fit beside a node.
func TestSizing(t *testing.T) {
	const count, batch = 1_000_000, 2000
	effort.OnRequest(t)
	c := nodetest.NewCluster(t, 3)
	c.Key = filepath.Join(c.Dir, "cluster.key")
	c.Syncsh("keygen", c.Key)
	limited := nodetest.LimitedBinary(t, *sizingMiB)
	for _, p := range c.Nodes {
		p.Binary = limited
		p.Args = append(p.Args, "--key-file", c.Key, "--history", "7d,2GB")
	}
	c.StartAll()
	c.AwaitHealthy(3)
	cl := c.Dial(t.Context())
	defer cl.Close()
	if _, _, err := cl.Deploy(t.Context(), []client.Script{{Name: "accounts.lua", Source: nodetest.AccountsScript}}); err != nil {
		t.Fatal(err)
	}

	var added, credits int
	add := func() error {
		_, err := cl.Call(t.Context(), "accounts", "add", added+1, added+batch)
		if err == nil {
			added += batch
		}
		return err
	}
	credit := func(calls, records int) {
		for range calls {
			if _, err := cl.Call(t.Context(), "accounts", "credit", credits+1, credits+records, added); err != nil {
				t.Fatal(err)
			}
			credits += records
		}
	}
	report := func(step string) {
		fmt.Printf("%-12s %8d records, %8d updates, %d MiB of state; peak MiB:", step, added, credits, c.AwaitEqual(3).State.Bytes>>20)
		for _, p := range c.Nodes {
			fmt.Printf(" %d", p.PeakMiB(t))
			if strings.Contains(p.Log(), "memory_low") {
				t.Errorf("%s has run low on memory", p.Name)
			}
		}
		fmt.Println()
	}

	for added < count {
		if err := add(); err != nil {
			t.Fatal(err)
		}
	}
	credit(count/batch, batch)
	report("a million")
	diagnosis, _ := c.Command("doctor", "-c", c.Connect()).CombinedOutput() // it may also fail because of the host
	t.Logf("doctor:\n%s", diagnosis)
	if !strings.Contains(string(diagnosis), "durability") || memoryWarning.Match(diagnosis) {
		t.Error("doctor does not accept the size")
	}
	undoBeside(c, cl)

	// The quota has room to stay below the alarm, so the nodes must hold that too.
	var err error
	for err == nil {
		err = add()
	}
	if client.CodeOf(err) != client.CodeBudget {
		t.Fatal(err)
	}
	report("full quota")

	leader := c.AwaitHealthy(3).Leader
	follower := c.Nodes[slices.IndexFunc(c.Nodes, func(p *nodetest.Member) bool { return p.Name != leader })]
	follower.Kill()
	credit(5000, 20) // more entries than the others keep before a snapshot
	for range 3 {    // the leader holds them across two snapshots
		credit(1, 1)
		for _, p := range c.Nodes {
			if p != follower {
				c.Syncsh("snapshot", "--timeout", wiretest.Patience.String(), "-c", p.Addr)
			}
		}
	}
	follower.MustStart(t)
	for by := time.Now().Add(wiretest.Patience); !strings.Contains(follower.Log(), "installed the leader's snapshot"); {
		if time.Now().After(by) {
			t.Fatal("the follower has installed no snapshot")
		}
		credit(1, batch)
	}
	credit(count/batch, batch)
	report("catch-up")

	want := fmt.Sprint([]int{5000*added + credits})
	if got, err := cl.Query(t.Context(), "accounts", "sum"); err != nil || fmt.Sprint(got) != want {
		t.Errorf("got the sum %v (%v), want %s", got, err, want)
	}
}
