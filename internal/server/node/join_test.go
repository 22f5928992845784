package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/raft"
)

// startThreeInMemory is like startThree for nodes without data directories that know all addresses.
func startThreeInMemory(t *testing.T) (nodes []*Node, configs []Config) {
	t.Helper()
	nodes, addrs := startThree(t, func(_ int, cfg *Config) {
		cfg.Data = ""
		configs = append(configs, *cfg)
	})
	for i := range configs {
		configs[i].Join = addrs
	}
	return nodes, configs
}

func startUntilCleanup(t *testing.T, cfg Config) *Node {
	t.Helper()
	n := startNode(t, cfg)
	t.Cleanup(n.Kill)
	return n
}

// awaitNodeStatus waits until the node's status satisfies a condition.
func awaitNodeStatus(t *testing.T, n *Node, what string, holds func(*client.NodeStatus) bool) {
	t.Helper()
	cl := dial(t, n)
	defer cl.Close()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		s, err := cl.NodeStatus(context.Background())
		if err == nil && holds(s) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s: %s never held: %+v, %v", n.Name(), what, s, err)
		}
	}
}

func awaitReason(t *testing.T, n *Node, words string) {
	t.Helper()
	awaitNodeStatus(t, n, words, func(s *client.NodeStatus) bool { return strings.Contains(s.Waits, words) })
}

// Two of three members restart without their data and meet the third, which then restarts too. The
// new nodes bootstrap another cluster, whether or not they have data directories.
func TestRestartedMembersBootstrapAgain(t *testing.T) {
	for _, durability := range []string{"memory", "fsync"} {
		t.Run(durability, func(t *testing.T) {
			nodes, configs := startThreeInMemory(t)
			old := nodes[0].Cluster()
			if durability == "fsync" {
				for i := range configs {
					configs[i].Data = t.TempDir()
				}
			}
			nodes[0].Kill()
			nodes[1].Kill()
			for i := range 2 {
				nodes[i] = startUntilCleanup(t, configs[i])
				awaitReason(t, nodes[i], "cluster "+old+" has no leader to admit this node")
			}
			awaitNodeStatus(t, nodes[2], "the alarm", func(s *client.NodeStatus) bool {
				return slices.ContainsFunc(s.Alarms, func(a client.Alarm) bool {
					return a.Name == wire.AlarmMembersLost && strings.HasSuffix(a.Text, ": n1 n2")
				})
			})
			nodes[2].Kill()
			nodes[2] = startUntilCleanup(t, configs[2])
			for _, n := range nodes {
				if await(t, n); n.Cluster() == old || n.Cluster() != nodes[0].Cluster() {
					t.Errorf("%s is in cluster %s; the old one was %s", n.Name(), n.Cluster(), old)
				}
			}
		})
	}
}

// A cluster is down while three new nodes wait to join it. They must not bootstrap another, and join
// it once it is back.
func TestNewNodesAwaitAnAbsentCluster(t *testing.T) {
	var configs []Config
	old, addrs := startThree(t, func(_ int, cfg *Config) { configs = append(configs, *cfg) })
	cluster := old[0].Cluster()
	old[0].Kill()
	old[1].Kill()
	var added []*Node
	for i, addr := range wiretest.Addrs(t, 3) {
		n := startUntilCleanup(t, Config{Name: fmt.Sprintf("new%d", i), Addr: addr, Expect: 3, Join: addrs})
		awaitReason(t, n, "has no leader to admit this node")
		added = append(added, n)
	}
	stop(t, old[2])
	for _, n := range added {
		awaitReason(t, n, "stop all of new0 new1 new2 and then start them again")
	}
	for _, cfg := range configs {
		startUntilCleanup(t, cfg)
	}
	for _, n := range added {
		if await(t, n); n.Cluster() != cluster {
			t.Errorf("%s is in cluster %s, not in %s", n.Name(), n.Cluster(), cluster)
		}
	}
}

// The leader removes one member at a time. Learners and observers without data that stop together
// must all leave nevertheless.
func TestNonVotersLeaveTogether(t *testing.T) {
	t.Parallel()
	addrs := wiretest.Addrs(t, 7)
	voter := startUntilCleanup(t, Config{Name: "voter", Addr: addrs[0], Data: t.TempDir(), Expect: 1})
	await(t, voter)
	var others []*Node
	for i, addr := range addrs[1:] {
		others = append(others, startUntilCleanup(t, Config{Name: fmt.Sprintf("n%d", i), Addr: addr, Observer: i%2 == 0, Join: addrs[:1]}))
	}
	for _, n := range others {
		await(t, n)
	}
	// Hold the leader up, so that it gets all the requests at once.
	voter.inbox.do(func(*loop) { time.Sleep(200 * time.Millisecond) })
	var stops sync.WaitGroup
	for _, n := range others {
		stops.Go(func() {
			if err := n.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		})
	}
	stops.Wait()
	awaitNodeStatus(t, voter, "one member", func(s *client.NodeStatus) bool {
		return len(s.Members) == 1 && s.Members[0].Role == raft.Voter.String()
	})
}
