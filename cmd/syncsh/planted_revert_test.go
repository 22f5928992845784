//go:build unix

package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

// Two of three voters are put back to old copies of their data. The third then has a state that
// the cluster has lost, so it must neither be ready nor serve that state to a linearizable read.
func TestPlantedFaultsRevertedMajority(t *testing.T) {
	t.Parallel()
	c := newFaultCluster(t, 3, node.Config{})
	reverted, ahead := []int{0, 1}, 2
	read := func(i int, flags ...string) string {
		args := append([]string{"call", "kv", "get", "k", "-c", c.addrs[i], "--timeout", patience.String()}, flags...)
		out, _ := exec.Command("syncsh", args...).CombinedOutput() // an error fails the comparison
		return strings.TrimSpace(string(out))
	}
	awaitValue := func(i int, want string) {
		c.eventually(func() error {
			if got := read(i, "--stale"); got != want {
				return fmt.Errorf("node %d has %s, want %s", i, got, want)
			}
			return nil
		})
	}
	term := func() (latest uint64) {
		s, err := c.client.Status(t.Context())
		c.check(err)
		for _, n := range s.Nodes {
			latest = max(latest, n.Term)
		}
		return latest
	}

	c.setKV(1)
	for _, i := range reverted {
		awaitValue(i, "x")
		c.nodes[i].Kill()
		c.check(os.CopyFS(c.confs[i].Data+".old", os.DirFS(c.confs[i].Data)))
		c.restart(i)
	}
	for range 50 { // far enough ahead that the nodes have no digest at a common index to compare
		c.setKV(2)
	}
	awaitValue(ahead, "xx")
	c.setKV(3) // saving this entry also records that the earlier ones are committed
	awaitValue(ahead, "xxx")
	lostTerm := term()
	for _, n := range c.nodes {
		n.Kill()
	}
	for _, i := range reverted {
		c.check(os.RemoveAll(c.confs[i].Data))
		c.check(os.Rename(c.confs[i].Data+".old", c.confs[i].Data))
		c.restart(i)
	}
	// Only an entry of a later term proves the conflict.
	for c.setKV(4); term() <= lostTerm; c.setKV(4) {
		for _, i := range reverted {
			c.nodes[i].Kill()
			c.restart(i)
		}
	}
	c.restart(ahead)

	c.eventually(func() error { return checkFaultReported(1, "log_differs", "status", "-c", c.addrs[0]) })
	if got := read(ahead); got != "xxxx" {
		t.Errorf("a read through the node that is ahead gives %s", got)
	}
	c.eventually(func() error {
		return checkFaultReported(1, "contradicts the leader's", "status", "--ready", "-c", c.addrs[ahead])
	})
}
