package e2e

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/client"
)

// A cluster of a release that doesn't pack fills its default quota with records, and is upgraded node by node. It must
// then accept 2.75 times as many. With a quota that was raised for its records, it must accept none until that is reset.
func TestFullClusterOfRelease(t *testing.T) { eachRelease(t, upgradeFullCluster) }

func upgradeFullCluster(t *testing.T, released string) {
	const memoryMiB, batch = 256, 2000
	if filepath.Base(released) != "fff79231" {
		t.Skip("only for 0.11, the last release that counts small tables unpacked")
	}
	c := newCluster(t, 3)
	for _, p := range c.nodes {
		p.Binary = limitedProgram(t, released, memoryMiB)
	}
	c.startAll()
	c.await("the quota", func() bool {
		st := c.status()
		return st != nil && st.State != nil && st.State.Quota == memoryMiB<<20/4
	})
	cl := c.dial(t.Context())
	defer cl.Close()
	if _, _, err := cl.Deploy(t.Context(), []client.Script{{Name: "accounts.lua", Source: accounts}}); err != nil {
		t.Fatal(err)
	}
	rows := 0
	fill := func() int {
		for {
			_, err := cl.Call(t.Context(), "accounts", "add", rows+1, rows+batch)
			if client.CodeOf(err) == client.CodeBudget {
				return rows
			}
			if err != nil {
				t.Fatal(err)
			}
			rows += batch
		}
	}
	atDefault := fill()
	c.syncsh("settings", "state_bytes", fmt.Sprint(memoryMiB<<20/3), "-c", c.connect())
	raised := fill()

	for _, p := range c.nodes {
		p.Stop(t)
		p.Binary = limitedBinary(t, memoryMiB)
		p.start(t)
		c.syncsh("status", "--wait", patience.String(), "--tolerates", "1", "-c", c.connect())
	}
	c.await("the new machine version", func() bool { return c.awaitHealthy(3).Machine > 9 })
	if got := fill(); got != raised {
		t.Errorf("the raised quota admitted %d records before the upgrade, and %d after it", raised, got)
	}
	c.syncsh("settings", "state_bytes", "0", "-c", c.connect())
	if got := fill(); float64(got) < 2.75*float64(atDefault) {
		t.Errorf("the default quota admitted %d records before the upgrade, and %d after it", atDefault, got)
	}
	c.awaitEqual(3)
	if got, err := cl.Query(t.Context(), "accounts", "sum"); err != nil || fmt.Sprint(got) != fmt.Sprint([]int{5000 * rows}) {
		t.Errorf("got the sum %v (%v), want that of %d records", got, err, rows)
	}
}
